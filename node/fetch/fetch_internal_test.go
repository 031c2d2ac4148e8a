package fetch

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/average"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// scriptedSource returns quotes for the pairs that the function derives from the requested ones.
type scriptedSource func(requested []price.Pair) []price.Pair

func (s scriptedSource) Fetch(_ context.Context, pairs []price.Pair, found func(price.Quote)) error {
	for _, pair := range s(pairs) {
		found(price.Quote{Pair: pair})
	}
	return nil
}

// Pairs are requested in the attempt's order. No quote is lost, whichever pairs the source returns.
func TestFetchUsesAttemptOrderAndKeepsEveryQuote(t *testing.T) {
	t.Parallel()
	attempt := consensus.Attempt{Round: 600, Number: 1}
	pairs := storetest.Pairs(50)
	inOrder := inFetchOrder(attempt, pairs)
	for name, returned := range map[string][]price.Pair{
		"as requested": inOrder,
		"sorted":       pairs,
		"fewer":        inOrder[1:],
		"more":         append(slices.Clone(inOrder), "ZZZ-USD"),
		"none":         nil,
	} {
		source := scriptedSource(func(requested []price.Pair) []price.Pair {
			if !slices.Equal(requested, inOrder) {
				t.Errorf("%s: requested %v, want %v", name, requested, inOrder)
			}
			return returned
		})
		var got []price.Pair
		fetch := Prices(t.Context(), source, average.New(environment.Env{}, nil), NewOrder(attempt, pairs, nil), time.Now().Add(time.Hour))
		for _, response := range fetch.Responses {
			got = append(got, response.Pair)
		}
		if name != "as requested" {
			slices.Sort(got)
		}
		if !slices.Equal(got, slices.Sorted(slices.Values(returned))) {
			t.Errorf("%s: got quotes for %v, want %v", name, got, returned)
		}
	}
}

func inFetchOrder(a consensus.Attempt, pairs []price.Pair) (ordered []price.Pair) {
	for _, i := range a.FetchOrder(pairs) {
		ordered = append(ordered, pairs[i])
	}
	return ordered
}
