//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// These tests restart nodes in the middle of a long round that is already signed, as a rollout does.

func useDefaultRounds(n *simulation.Network) { n.Settings.FetchPriceInterval = 10 * time.Minute }

// becomesReady reports whether a node is ready at any moment within the limit.
func becomesReady(member *simulation.Node, limit time.Duration) bool {
	for end := time.Now().Add(limit); time.Now().Before(end); simulation.Pass(100 * time.Millisecond) {
		if len(member.Ready()) == 0 {
			return true
		}
	}
	return false
}

func TestRestartedNodeIsReadyOnlyIfItGetsPrices(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithMarkets(t, func(n *simulation.Network, api *markets) {
		member := n.Nodes[3]
		for _, test := range []struct {
			acme, eth string
			want      health.State
		}{
			{"open", "open", health.OK},
			{"closed", "closed", health.Warning}, // the others signed this round, so halt_if may be wrong
			{"down", "open", health.Warning},
			{"closed", "down", health.Failing},
			{"down", "down", health.Failing},
		} {
			api.set("ACME", test.acme, member.Number)
			api.set("ETH", test.eth, member.Number)
			member.Stop()
			member.Start()
			if got := becomesReady(member, 15*time.Second); got != (test.want != health.Failing) {
				t.Errorf("%+v: got ready = %t, with the failing checks %v", test, got, member.Ready())
			}
			wantCheck(n, member, "price", test.want)
		}
		simulation.Pass(time.Minute)
		wantCheck(n, member, "price", health.Failing, "no price for")
		wantMargin(n, 0, member.Signer().Short(), "price check")

		api.set("ETH", "open", member.Number)
		if !becomesReady(member, time.Minute) {
			t.Errorf("a minute after its source recovered, the node fails %v, want it ready", member.Ready())
		}
		simulation.Pass(10 * time.Second)
		wantMargin(n, 0, member.Signer().Short()) // it still has no price for ACME-USD
		api.setAll(n, "open")
		simulation.Pass(time.Minute)
		wantCheck(n, member, "price", health.OK, "2 prices")
		wantMargin(n, 1)
	}, useDefaultRounds)
}

// ACME-USD is the only pair that the round still needs, so fetching just that one would prove nothing.
func TestPairWithoutPriceNeitherBlocksNorExcusesARestart(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithMarkets(t, func(n *simulation.Network, api *markets) {
		api.set("ACME", "down", 0, 1, 2, 3)
		n.NextRound()
		simulation.Pass(time.Minute)
		member := n.Nodes[3]
		for _, eth := range []string{"open", "down"} {
			api.set("ETH", eth, member.Number)
			member.Stop()
			member.Start()
			if got, want := becomesReady(member, time.Minute), eth == "open"; got != want {
				t.Errorf("ETH is %s: got ready = %t, want %t; failing checks: %v", eth, got, want, member.Ready())
			}
		}
	}, useDefaultRounds)
}

func TestGoodRollingRestartRaisesNoWarning(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithMarkets(t, func(n *simulation.Network, api *markets) {
		for _, state := range []string{"open", "closed"} {
			api.setAll(n, state)
			n.NextRound()
			simulation.Pass(time.Minute)
			for _, member := range n.Nodes {
				member.Stop()
				member.Start()
				if !becomesReady(member, 10*time.Second) {
					t.Errorf("the market is %s, and node %d fails %v, want it ready", state, member.Number, member.Ready())
				}
				wantAlarms(n, n.Nodes, 20*time.Second, "", nil)
				wantMarginOnAll(n, n.Nodes, 1)
			}
		}
	}, useDefaultRounds)
}

