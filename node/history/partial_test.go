package history_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// An overloaded node fetches its pairs in turn. That neither hides a problem of a source nor invents one.
func TestSourcesWithPairsInTurn(t *testing.T) {
	t.Parallel()
	const lacks = "lacks"
	for name, c := range map[string]struct {
		eth, btc, problem string
		rounds            int
	}{
		"all is well":       {"3000 3000 3000", "90000 90000 90000", "", 0},
		"one pair is far":   {"3100 3000 3000", "90000 90000 90000", "ETH-USD is 3.33% away from the other sources", 3},
		"it lacks one pair": {"3000 3000 3000", lacks, "", 0},
		"it lacks all":      {lacks, lacks, "no price: pair not listed", 6},
		"it is down":        {"- 3000 3000", "- 90000 90000", "no price: status 503", 7},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newNetwork(t, btc, eth).history()
			texts := map[price.Pair]string{eth: c.eth, btc: c.btc}
			for i, pair := range []price.Pair{eth, btc, eth, eth, btc, btc, btc} {
				q := answers(t, pair, strings.Replace(texts[pair], lacks, "- 5 5", 1))
				if texts[pair] == lacks {
					q.Sources[0].Err = price.ErrNoSuchPair
				}
				h.Fetched(consensus.Attempt{Round: first + 30*consensus.Round(i)}, []price.Quote{q})
			}
			if s := h.Sources()[0]; s.Problem != c.problem || s.Rounds != c.rounds || s.NotAsked != 0 {
				t.Errorf("%+v, want %q for %d rounds", s, c.problem, c.rounds)
			}
		})
	}
}

func TestFrozenSourceWithPairsInTurn(t *testing.T) {
	t.Parallel()
	h := newNetwork(t, btc, eth).history()
	for i := range 16 {
		q := answers(t, eth, "3000")
		if i%2 == 1 {
			q = answers(t, btc, "90000."+strings.Repeat("1", i))
		}
		h.Fetched(consensus.Attempt{Round: first + 600*consensus.Round(i)}, []price.Quote{q})
		if got := h.Sources()[0].Frozen; strings.HasPrefix(got, "ETH-USD has been stuck") != (i >= 12) {
			t.Errorf("round %d: %q", i, got)
		}
	}
}

func TestOwnPricesWithPairsInTurn(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, btc, eth)
	h := n.history()
	for i := range 9 {
		seen := slices.Repeat([]map[price.Pair]string{{btc: "90000"}}, 4)
		if i%3 == 2 {
			seen = n.all("3000")
			seen[0] = map[price.Pair]string{eth: "3100"}
		}
		n.add(t, h, first+30*consensus.Round(i), seen...)
		if own := h.Own(); slices.Contains(own.Far, eth) != (i == 8) {
			t.Errorf("round %d: %+v", i, own)
		}
	}
}
