package node

import (
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// fetchResult is the result of one call to Source.Fetch.
type fetchResult struct {
	attempt   consensus.Attempt
	pairs     []price.Pair  // the requested pairs, ascending
	tested    []price.Pair  // those that were only tested, ascending
	old       []price.Pair  // the tested pairs that pass although their response is older than max_age, ascending
	responses []price.Quote // with or without a price; usually ascending
	quotes    []price.Quote // the responses that have a price
	took      time.Duration
	err       error
}

// requested reports whether the fetch included a pair.
func (f fetchResult) requested(pair price.Pair) bool { return hasPair(f.pairs, pair) }

// toPublish returns the prices that belong in the observation.
func (f fetchResult) toPublish() []price.Quote {
	if len(f.tested) == 0 {
		return f.quotes
	}
	return slices.DeleteFunc(slices.Clone(f.quotes), func(q price.Quote) bool { return hasPair(f.tested, q.Pair) })
}

// fetchPrices collects the source's responses until the deadline.
func fetchPrices(ctx context.Context, from Source, order fetchOrder, deadline time.Time) fetchResult {
	fetching, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	requested := order.requested()
	responses := make([]price.Quote, 0, len(requested))
	began := time.Now()
	found := func(q price.Quote) { responses = append(responses, q) }
	var old []price.Pair
	var err error
	if market, isMarket := from.(*source.Market); isMarket && (order.isFirstRound || len(order.tested) > 0) {
		old, err = market.FetchAtStartup(fetching, requested, order.tested, found)
		slices.Sort(old)
	} else {
		err = from.Fetch(fetching, requested, found)
	}
	took := time.Since(began)
	order.restoreAscending(responses)
	return fetchResult{
		attempt:   order.attempt,
		pairs:     order.pairs,
		tested:    order.tested,
		old:       old,
		responses: responses,
		quotes:    withPrices(responses),
		took:      took,
		err:       err,
	}
}

// withPrices returns the responses that have a price.
func withPrices(responses []price.Quote) []price.Quote {
	noPrice := func(q price.Quote) bool { return q.Price.IsZero() }
	if !slices.ContainsFunc(responses, noPrice) {
		return responses
	}
	return slices.DeleteFunc(slices.Clone(responses), noPrice)
}

// fetchOrder is the order in which an attempt requests its pairs. It varies, so that no pair is always last
// (rule 4.1).
type fetchOrder struct {
	attempt consensus.Attempt
	pairs   []price.Pair // ascending
	tested  []price.Pair // those that are only tested, ascending
	indexes []int        // indexes into pairs, in request order

	isFirstRound bool // the node started in this round
}

func newFetchOrder(attempt consensus.Attempt, needed, tested []price.Pair) fetchOrder {
	pairs := slices.Concat(needed, tested)
	slices.Sort(pairs)
	return fetchOrder{attempt: attempt, pairs: pairs, tested: tested, indexes: attempt.FetchOrder(pairs)}
}

func (o fetchOrder) requested() []price.Pair {
	requested := make([]price.Pair, len(o.pairs))
	for place, i := range o.indexes {
		requested[place] = o.pairs[i]
	}
	return requested
}

// restoreAscending undoes the request order, if every pair has a response. Responses that arrived out of
// request order stay unsorted. That is harmless, because later steps accept any order: sorted input only
// saves 5% of a round's CPU time with 1,000 pairs.
func (o fetchOrder) restoreAscending(responses []price.Quote) {
	if len(responses) != len(o.indexes) {
		return
	}
	goal := slices.Clone(o.indexes)
	for i := range responses {
		for goal[i] != i { // each swap moves one response to its final position
			k := goal[i]
			responses[i], responses[k] = responses[k], responses[i]
			goal[i], goal[k] = goal[k], goal[i]
		}
	}
}

func hasPair(ascending []price.Pair, pair price.Pair) bool {
	_, found := slices.BinarySearch(ascending, pair)
	return found
}

// without returns the pairs that aren't in an ascending list.
func without(pairs, ascending []price.Pair) []price.Pair {
	return slices.DeleteFunc(slices.Clone(pairs), func(pair price.Pair) bool { return hasPair(ascending, pair) })
}
