//go:build slow

package crises_test

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/test/crises"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/simulation"
)

func TestPresetSignsEveryRoundOfACrash(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for seed, f := range append([]fault{ //nolint:paralleltest // as above
		{name: "Two sources 90% low", faulty: 2, error: -0.9},
		{name: "Two sources down", faulty: 2, error: -1},
	}, faults[:3]...) {
		t.Run(f.name, func(t *testing.T) {
			s := replay(t, crises.Crash(uint64(seed), 10*time.Minute), onchain, f)
			if s.rounds != 40 || s.lost != 0 || s.outside != 0 || s.gap >= 30*time.Second || s.off > 0.2 {
				t.Errorf("got %+v, want 40 signed rounds within the healthy range, under 30 s apart and at most 20%% off", s)
			}
		})
	}
}

func TestPresetKeepsPricingWhenNodesSeeDifferentExchanges(t *testing.T) { //nolint:paralleltest // see simulation.Run
	crash := crises.Crash(2, 10*time.Minute)
	for _, f := range nodeFaults {
		if s := replay(t, crash, onchain, f.fault); s.lostPercent() > f.maxLostPercent || s.gap > maxGap || s.outside > 0 {
			t.Errorf("%s: got %+v, want at most %.0f%% lost, gaps up to %s and no price out of range", f.name, s, f.maxLostPercent, maxGap)
		}
	}
	f := nodeFaults[0]
	if s := replay(t, crash, onchain, f.fault, "GP_QUORUMTOLERANCE="); s.lostPercent() <= f.maxLostPercent {
		t.Errorf("%s: got %+v without the quorum tolerance, want a crash that is harsh enough to need it", f.name, s)
	}
}

// Two exchanges must agree closely, and three need not.
func TestReplaySeparatesLossesInAThinMarket(t *testing.T) { //nolint:paralleltest // see simulation.Run
	r := crises.Recording{Step: time.Hour, Samples: []crises.Sample{{100, 100, 0}, {100, 90, 0}, {100, 90, 95}}}
	s := replay(t, r, onchain, fault{})
	if s.lost != 1 || s.thin != 2 || s.lostThin != 1 || s.gap != 2*time.Hour || s.liquidGap != time.Hour {
		t.Errorf("got %+v, want one of two thin rounds lost, and only half of the two-hour gap held against the preset", s)
	}
}

// The primary source stays at 100 while the others fall, so the defaults sign only the first and the last hour.
func TestReplayMeasuresAnOutage(t *testing.T) { //nolint:paralleltest // see simulation.Run
	r := crises.Recording{Step: time.Hour, Samples: []crises.Sample{{100, 100, 100}, {100, 92, 95}, {100, 70, 80}, {75, 75, 75}}}
	want := score{rounds: 4, lost: 2, gap: 3 * time.Hour, off: 0.25, liquidGap: 3 * time.Hour}
	if got := replay(t, r, defaults, fault{}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The four nodes share an IP address, so their requests count together.
func TestPresetUsesEverySourceForTwentyPairsWithinRateLimits(t *testing.T) { //nolint:paralleltest // see simulation.Run
	const rounds = 24
	coins := strings.Fields("BTC ETH SOL XRP DOGE ADA AVAX LINK DOT LTC BCH UNI AAVE XLM ATOM NEAR SUI ARB OP POL")
	simulation.Run(t, 4, func(n *simulation.Network) {
		configure(n, onchain, "GP_PAIRS="+strings.Join(coins, "-USD,")+"-USD")
		var mu sync.Mutex
		requests := map[string]int{}
		n.Exchanges = &crises.Exchanges{
			Coins:   coins,
			Latency: func(string) time.Duration { return usualLatency(n.Links.Random()) },
			Book: func(exchange string) crises.Book {
				mu.Lock()
				defer mu.Unlock()
				requests[exchange]++
				return crises.Book{Price: 100}
			},
		}
		n.StartAll()
		length := rounds*n.Settings.FetchPriceInterval - time.Second
		simulation.Pass(length)
		for _, member := range n.Nodes {
			votes := 0
			for _, e := range member.Events(node.Observed) {
				for _, q := range e.Quotes {
					for _, s := range q.Sources {
						if !s.Price.IsZero() {
							votes++
						}
					}
				}
			}
			if want := rounds * len(coins) * len(n.Settings.Sources); votes != want {
				t.Errorf("node %d got %d prices from its sources, want %d", member.Number, votes, want)
			}
		}
		mu.Lock()
		defer mu.Unlock()
		for _, e := range source.Exchanges() {
			if e.Name == "coinbase" { // its limit is documented only for API keys, so nodes don't pace it
				e.Limit = source.Limit{Requests: 10_000, Per: time.Hour}
			}
			if count := requests[e.Name]; count > 0 {
				allowed := float64(e.Limit.Requests) * length.Seconds() / max(1, e.Limit.Per.Seconds())
				t.Logf("%s: %d requests, %.0f allowed", e.Name, count, allowed)
				if count != rounds*len(n.Nodes) || float64(count) > allowed {
					t.Errorf("%s got %d requests, want one per node and round, and at most %.0f", e.Name, count, allowed)
				}
			}
		}
	})
}

func TestReadHoldsATradeForTenMinutes(t *testing.T) {
	t.Parallel()
	got, err := crises.Read(strings.NewReader(`time,a,b
2020-01-01T00:00:00Z,1,
2020-01-01T00:10:00Z,,2
2020-01-01T00:20:00Z,,3`))
	want := crises.Recording{Step: 10 * time.Minute, Samples: []crises.Sample{{1, 2}, {0, 3}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v (error: %v), want %v", got, err, want)
	}
}

func TestReadNamesTheInvalidLine(t *testing.T) {
	t.Parallel()
	const valid = "time,a,b\n2020-01-01T00:00:00Z,1,1\n2020-01-01T00:01:00Z,1,1\n"
	for line, want := range map[string]string{
		"2020-01-01T00:03:00Z,1,1":   "line 4…evenly spaced",
		"2020-01-01T00:02:00Z,1,NaN": "line 4…positive price",
		"2020-01-01T00:02:00Z,1":     "line 4",
	} {
		if _, err := crises.Read(strings.NewReader(valid + line)); !message.Mentions(fmt.Sprint(err), want) {
			t.Errorf("%s: got the error %v, want %s", line, err, want)
		}
	}
}
