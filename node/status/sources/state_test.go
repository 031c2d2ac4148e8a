package sources_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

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
		for _, a := range sources.Describe(quoteOf(t, eth, texts), policy.MaxDeviation).Answers {
			got += map[bool]string{true: "F", false: "-"}[a.Far]
		}
		if got != want {
			t.Errorf("%s: %s, want %s", texts, got, want)
		}
	}
}

// Only the first attempt of a round queries all pairs, so later attempts must not affect the count.
func TestSourceProblemsAreCountedInConsecutiveRounds(t *testing.T) {
	t.Parallel()
	h := newTracker(btc, eth)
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
		for _, s := range h.States() {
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

// If a rate limit allowed only one request, and it was for an unlisted pair, the source is not silent.
func TestLimitedSourceIsNotSilent(t *testing.T) {
	t.Parallel()
	for second, want := range map[string]int{"x": 0, "-": 1} {
		h := newTracker(btc, eth)
		unlisted := quoteOf(t, eth, "-")
		unlisted.Sources[0].Err = price.ErrNoSuchPair
		h.Fetched(consensus.Attempt{Round: first}, []price.Quote{unlisted, quoteOf(t, btc, second)})
		if s := h.States()[0]; s.Rounds != want {
			t.Errorf("second response %q: got %+v, want Rounds = %d", second, s, want)
		}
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
		h := newTracker(btc, eth)
		for round := 1; round <= 5; round++ {
			q := quoteOf(t, eth, c.prices)
			q.Price = q.Sources[0].Price
			for i := range q.Sources {
				if q.Sources[i].Err != nil {
					q.Sources[i].Err = c.err
				}
			}
			h.Fetched(consensus.Attempt{Round: first + 30*consensus.Round(round)}, []price.Quote{quoteOf(t, btc, "9 9 9 9"), q})
			if got := h.States()[0].Unconfirmed; (got == "ETH-USD") != (c.after > 0 && round >= c.after) {
				t.Errorf("%s, round %d: Unconfirmed = %q, want ETH-USD from round %d (0 means never)",
					name, round, got, c.after)
			}
		}
	}
}

// A moving leg doesn't hide a frozen market, and a NAV that changes once a day isn't frozen.
func TestFreezeDetectionHandlesLegsAndSteadySources(t *testing.T) {
	t.Parallel()
	h := newTracker(btc, eth)
	for i := range 10 {
		nav := quoteOf(t, btc, "104.27")
		nav.Sources[0].Source, nav.Sources[0].Steady = "fund", true
		h.Fetched(consensus.Attempt{Round: first + 600*consensus.Round(i)}, []price.Quote{nav, converted(t, fmt.Sprintf("0.90%d", i))})
	}
	if states := h.States(); states[0].Frozen != "" || !strings.Contains(states[3].Frozen, "stuck at 3000") {
		t.Errorf("got %+v, want the fund not frozen and the converted source stuck at 3000", states)
	}
}

func TestSourcesOfALegAreTrackedToo(t *testing.T) {
	t.Parallel()
	h := newTracker(btc, eth)
	h.Fetched(consensus.Attempt{Round: first}, []price.Quote{quoteOf(t, btc, "90000"), converted(t, "0.99")})
	if states := h.States(); len(states) != 7 || states[6].Source != "leg1" || states[6].Rounds != 1 {
		t.Errorf("got %+v, want 7 sources, the last being leg1 failing for 1 round", states)
	}
}

// A retry fetches only BTC-USD, and a later round finds ETH-USD below its cap.
func TestCapLastsUntilItsPairIsFetchedAgain(t *testing.T) {
	t.Parallel()
	h, capped := newTracker(btc, eth), quoteOf(t, eth, "3000")
	capped.Uncapped = capped.Sources[0].Price
	capped.Price = capped.Uncapped.Times(1, 2)
	for i, step := range []struct {
		quote price.Quote
		want  string
	}{
		{capped, "[ETH-USD is 3000, above its cap of 1500]"},
		{quoteOf(t, btc, "90000"), "[ETH-USD is 3000, above its cap of 1500]"},
		{quoteOf(t, eth, "1000"), "[]"},
	} {
		h.Fetched(consensus.Attempt{Round: first + consensus.Round(i)}, []price.Quote{step.quote})
		if got := fmt.Sprint(sources.DescribeCaps(h.Latest().Responses)); got != step.want {
			t.Errorf("fetch %d: got %s, want %s", i, got, step.want)
		}
	}
}
