//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// fakeAPI serves the requests of a simulation's nodes, one at a time.
type fakeAPI struct {
	mu      sync.Mutex
	handler http.HandlerFunc
}

func (a *fakeAPI) set(handler http.HandlerFunc) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.handler = handler
}

func (a *fakeAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w := httptest.NewRecorder()
	a.handler(w, r)
	return w.Result(), nil
}

// useAPI makes an API the nodes' only source. A node reads the source's keys whenever it starts, and sends its number
// in the query.
func useAPI(n *simulation.Network, keys *string, handler http.HandlerFunc) *fakeAPI {
	api := &fakeAPI{handler: handler}
	path := filepath.Join(n.T.TempDir(), "feeds.yaml")
	n.Log, n.Exchanges = slog.LevelError, api
	n.Choose = func(node int, c *config.Config) {
		text := fmt.Sprintf(`sources: {api: {url: "http://api.test/{BASE}?%d", %s}}`, node, *keys)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			n.T.Fatal(err)
		}
		c.Sources = []string{"api"}
		if err := c.ReadFeeds(path); err != nil {
			n.T.Fatal(err)
		}
	}
	return api
}

func TestMaxAgeThatADelayedSourceNeverMeetsStopsARollout(t *testing.T) { //nolint:paralleltest // see simulation.Run
	thresholds := map[string]uint64{"signed round": 0, "quiet round": 5000}
	for name, threshold := range thresholds { //nolint:paralleltest // see simulation.Run
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				keys := "price: $.p, time: $.at, max_age: 20m"
				useAPI(n, &keys, func(w http.ResponseWriter, _ *http.Request) {
					fmt.Fprintf(w, `{"p": 100, "at": %d}`, time.Now().Add(-15*time.Minute).Unix())
				})
				n.Settings.FetchPriceInterval = time.Minute
				n.Settings.DeviationThreshold, n.Settings.Heartbeat = threshold, time.Hour
				n.StartAll()
				n.NextRound()
				simulation.Pass(10 * time.Second)

				keys = "price: $.p, time: $.at, max_age: 5m"
				n.Nodes[0].Stop()
				n.Nodes[0].Start()
				if becomesReady(n.Nodes[0], time.Minute) {
					n.T.Error("the restarted node is ready, want it unready")
				}
			})
		})
	}
}

func TestRollingRestartLosesNoRoundToATightQuota(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		served := map[string]time.Time{} // by node
		api := useAPI(n, new("price: $, refresh: 6m"), func(w http.ResponseWriter, r *http.Request) {
			if time.Since(served[r.URL.RawQuery]) < time.Minute {
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			served[r.URL.RawQuery] = time.Now()
			fmt.Fprint(w, 100)
		})
		n.Settings.FetchPriceInterval = 15 * time.Second
		n.StartAll()
		simulation.Pass(3 * time.Minute)
		for _, member := range n.Nodes {
			member.Stop()
			member.Start()
			if !becomesReady(member, 15*time.Second) {
				n.T.Fatalf("node %d fails %v, want it ready", member.Number, member.Ready())
			}
		}
		for range 5 {
			round := n.NextRound()
			simulation.Pass(10 * time.Second)
			if len(n.Nodes[0].Certificates(round)) == 0 {
				n.T.Errorf("the round at %s has no price, want one", round.Start())
			}
		}
		api.set(http.NotFound) // the audit waits for signing to stop
	})
}

// ETH-USD is signed before the restart, and ACME-USD afterward.
func TestRoundShowsSourcesOnlyForPairsSignedAfterARestart(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		api := useAPI(n, new("price: $"), func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/ETH" {
				fmt.Fprint(w, 3200)
			}
		})
		n.Settings.FetchPriceInterval, n.Settings.Pairs = time.Minute, []price.Pair{"ACME-USD", "ETH-USD"}
		n.StartAll()
		n.NextRound()
		simulation.Pass(10 * time.Second)

		api.set(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, 3500) })
		member := n.Nodes[0]
		member.Stop()
		member.Start()
		simulation.Pass(40 * time.Second)
		rounds, err := member.Rounds(n.T.Context(), history.Query{Limit: 1})
		if err != nil {
			n.T.Fatal(err)
		}
		var got []string
		for _, p := range rounds[0].Prices {
			got = append(got, fmt.Sprint(p.Pair, " signed at ", p.Price))
		}
		for _, p := range rounds[0].Sources {
			got = append(got, fmt.Sprint(p.Pair, " fetched at ", p.Answers[0].Price))
		}
		if want := "[ACME-USD signed at 3500 ETH-USD signed at 3200 ACME-USD fetched at 3500]"; fmt.Sprint(got) != want {
			n.T.Errorf("got %s, want %s", got, want)
		}
	})
}
