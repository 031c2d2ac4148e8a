//go:build slow

package faults_test

import (
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// The nodes use different exchanges, and one exchange is 15% off. Every signed median must be within the range of the
// honest exchanges, although one node takes its price from the wrong one. Each node's sources check must name that
// exchange.
func TestOneWrongExchangeDoesNotMoveMedian(t *testing.T) { //nolint:paralleltest // see simulation.Run
	const rounds, wrongExchange = 6, "kraken"
	var clock atomic.Int64 // virtual time, in nanoseconds
	var over atomic.Bool
	// Prices change in the middle of a round. At its start, some nodes would get the old price and some the new.
	now := func() time.Time { return time.Unix(0, clock.Load()).Add(15 * time.Second) }
	replay, err := source.NewReplay(source.Recorded(), []price.Pair{"ETH-USD"}, 30*time.Second, now)
	if err != nil {
		t.Fatal(err)
	}
	replay.Fault = func(name string) source.Fault {
		if over.Load() {
			return source.Fault{Status: 503}
		}
		return source.Fault{Lie: map[string]int64{wrongExchange: 150_000, "bitstamp": 400, "gemini": -300}[name]}
	}
	server := httptest.NewUnstartedServer(replay)
	server.Config.SetKeepAlivesEnabled(false)
	server.Start()
	defer server.Close()

	simulation.Run(t, 5, func(n *simulation.Network) {
		n.Settings.FetchPriceInterval, n.Settings.PriceURL = 30*time.Second, server.URL
		n.Choose = func(node int, c *config.Config) {
			c.PriceRule = []source.Rule{source.First, source.First, source.Median, source.Median, source.First}[node]
			c.Sources = strings.Split([]string{
				"coinbase,kraken,bitstamp,gemini", "gemini,bitfinex,kraken", "kraken,bitstamp,coinbase,bitfinex",
				"coinbase-exchange,gemini,kraken", "kraken,gemini",
			}[node], ",")
		}
		pass := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); simulation.Pass(100 * time.Millisecond) {
				clock.Store(time.Now().UnixNano())
			}
		}
		pass(time.Until(time.Now().Truncate(30 * time.Second).Add(29 * time.Second)))
		n.StartAll()
		pass(rounds * 30 * time.Second)
		honest := map[consensus.Round][]price.Price{}
		for _, member := range n.Nodes {
			for _, e := range member.Events(node.Observed) {
				for _, s := range e.Quotes[0].Sources {
					if s.Source != wrongExchange && s.Err == nil {
						honest[e.Attempt.Round] = append(honest[e.Attempt.Round], s.Price)
					}
				}
			}
		}
		certificates := 0
		for _, e := range n.Nodes[0].Events(node.Certified) {
			certificates++
			seen, median := honest[e.Certificate.Round], e.Certificate.Answers[0].Price
			lowest, highest := slices.MinFunc(seen, price.Price.Compare), slices.MaxFunc(seen, price.Price.Compare)
			if median.Compare(lowest) < 0 || median.Compare(highest) > 0 || !highest.Within(lowest, 1_000) {
				t.Errorf("round %d: median = %s, want it within the honest range of %s to %s, at most 0.1%% wide",
					e.Certificate.Round, median, lowest, highest)
			}
		}
		if certificates < rounds {
			t.Errorf("%d certificates in %d rounds, want one per round", certificates, rounds)
		}
		// A node may start too late to see the first round.
		named := regexp.MustCompile(wrongExchange + ` has been an outlier for [67] rounds: ETH-USD is 1.+`)
		for _, member := range n.Nodes {
			for _, c := range member.Checks() {
				if c.Name == "sources" && (c.State != health.Warning || !named.MatchString(c.Detail)) {
					t.Errorf("node %d: got %+v, want a warning that matches %s", member.Number, c, named)
				}
			}
		}
		over.Store(true)
	})
}
