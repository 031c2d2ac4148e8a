package sources_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/message"
)

// A source is frozen once its price hasn't moved for both an hour and six rounds, unless the pair is pegged or its
// market is quiet.
func TestUnchangedSourceIsReportedAsFrozen(t *testing.T) {
	t.Parallel()
	const never, minute = 0, time.Minute
	for name, c := range map[string]struct {
		round    time.Duration
		eth, btc string // N is replaced by the round number
		after    int    // rounds until the source is frozen
	}{
		"short rounds":          {minute, "3000 3000.N", "90000 90000.N", 60},
		"rounds of ten minutes": {10 * minute, "3000 3000.N", "90000 90000.N", 6},
		"long rounds":           {30 * minute, "3000 3000.N", "90000 90000.N", 6},
		"all behind a cache":    {minute, "3000 3000", "90000 90000", 60},
		"one pair, left behind": {minute, "3000 3010.N", "90000.N 90000.N", 60},
		"one pair, unconfirmed": {minute, "3000", "90000.N", 60},
		"only a peg moves":      {minute, "3000 3000.N", "1.000N 1.000N", 60},
		"a quiet market":        {minute, "3000 3000.N", "90000.N 90000.N", never},
		"stablecoins":           {minute, "1 1.000N", "0.9998 0.9998", never},
		"all move":              {minute, "3000.N 3000.N", "90000.N 90000.N", never},
		"no prices":             {minute, "- 3000.N", "x 90000.N", never},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newTracker(btc, eth)
			fetch := func(i int, ethTexts, btcTexts string) string {
				number := strings.NewReplacer("N", fmt.Sprintf("%d1", i))
				h.Fetched(consensus.Attempt{Round: first + consensus.Round(i*int(c.round/time.Second))},
					[]price.Quote{quoteOf(t, eth, number.Replace(ethTexts)), quoteOf(t, btc, number.Replace(btcTexts))})
				return h.States()[0].Frozen
			}
			for i := range 100 {
				got := fetch(i, c.eth, c.btc)
				if strings.Contains(got, "-USD has been stuck at ") != (c.after != never && i >= c.after) {
					t.Fatalf("round %d: Frozen = %q, want frozen = %t", i, got, c.after != never && i >= c.after)
				}
			}
			moved := strings.NewReplacer("3000", "3001", "90000", "90001")
			if got := fetch(100, moved.Replace(c.eth), moved.Replace(c.btc)); got != "" {
				t.Errorf("after the price moved: Frozen = %q, want empty", got)
			}
		})
	}
}

// A round in which the source wasn't queried neither resets nor hides the freeze.
func TestSourceStaysFrozenAcrossSkippedRounds(t *testing.T) {
	t.Parallel()
	h := newTracker(btc, eth)
	for i := range 14 {
		texts := []string{"3000", "x"}[i%2]
		h.Fetched(consensus.Attempt{Round: first + consensus.Round(600*i)}, []price.Quote{quoteOf(t, eth, texts)})
	}
	want := "ETH-USD…3000…" + input.FormatTime(first.Start())
	if s := h.States()[0]; !message.Mentions(s.Frozen, want) || s.NotAsked != 1 {
		t.Errorf("got %+v, want Frozen with %q and NotAsked = 1", s, want)
	}
}

func TestHaltResetsFrozenSource(t *testing.T) {
	t.Parallel()
	h := newTracker(eth)
	for i := range 20 {
		q := quoteOf(t, eth, "3000")
		if i >= 8 && i < 18 {
			q = price.Quote{Pair: eth, Err: price.ErrHalted, Sources: []price.SourcePrice{{Source: q.Sources[0].Source, Err: price.ErrHalted}}}
		}
		h.Fetched(consensus.Attempt{Round: first + consensus.Round(600*i)}, []price.Quote{q})
		if got, want := h.States()[0].Frozen != "", i == 6 || i == 7; got != want {
			t.Errorf("round %d: frozen is %t, want %t", i, got, want)
		}
	}
}

func TestNoFrozenSourceWhenTheClockIsSetBack(t *testing.T) {
	t.Parallel()
	h := newTracker(eth)
	for i := range 8 {
		round := first - 30*consensus.Round(i)
		h.Fetched(consensus.Attempt{Round: round}, []price.Quote{quoteOf(t, eth, "3000")})
	}
	if got := h.States()[0].Frozen; got != "" {
		t.Errorf("after a few short rounds: Frozen = %q, want empty", got)
	}
}
