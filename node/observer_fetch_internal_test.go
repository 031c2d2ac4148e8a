package node

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// pickySource answers for the pairs that it makes of those that it is asked for.
type pickySource func(asked []price.Pair) []price.Pair

func (s pickySource) Fetch(_ context.Context, pairs []price.Pair, found func(price.Quote)) error {
	for _, pair := range s(pairs) {
		found(price.Quote{Pair: pair})
	}
	return nil
}

// A source is asked in the order of the attempt. However it answers, no answer is lost.
func TestFetchOrder(t *testing.T) {
	t.Parallel()
	attempt := consensus.Attempt{Round: 600, Number: 1}
	pairs := storetest.Pairs(50)
	inOrder := slices.Clone(pairs)
	attempt.SortPairs(inOrder) //nolint:staticcheck // the deprecated form is shorter
	for name, answered := range map[string][]price.Pair{
		"as asked": inOrder,
		"sorted":   pairs,
		"fewer":    inOrder[1:],
		"more":     append(slices.Clone(inOrder), "ZZZ-USD"),
		"none":     nil,
	} {
		source := pickySource(func(asked []price.Pair) []price.Pair {
			if !slices.Equal(asked, inOrder) {
				t.Errorf("%s: asked for %v", name, asked)
			}
			return answered
		})
		var got []price.Pair
		fetch := fetchPrices(t.Context(), source, newFetchOrder(attempt, pairs), time.Now().Add(time.Hour))
		for _, answer := range fetch.responses {
			got = append(got, answer.Pair)
		}
		if name != "as asked" {
			slices.Sort(got)
		}
		if !slices.Equal(got, slices.Sorted(slices.Values(answered))) {
			t.Errorf("%s: answers for %v", name, got)
		}
	}
}
