package history_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

var errSource = errors.New("status 503")

// quoteOf builds a quote from one field per source, as in "3000 3001 - x". "-" means that the source failed, and
// "x" that it wasn't queried.
func quoteOf(tb testing.TB, pair price.Pair, texts string) price.Quote {
	tb.Helper()
	q := price.Quote{Pair: pair}
	for i, text := range strings.Fields(texts) {
		s := price.SourcePrice{Source: fmt.Sprint("source", i), Took: time.Duration(i) * 10 * time.Millisecond}
		if text == "-" {
			s.Err = errSource
		} else if text == "x" {
			s.Err = price.ErrNotAsked
		} else if err := s.Price.UnmarshalText([]byte(text)); err != nil {
			tb.Fatal(err)
		}
		q.Sources = append(q.Sources, s)
	}
	return q
}

// A round shows the last responses for each queried pair, even while it is running.
func TestRoundShowsLatestSourceResponses(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, btc, eth)
	h := n.history()
	h.Fetched(consensus.Attempt{Round: first}, []price.Quote{quoteOf(t, eth, "3000 3100 -"), quoteOf(t, btc, "- - -")})
	h.Fetched(consensus.Attempt{Round: first, Number: 1}, []price.Quote{quoteOf(t, btc, "90000 90001 90002")})
	n.add(t, h, first, n.all("3000")...)
	for pair, want := range map[price.Pair]string{
		"": `[{"pair":"BTC-USD","answers":[{"source":"source0","price":"90000","ms":0},{"source":"source1","price":"90001","ms":10},` +
			`{"source":"source2","price":"90002","ms":20}]},{"pair":"ETH-USD","answers":[{"source":"source0","price":"3000","ms":0,` +
			`"far":true},{"source":"source1","price":"3100","ms":10,"far":true},{"source":"source2","price":null,"ms":20,` +
			`"error":"status 503","failed":true}]}]`,
		"DOGE-USD": "null",
	} {
		rounds := h.Rounds(nil, history.Query{Pair: pair}, at(first, time.Second))
		if got, err := json.Marshal(rounds[0].Sources); len(rounds) != 1 || string(got) != want || err != nil {
			t.Errorf("%s: %s, %v; want %s", pair, got, err, want)
		}
	}
	h.Fetched(consensus.Attempt{Round: first + 30}, []price.Quote{quoteOf(t, eth, "1 2")})
	if rounds := h.Rounds(nil, history.Query{Pair: eth}, at(first, time.Second)); len(rounds) != 2 || len(rounds[0].Sources) != 1 {
		t.Errorf("got %+v, want 2 rounds, the running one with responses for one pair", rounds)
	}
}

func heap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestRoundKeepsSourceResponsesUnchanged(t *testing.T) {
	t.Parallel()
	quotes := []price.Quote{quoteOf(t, "BTC-USD", "90000 90001 90002"), quoteOf(t, eth, "3000 - 3100")}
	quotes[1].Recorded = true
	quotes[1].Sources[2].Took = 42 * time.Millisecond
	policy := consensus.Policy{Pairs: []price.Pair{"BTC-USD", eth}, Interval: time.Minute, MaxDeviation: 10_000}
	h := newHistory(policy, signing.Address{})
	h.Fetched(consensus.Attempt{Round: first}, quotes)
	want := []sources.PairSources{sources.Describe(quotes[0], 10_000), sources.Describe(quotes[1], 10_000)}
	if got := h.Rounds(nil, history.Query{}, first.Start())[0].Sources; !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// converted returns a quote for ETH-USD from two direct sources and three that share a lagging leg.
func converted(t *testing.T, legPrice string) price.Quote {
	t.Helper()
	leg := quoteOf(t, "USDT-USD", legPrice+" -")
	leg.Price, leg.Sources[0].Source, leg.Sources[1].Source = leg.Sources[0].Price, "leg0", "leg1"
	q := quoteOf(t, eth, "2700 2700 3000 3000 3000")
	q.Price = q.Sources[0].Price
	for i := 2; i < len(q.Sources); i++ {
		s := &q.Sources[i]
		s.Conversion = &price.Conversion{Pair: "ETH-USDT", Price: s.Price, Leg: &leg}
		s.Price = s.Price.Mul(leg.Price, 17)
	}
	return q
}

func TestConvertedSourcesAreShownWithTheirLeg(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, btc, eth)
	h := n.history()
	h.Fetched(consensus.Attempt{Round: first}, []price.Quote{quoteOf(t, btc, "90000"), converted(t, "0.99")})
	n.add(t, h, first, n.all("2700")...)
	var got []string
	for _, p := range h.Rounds(nil, history.Query{Pair: eth}, at(first, time.Second))[0].Sources {
		got = append(got, string(p.Pair), p.Join("\n"))
	}
	const want = `ETH-USD
source0 2700 in 0 ms
source1 2700 in 10 ms
source2:USDT 2970 in 20 ms (ETH-USDT 3000 * USDT-USD 0.99) (outlier)
source3:USDT 2970 in 30 ms (ETH-USDT 3000 * USDT-USD 0.99) (outlier)
source4:USDT 2970 in 40 ms (ETH-USDT 3000 * USDT-USD 0.99) (outlier)
USDT-USD
leg0 0.99 in 0 ms
leg1: status 503`
	if text := strings.Join(got, "\n"); text != want {
		t.Errorf("got\n%s\nwant\n%s", text, want)
	}
}

// USDT-USD is signed before the node starts, and ETH-USD afterward. USDT-USD is also the leg of ETH-USD.
func TestRoundShowsNoSourcesForAPairSignedBeforeTheStart(t *testing.T) {
	t.Parallel()
	const usdt = price.Pair("USDT-USD")
	n := newNetwork(t, eth, usdt)
	started := at(first, 10*time.Second)
	signed := func(pair price.Pair, observed ...time.Time) *consensus.Certificate {
		n.restart()
		_, certificates := n.run(t, first, slices.Repeat([]map[price.Pair]string{{pair: "1"}}, len(n.nodes))...)
		c := certificates[0]
		for i := range c.Observations {
			c.Observations[i].ObservedAt = observed[min(i, len(observed)-1)]
		}
		return c
	}
	before := started.Add(-5 * time.Second)
	h := history.NewWithClock(n.policy, n.nodes[0], func() time.Time { return started })
	h.Fetched(consensus.Attempt{Round: first}, []price.Quote{converted(t, "0.99"), quoteOf(t, usdt, "0.99")})
	h.Certified([]*consensus.Certificate{signed(usdt, before), signed(eth, started, before)})

	var got []price.Pair
	for _, p := range h.Rounds(nil, history.Query{}, started)[0].Sources {
		got = append(got, p.Pair)
	}
	if want := []price.Pair{eth}; !slices.Equal(got, want) {
		t.Errorf("got sources for %v, want them for %v", got, want)
	}
}
