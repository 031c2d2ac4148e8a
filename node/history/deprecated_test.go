package history_test

import (
	"slices"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

// A program that was written for a release may use New and Own.Far. The node observes its pairs in turn, and is an
// outlier for ETH.
func TestNewNeedsNoClockAndOwnListsFarPairs(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, btc, eth)
	clockless := history.New(n.policy, n.nodes[0], first)
	for i := range 9 {
		round, pair := first+30*consensus.Round(i), btc
		seen := slices.Repeat([]map[price.Pair]string{{btc: "90000"}}, 4)
		if i%3 == 2 {
			pair, seen = eth, n.all("3000")
			seen[0] = map[price.Pair]string{eth: "3100"}
		}
		n.add(t, clockless, round, seen...)
		if own := clockless.Own(); slices.Contains(own.Far, eth) != (i == 8) || own.Rounds != i+1 {
			t.Errorf("round %d: Own = %+v, want every round counted, and ETH as an outlier only in round 8", i, own)
		}
		if got := clockless.LastRounds()[pair]; got != round {
			t.Errorf("round %d: the last round of %s is %d, want %d", i, pair, got, round)
		}
	}
	clockless.Fetched(consensus.Attempt{Round: ahead}, nil)
	clockless.Fetched(consensus.Attempt{Round: first + 300}, nil)
	if got := clockless.Rounds(nil, history.Query{}, at(first+300, 0))[0].Round; got != ahead {
		t.Errorf("the latest round is %d, want the highest, %d", got, ahead)
	}
}