// A starting node requests the current round, and begins to catch up at the syncer's next poll. If the two overlap,
// they need the same peers.
func TestCatchUpBeginsPromptlyAfterRestart(t *testing.T) { //nolint:paralleltest // see simulation.Run
	const step = 100 * time.Millisecond
	for lead := step; lead <= 1500*time.Millisecond; lead += step {
		t.Run(fmt.Sprint(lead, " before a poll"), func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				n.Log = slog.LevelError
				n.Settings.FetchPriceInterval = 30 * time.Second
				returning := n.Nodes[3]
				n.StartAll()
				simulation.Pass(10 * time.Second)
				returning.Stop()
				missed := n.NextRound()
				n.NextRound()
				simulation.Pass(5 * time.Second)
				n.Nodes[2].Stop() // so that both requests go to the same two peers

				simulation.Pass(10*time.Second - lead) // the syncer polls at multiples of 3 s
				returning.Start()
				simulation.Pass(10 * time.Second)
				if got := len(returning.Certificates(missed)); got != 1 {
					n.T.Errorf("got %d certificates for the missed round, want 1", got)
				}
			})
		})
	}
}

func TestOldResponsePassesOnlyInSignedRound(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithMarkets(t, func(n *simulation.Network, api *markets) {
		member := n.Nodes[3]
		api.setAll(n, "old")
		member.Stop()
		before := api.requests.Load()
		member.Start()
		simulation.Pass(3 * time.Minute)
		wantCheck(n, member, "price", health.Warning, "ACME-USD", "ETH-USD", "max_age")
		wantMargin(n, 1)
		if got := api.requests.Load() - before; got != 2 {
			t.Errorf("got %d requests, want one for each of the 2 pairs", got)
		}

		api.set("ETH", "down", member.Number)
		member.Stop()
		member.Start()
		simulation.Pass(time.Minute)
		wantCheck(n, member, "price", health.Warning, "ACME-USD is older than max_age", "no price for ETH-USD")

		n.NextRound()
		simulation.Pass(time.Minute)
		wantCheck(n, member, "price", health.Failing, "stale")
		member.Stop()
		member.Start()
		if becomesReady(member, time.Minute) {
			t.Error("the node is ready in an unsigned round, want it unready")
		}

		api.setAll(n, "open")
		simulation.Pass(time.Minute)
		wantCheck(n, member, "price", health.OK, "2 prices")
	}, useDefaultRounds)
}

// In a quiet round, a restarted node doesn't know that the others need no price from it.
func TestRestartsAroundAMoveDoNotSplitReusedPrices(t *testing.T) { //nolint:paralleltest // see simulation.Run
	path := filepath.Join(t.TempDir(), "feeds.yaml")
	if err := os.WriteFile(path, []byte(`sources: {fund: {url: "http://fund.test/{BASE}", price: $, refresh: 1h}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, threshold := range map[string]uint64{"signed round": 0, "quiet round": 5000} { //nolint:paralleltest // see simulation.Run
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				api := new(fund)
				api.nav.Store(100)
				n.Log, n.Exchanges = slog.LevelError, api
				n.Settings.FetchPriceInterval, n.Settings.Sources = time.Minute, []string{"fund"}
				n.Settings.DeviationThreshold, n.Settings.Heartbeat = threshold, time.Hour
				if err := n.Settings.ReadFeeds(path); err != nil {
					n.T.Fatal(err)
				}
				n.StartAll()
				n.NextRound()
				n.NextRound()
				for i, nav := range []int64{100, 100, 103, 103} {
					simulation.Pass(10 * time.Second)
					api.nav.Store(nav)
					n.Nodes[i].Stop()
					n.Nodes[i].Start()
				}
				n.NextRound()
				simulation.Pass(20 * time.Second)
				if latest, _ := n.Nodes[0].Latest(n.Settings.Pairs[0]); latest.Price.String() != "103" {
					n.T.Errorf("got the price %s in the next round, want 103", latest.Price)
				}
			})
		})
	}
}

// fund is an API that responds with a bare number.
type fund struct{ nav atomic.Int64 }

func (f *fund) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	fmt.Fprint(w, f.nav.Load())
	return w.Result(), nil
}
