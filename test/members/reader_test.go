//go:build slow

package members_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// reader polls a node's checks and a price every second. Only its own goroutine may use it.
type reader struct {
	t        *testing.T
	name     string
	nodeURL  string
	expected expectation
	seen     *readerResults
	late     bool // the node has an outdated roster, so its prices may miss the new quorum
	hasPrice bool // once the node has returned a price, it must keep doing so
}

// startReader reads from a node until stop is called or the test ends.
func (n *network) startReader(p *node) (stop func()) {
	r := &reader{
		t:        n.t,
		name:     p.name,
		nodeURL:  p.URL,
		expected: expectation{fault: n.fault, faulty: n.faulty().name},
		seen:     n.seen,
		late:     n.isLate(p),
	}
	ctx, cancel := context.WithCancel(n.t.Context())
	var running sync.WaitGroup
	running.Go(func() { r.run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	n.t.Cleanup(stop)
	return stop
}

func (r *reader) run(ctx context.Context) {
	list := pairs()
	for i := 0; global.Wait(ctx, time.Second); i++ {
		err := r.readChecks(ctx)
		if err == nil {
			err = r.readPrice(ctx, list[i%len(list)])
		}
		if err != nil && ctx.Err() == nil {
			r.t.Errorf("%s, %s: %v", time.Now().UTC().Format(time.TimeOnly), r.name, err)
			return
		}
	}
}

func (r *reader) readChecks(ctx context.Context) error {
	alarms, err := fetchAlarms(ctx, r.nodeURL)
	if err != nil {
		return err
	}
	r.seen.countChecks(len(alarms))
	return r.expected.check(r.late, alarms)
}

func (r *reader) readPrice(ctx context.Context, pair string) error {
	proof, err := fetchProof(ctx, r.nodeURL, url.Values{"pair": {pair}})
	if err != nil && !r.hasPrice { // a bootstrap node, or a node before its first round
		return nil
	}
	r.hasPrice = true
	if err == nil && !r.late {
		r.seen.addProof(proof)
	}
	return err
}

// fetchProof returns the row in a response from /v1/prices/latest.
func fetchProof(ctx context.Context, nodeURL string, query url.Values) (string, error) {
	var latest struct {
		Proof json.RawMessage `json:"proof"`
	}
	err := fetchJSON(ctx, nodeURL+"/v1/prices/latest?"+query.Encode(), &latest)
	return string(latest.Proof), err
}

// fetchJSON reuses its connections, unlike api.Client. Thousands of closed connections would slow down the proxies of
// other tests, which search the kernel's socket table.
func fetchJSON(ctx context.Context, address string, result any) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("get %s: %s: %s", address, response.Status, body)
	}
	return json.Unmarshal(body, result)
}

// readerResults collects what a network's readers received, with one entry per node and second.
type readerResults struct {
	mu     sync.Mutex // guards all fields while readers run
	polls  int
	alarms int
	proofs []string
}

func (s *readerResults) countChecks(alarms int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.polls++
	s.alarms += alarms
}

func (s *readerResults) addProof(row string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.proofs = append(s.proofs, row)
}
