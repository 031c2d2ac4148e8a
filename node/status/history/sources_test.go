package history_test

import (
	"cmp"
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

// The result doesn't depend on the source's position in the list, or on whether it is too high or too low.
func TestSourceIsOutlierOnlyIfMostOthersDisagree(t *testing.T) {
	t.Parallel()
	policy := consensus.Policy{MaxDeviation: 10_000}
	for texts, want := range map[string]string{
		"3000": "-", "3000 3030": "--", "3000 3031": "FF", "3000 -": "--", "3000 - -": "---",
		"3000 3000 3100": "--F", "3000 3000 2900": "--F", "2900 3000 3000": "F--", "3100 3000 3000": "F--",
		"3000 3001 3002 3003": "----", "3000 3600 3001 3002": "-F--", "3000 2400 3001 3002": "-F--", "2400 - 3001 3002": "F---",
		"3000 3000 3600 3600": "FFFF", "3000 3300 3600 4000": "FFFF", "3000 3300 3600": "F-F",
	} {
		got := ""
		for _, a := range history.SourcesOf(quoteOf(t, eth, texts), policy.MaxDeviation).Answers {
			got += map[bool]string{true: "F", false: "-"}[a.Far]
		}
		if got != want {
			t.Errorf("%s: %s, want %s", texts, got, want)
		}
	}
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

// Only the first attempt of a round queries all pairs, so later attempts must not affect the count.
func TestSourceProblemsAreCountedInConsecutiveRounds(t *testing.T) {
	t.Parallel()
	h := newNetwork(t, btc, eth).history()
	const far, lost, silent = "ETH-USD is 3.33% away from the other sources", "no price for ETH-USD: status 503", "no price: status 503"
	for i, round := range []struct{ eth, btc, want string }{
		{"3000 3000 3000 -", "90000 90000 90000 -", "silent 1"},
		{"3000 3000 3000 3000", "90000 90000 90000 -", "0"}, // the source may never have listed BTC
		{"3000 3100 3000 -", "90000 90000 90000 -", "far 1, silent 1"},
		{"3000 3100 3000 -", "90000 - 90000 90000", "far 2, lost 1"},
		{"3000 3100 3000 3000", "90000 90000 90000 -", "far 3, BTC 1"},
		{"3000 3000 3000 -", "90000 90000 90000 -", "silent 1"},
		{"3000 3000 3000 -", "90000 90000 90000 -", "silent 2"},
		{"3000 3000 3000 3000", "90000 90000 90000 90000", "0"},
		{"3000 3000 3000 3000", "90000 90000 90000 x", "0"},
		{"3000 3000 3000 x", "90000 90000 90000 -", "silent 1"},
	} {
		a := consensus.Attempt{Round: first + 30*consensus.Round(i)}
		h.Fetched(a, []price.Quote{quoteOf(t, eth, round.eth), quoteOf(t, btc, round.btc)})
		a.Number = 1
		h.Fetched(a, []price.Quote{quoteOf(t, "NONE-USD", "- - - -")})
		got := []string{}
		for _, s := range h.Sources() {
			name := map[string]string{far: "far", lost: "lost", silent: "silent"}[s.Problem]
			if s.Rounds > 0 {
				got = append(got, fmt.Sprintf("%s %d", cmp.Or(name, s.Problem[len("no price for "):][:3]), s.Rounds))
			}
			if want := strings.Contains(round.eth, "3100") && s.Source == "source1"; want != (s.Distance == 33_333) {
				t.Errorf("round %d: got %+v, want Distance 33333 = %t", i, s, want)
			}
		}
		if strings.Join(got, ", ") != strings.TrimPrefix(round.want, "0") {
			t.Errorf("round %d: %s, want %s", i, got, round.want)
		}
	}
}

func heap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// If a rate limit allowed only one request, and it was for an unlisted pair, the source is not silent.
func TestLimitedSourceIsNotSilent(t *testing.T) {
	t.Parallel()
	for second, want := range map[string]int{"x": 0, "-": 1} {
		h := newNetwork(t, btc, eth).history()
		unlisted := quoteOf(t, eth, "-")
		unlisted.Sources[0].Err = price.ErrNoSuchPair
		h.Fetched(consensus.Attempt{Round: first}, []price.Quote{unlisted, quoteOf(t, btc, second)})
		if s := h.Sources()[0]; s.Rounds != want {
			t.Errorf("second response %q: got %+v, want Rounds = %d", second, s, want)
		}
	}
}

func TestRoundKeepsSourceResponsesUnchanged(t *testing.T) {
	t.Parallel()
	quotes := []price.Quote{quoteOf(t, "BTC-USD", "90000 90001 90002"), quoteOf(t, eth, "3000 - 3100")}
	quotes[1].Recorded = true
	quotes[1].Sources[2].Took = 42 * time.Millisecond
	policy := consensus.Policy{Pairs: []price.Pair{"BTC-USD", eth}, Interval: time.Minute, MaxDeviation: 10_000}
	h := newHistory(policy, signing.Address{})
	h.Fetched(consensus.Attempt{Round: first}, quotes)
	want := []history.PairSources{history.SourcesOf(quotes[0], 10_000), history.SourcesOf(quotes[1], 10_000)}
	if got := h.Rounds(nil, history.Query{}, first.Start())[0].Sources; !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// A pair that is down to one source is reported even if the node has never seen the others list it.
func TestPairWithOneRemainingSourceIsReported(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prices string
		err    error // replaces the other sources' errors
		after  int   // rounds; 0 means never
	}{
		"delisted elsewhere": {"3000 - -", price.ErrNoSuchPair, 1},
		"the others fail":    {"3000 - -", errSource, 3},
		"never queried":      {"3000 x", price.ErrNotAsked, 3},
		"confirmed":          {"3000 3000 -", price.ErrNoSuchPair, 0},
		"only one by choice": {"3000", nil, 0},
	} {
		h := newNetwork(t, btc, eth).history()
		for round := 1; round <= 5; round++ {
			q := quoteOf(t, eth, c.prices)
			q.Price = q.Sources[0].Price
			for i := range q.Sources {
				if q.Sources[i].Err != nil {
					q.Sources[i].Err = c.err
				}
			}
			h.Fetched(consensus.Attempt{Round: first + 30*consensus.Round(round)}, []price.Quote{quoteOf(t, btc, "9 9 9 9"), q})
			if got := h.Sources()[0].Unconfirmed; (got == "ETH-USD") != (c.after > 0 && round >= c.after) {
				t.Errorf("%s, round %d: Unconfirmed = %q, want ETH-USD from round %d (0 means never)",
					name, round, got, c.after)
			}
		}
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
	if states := h.Sources(); len(states) != 7 || states[6].Source != "leg1" || states[6].Rounds != 1 {
		t.Errorf("got %+v, want 7 sources, the last being leg1 failing for 1 round", states)
	}
}

// A moving leg doesn't hide a frozen market, and a NAV that changes once a day isn't frozen.
func TestFreezeDetectionHandlesLegsAndSteadySources(t *testing.T) {
	t.Parallel()
	h := newNetwork(t, btc, eth).history()
	for i := range 10 {
		nav := quoteOf(t, btc, "104.27")
		nav.Sources[0].Source, nav.Sources[0].Steady = "fund", true
		h.Fetched(consensus.Attempt{Round: first + 600*consensus.Round(i)}, []price.Quote{nav, converted(t, fmt.Sprintf("0.90%d", i))})
	}
	if states := h.Sources(); states[0].Frozen != "" || !strings.Contains(states[3].Frozen, "stuck at 3000") {
		t.Errorf("got %+v, want the fund not frozen and the converted source stuck at 3000", states)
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
