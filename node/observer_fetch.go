package node

import (
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// fetchResult is what one call of Source.Fetch brought.
type fetchResult struct {
	attempt consensus.Attempt
	pairs   []price.Pair  // that were asked for, ascending
	answers []price.Quote // with or without a price; usually ascending
	quotes  []price.Quote // the answers with a price
	took    time.Duration
	err     error
}

// fetchPrices returns what the source gives until the deadline.
func fetchPrices(ctx context.Context, source Source, order fetchOrder, deadline time.Time) fetchResult {
	fetching, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	asked := order.asked()
	answers := make([]price.Quote, 0, len(asked))
	began := time.Now()
	err := source.Fetch(fetching, asked, func(answer price.Quote) { answers = append(answers, answer) })
	took := time.Since(began)
	order.restoreAscending(answers)
	return fetchResult{
		attempt: order.attempt,
		pairs:   order.pairs,
		answers: answers,
		quotes:  withPrices(answers),
		took:    took,
		err:     err,
	}
}

// withPrices returns the answers that have a price.
func withPrices(answers []price.Quote) []price.Quote {
	noPrice := func(answer price.Quote) bool { return answer.Price.IsZero() }
	if !slices.ContainsFunc(answers, noPrice) {
		return answers
	}
	return slices.DeleteFunc(slices.Clone(answers), noPrice)
}

// fetchOrder is the order in which an attempt asks for its pairs, "so that no pair is always the last".
type fetchOrder struct {
	attempt consensus.Attempt
	pairs   []price.Pair // ascending
	indexes []int        // into pairs, in the order of asking
}

func newFetchOrder(attempt consensus.Attempt, pairs []price.Pair) fetchOrder {
	return fetchOrder{attempt: attempt, pairs: pairs, indexes: attempt.FetchOrder(pairs)}
}

func (o fetchOrder) asked() []price.Pair {
	asked := make([]price.Pair, len(o.pairs))
	for place, i := range o.indexes {
		asked[place] = o.pairs[i]
	}
	return asked
}

// restoreAscending moves answer k to the index of the pair that was asked k-th, if each pair has an answer.
// Answers that came in another order stay unsorted. That is harmless, because later steps take any order:
// ascending answers only save 5 % of the CPU time of a round with 1,000 pairs.
func (o fetchOrder) restoreAscending(answers []price.Quote) {
	if len(answers) != len(o.indexes) {
		return
	}
	goal := slices.Clone(o.indexes)
	for i := range answers {
		for goal[i] != i { // each swap puts an answer at its goal
			k := goal[i]
			answers[i], answers[k] = answers[k], answers[i]
			goal[i], goal[k] = goal[k], goal[i]
		}
	}
}
