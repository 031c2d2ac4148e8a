package sources_test

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/message"
)

// An overloaded node fetches its pairs in turn. That must neither hide a source's problem nor invent one.
func TestSourceProblemsSurviveFetchingPairsInTurn(t *testing.T) {
	t.Parallel()
	const unlisted = "lacks"
	for name, c := range map[string]struct {
		eth, btc, problem string
		rounds            int
	}{
		"healthy":                {"3000 3000 3000", "90000 90000 90000", "", 0},
		"one pair is an outlier": {"3100 3000 3000", "90000 90000 90000", "ETH-USD…3.33%", 3},
		"one pair is unlisted":   {"3000 3000 3000", unlisted, "", 0},
		"all pairs are unlisted": {unlisted, unlisted, "no price: pair not listed", 6},
		"source is down":         {"- 3000 3000", "- 90000 90000", "no price: status 503", 7},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newTracker(btc, eth)
			texts := map[price.Pair]string{eth: c.eth, btc: c.btc}
			for i, pair := range []price.Pair{eth, btc, eth, eth, btc, btc, btc} {
				q := quoteOf(t, pair, strings.Replace(texts[pair], unlisted, "- 5 5", 1))
				if texts[pair] == unlisted {
					q.Sources[0].Err = price.ErrNoSuchPair
				}
				h.Fetched(consensus.Attempt{Round: first + 30*consensus.Round(i)}, []price.Quote{q})
			}
			if s := h.States()[0]; !message.Mentions(s.Problem, c.problem) || (s.Problem == "") != (c.problem == "") ||
				s.Rounds != c.rounds || s.NotAsked != 0 {
				t.Errorf("got %+v, want %q for %d rounds", s, c.problem, c.rounds)
			}
		})
	}
}

func TestFrozenSourceIsDetectedWithPairsInTurn(t *testing.T) {
	t.Parallel()
	h := newTracker(btc, eth)
	for i := range 16 {
		q := quoteOf(t, eth, "3000")
		if i%2 == 1 {
			q = quoteOf(t, btc, "90000."+strings.Repeat("1", i))
		}
		h.Fetched(consensus.Attempt{Round: first + 600*consensus.Round(i)}, []price.Quote{q})
		if got := h.States()[0].Frozen; strings.HasPrefix(got, "ETH-USD has been stuck") != (i >= 12) {
			t.Errorf("round %d: Frozen = %q, want ETH-USD stuck from round 12 on", i, got)
		}
	}
}
