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

// reader asks one node each second for its checks and for a price. It belongs to its own goroutine.
type reader struct {
	t        *testing.T
	name     string
	nodeURL  string
	expected expectation
	seen     *sightings
	late     bool // its prices may lack the quorum that it does not know of
	hasPrice bool // the node has answered with a price, so it must go on doing so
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
	return r.expected.check(alarms)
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

// fetchProof returns the row in an answer of /v1/prices/latest.
func fetchProof(ctx context.Context, nodeURL string, query url.Values) (string, error) {
	var latest struct {
		Proof json.RawMessage `json:"proof"`
	}
	err := fetchJSON(ctx, nodeURL+"/v1/prices/latest?"+query.Encode(), &latest)
	return string(latest.Proof), err
}

// fetchJSON reuses its connections, unlike api.Client. Thousands of closed ones would slow down the proxies
// of other tests, which search the kernel's table of sockets.
func fetchJSON(ctx context.Context, address string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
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
	return json.Unmarshal(body, answer)
}

// sightings is what the readers of a network got: one entry for each node and second.
type sightings struct {
	mu     sync.Mutex // guards all fields while readers run
	polls  int
	alarms int
	proofs []string
}

func (s *sightings) countChecks(alarms int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.polls++
	s.alarms += alarms
}

func (s *sightings) addProof(row string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.proofs = append(s.proofs, row)
}
