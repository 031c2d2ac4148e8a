//go:build slow

package faults_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// priceAPI serves a price for each symbol. The price "closed" is a halt, and an unknown symbol an error.
type priceAPI struct{ sync.Map }

func (p *priceAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if value, found := p.Load(strings.TrimPrefix(r.URL.Path, "/")); found {
		fmt.Fprintf(w, `{"price": %q}`, value)
	} else {
		w.WriteHeader(http.StatusNotFound)
	}
	return w.Result(), nil
}

// runWithFeeds creates four nodes with one-minute rounds, whose only source is a priceAPI. entries returns the
// content of a node's pairs section.
func runWithFeeds(t *testing.T, pairs []price.Pair, entries func(node int) string, test func(*simulation.Network, *priceAPI)) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "feeds.yaml")
	simulation.Run(t, 4, func(n *simulation.Network) {
		api := new(priceAPI)
		n.Log, n.Exchanges = slog.LevelError, api
		n.Settings.FetchPriceInterval, n.Settings.Pairs, n.Settings.Sources = time.Minute, pairs, []string{"api"}
		n.Choose = func(node int, c *config.Config) {
			text := `sources: {api: {url: "http://api.test/{BASE}", price: $.price, halt_if: $.price == closed}}` +
				"\npairs: {" + entries(node) + "}"
			if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), c.ReadFeeds(path)); err != nil {
				t.Fatal(err)
			}
		}
		test(n, api)
		api.Clear() // the audit waits for signing to stop
	})
}

// finishRound lets the next round run for 20 seconds, and returns it.
func finishRound(n *simulation.Network) consensus.Round {
	round := n.NextRound()
	simulation.Pass(20 * time.Second)
	return round
}

// wantSigned compares a pair's price in a round on every running node. An empty text means no price.
func wantSigned(n *simulation.Network, round consensus.Round, pair price.Pair, want string) {
	n.T.Helper()
	for _, member := range n.Nodes {
		got := ""
		if latest, err := member.Latest(pair); err == nil && latest.Proof.Round() == round {
			got = latest.Price.String()
		}
		if got != want && member.Running() {
			n.T.Errorf("node %d: %s is %q at %s, want %q", member.Number, pair, got, round.Start().UTC(), want)
		}
	}
}

// wantExplained checks a node's reason and sources for a pair in a round, as why prints them.
func wantExplained(n *simulation.Network, member *simulation.Node, round consensus.Round, pair price.Pair, want string) {
	n.T.Helper()
	rounds, _ := member.Rounds(n.T.Context(), history.Query{Pair: pair, Round: &round})
	if got := rounds[0].Prices[0].Reason + "; " + rounds[0].Sources[0].Join("; "); !message.Mentions(got, want) {
		n.T.Errorf("node %d explains %s with %q, want %q", member.Number, pair, got, want)
	}
}

// The cap grows by 0.0001 a minute.
func TestGrowingCapIsSignedWhileThePriceIsAboveIt(t *testing.T) { //nolint:paralleltest // see simulation.Run
	entries := func(int) string { return "DAI-USD: {cap: 525.6, cap_growth: 10%, cap_from: 2000-01-01}" }
	runWithFeeds(t, []price.Pair{"DAI-USD"}, entries, func(n *simulation.Network, api *priceAPI) {
		api.Store("DAI", "600")
		n.Nodes[1].Ahead.Store(int64(time.Second))
		n.StartAll()
		for minute := 1; minute <= 3; minute++ {
			round := finishRound(n)
			wantSigned(n, round, "DAI-USD", fmt.Sprint("525.600", minute))
			wantExplained(n, n.Nodes[0], round, "DAI-USD", fmt.Sprint("600 is capped at 525.600", minute))
		}
		for _, member := range n.Nodes {
			wantCheck(n, member, "caps", health.Warning, "DAI-USD is 600, above its cap of 525.6003")
			if failing := member.Ready(); len(failing) > 0 {
				t.Errorf("node %d fails %v, want it to be ready", member.Number, failing)
			}
		}

		api.Store("DAI", "400")
		wantSigned(n, finishRound(n), "DAI-USD", "400")
		wantCheck(n, n.Nodes[0], "caps", health.OK)
	})
}

// Only node 0 has the cap. The others' price is within the quorum tolerance of it.
func TestMemberWithALowerCapRefusesOnlyThatPair(t *testing.T) { //nolint:paralleltest // see simulation.Run
	entries := func(node int) string { return map[int]string{0: "DAI-USD: {cap: 1.02}"}[node] }
	runWithFeeds(t, []price.Pair{"DAI-USD", "ETH-USD"}, entries, func(n *simulation.Network, api *priceAPI) {
		api.Store("DAI", "1.025")
		api.Store("ETH", "3000")
		n.StartAll()
		finishRound(n)
		wantSigned(n, finishRound(n), "ETH-USD", "3000")
		if rows := n.Nodes[1].Rows(); len(rows) == 0 || rows[0].Price.String() != "1.025" {
			t.Errorf("got the rows %v, want DAI-USD at 1.025 from the quorum without a cap", rows)
		}

		n.Nodes[3].Stop()
		for range 12 { // each member gets the first turn
			round := finishRound(n)
			wantSigned(n, round, "ETH-USD", "3000")
			wantSigned(n, round, "DAI-USD", "")
			wantExplained(n, n.Nodes[0], round, "DAI-USD", "won't sign the median, because 1.025 is above the configured cap of 1.02")
		}
		api.Store("DAI", "1.01")
		wantSigned(n, finishRound(n), "DAI-USD", "1.01")
	})
}

// Each of three members has a limit on another stablecoin, and all three coins pass it. The differing min of ETH-USD
// is never reached.
func TestDifferingLimitsStopOnlyTheDisputedPairs(t *testing.T) { //nolint:paralleltest // see simulation.Run
	entries := func(node int) string {
		return []string{"DAI-USD: {cap: 1.02}", "USDT-USD: {cap: 1.02}", "USDC-USD: {max: 1.02}, ETH-USD: {min: 1}", ""}[node]
	}
	coins := []price.Pair{"DAI-USD", "USDC-USD", "USDT-USD"}
	runWithFeeds(t, slices.Insert(slices.Clone(coins), 1, "ETH-USD"), entries, func(n *simulation.Network, api *priceAPI) {
		api.Store("ETH", "3000")
		for _, coin := range coins {
			api.Store(coin.Base(), "1.025")
		}
		n.StartAll()
		finishRound(n)
		for range 12 { // each member gets the first turn
			wantSigned(n, finishRound(n), "ETH-USD", "3000")
		}
		wantCheck(n, n.Nodes[3], "settings_agree", health.Warning, "DAI-USD has cap 1.02 (no limits on this node)")

		n.Nodes[3].Stop()
		for range 12 {
			round := finishRound(n)
			wantSigned(n, round, "ETH-USD", "3000")
			for _, coin := range coins {
				wantSigned(n, round, coin, "")
			}
			wantExplained(n, n.Nodes[2], round, "DAI-USD", "the limits differ: this node has no limits;…has cap 1.02")
		}
	})
}
