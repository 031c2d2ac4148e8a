// Package fetch gets the prices for one attempt from a node's source. It may use global/source, the settings and
// package average, and knows nothing of signing or of other nodes.
package fetch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/internal/average"
)

// Source provides prices. The comment on node.Source says what Fetch must do.
type Source interface {
	Fetch(ctx context.Context, pairs []price.Pair, found func(price.Quote)) error
}

// Market returns a Source that queries the configured sources. asked is passed on as source.Config.Asked.
func Market(
	cfg config.Config, now func() time.Time, asked func(source string, answers int, err error),
) *source.Market {
	return source.New(source.Config{
		Pairs:           cfg.Pairs,
		Sources:         cfg.Sources,
		Rule:            cfg.PriceRule,
		Minimum:         cfg.MinimumSources,
		MaxDeviation:    cfg.MaxDeviation,
		MedianTolerance: cfg.MedianTolerance,
		URL:             cfg.PriceURL,
		Now:             now,
		Asked:           asked,
		ClockSkew:       cfg.ClockSkew,
		Interval:        cfg.FetchPriceInterval,
		Feeds:           cfg.Feeds,
	})
}

// Result is the result of one call to Source.Fetch.
type Result struct {
	Attempt   consensus.Attempt
	Pairs     []price.Pair  // the requested pairs, ascending
	Tested    []price.Pair  // those that were only tested, ascending
	Old       []price.Pair  // the tested pairs that pass although their response is older than max_age, ascending
	Responses []price.Quote // with or without a price; usually ascending
	Quotes    []price.Quote // the responses that have a price
	Took      time.Duration
	Err       error
}

// ToPublish returns the prices that belong in the observation.
func (f Result) ToPublish() []price.Quote {
	if len(f.Tested) == 0 {
		return f.Quotes
	}
	return slices.DeleteFunc(slices.Clone(f.Quotes), func(q price.Quote) bool { return hasPair(f.Tested, q.Pair) })
}

// Missing returns the sorted pairs that got no usable response.
func (f Result) Missing() []price.Pair { return Missing(Without(f.Pairs, f.Old), f.Responses) }

// Missing returns the pairs for which no quote has a price or reports a halt.
func Missing(pairs []price.Pair, quotes []price.Quote) []price.Pair {
	// Fast path: quotes usually arrive in the order of the pairs, which avoids building a map.
	for len(pairs) > 0 && len(quotes) > 0 && quotes[0].Pair == pairs[0] && !quotes[0].Price.IsZero() {
		pairs, quotes = pairs[1:], quotes[1:]
	}
	isUsable := make(map[price.Pair]bool, len(quotes))
	for i := range quotes {
		isUsable[quotes[i].Pair] = !quotes[i].Price.IsZero() || errors.Is(quotes[i].Err, price.ErrHalted)
	}
	return slices.DeleteFunc(slices.Clone(pairs), func(pair price.Pair) bool { return isUsable[pair] })
}

// Prices collects the source's responses until the deadline. For an average, it queries the source for the base.
func Prices(ctx context.Context, from Source, averages *average.Averages, order Order, deadline time.Time) Result {
	fetching, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	requested := order.requested()
	responses := make([]price.Quote, 0, len(requested))
	began := time.Now()
	found := func(q price.Quote) { responses = append(responses, q) }
	var old []price.Pair
	var err error
	if market, isMarket := from.(*source.Market); isMarket && (order.IsFirstRound || len(order.tested) > 0) {
		old, err = market.FetchAtStartup(fetching, averages.Inputs(requested), averages.Inputs(order.tested), found)
		isFresh := func(pair price.Pair) bool { return !slices.Contains(old, averages.Input(pair)) }
		old = slices.DeleteFunc(slices.Clone(order.tested), isFresh)
	} else {
		err = from.Fetch(fetching, averages.Inputs(requested), found)
	}
	took := time.Since(began)
	responses = averages.Quotes(order.attempt.Round, requested, responses)
	order.restoreAscending(responses)
	return Result{
		Attempt:   order.attempt,
		Pairs:     order.pairs,
		Tested:    order.tested,
		Old:       old,
		Responses: responses,
		Quotes:    withPrices(responses),
		Took:      took,
		Err:       err,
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

// Order is the order in which an attempt requests its pairs. It varies, so that no pair is always last
// (rule 4.1).
type Order struct {
	attempt consensus.Attempt
	pairs   []price.Pair // ascending
	tested  []price.Pair // those that are only tested, ascending
	indexes []int        // indexes into pairs, in request order

	IsFirstRound bool // the node started in this round
}

// NewOrder returns the order for the pairs that need a price, and those that are only tested.
func NewOrder(attempt consensus.Attempt, needed, tested []price.Pair) Order {
	pairs := slices.Concat(needed, tested)
	slices.Sort(pairs)
	return Order{attempt: attempt, pairs: pairs, tested: tested, indexes: attempt.FetchOrder(pairs)}
}

func (o Order) requested() []price.Pair {
	requested := make([]price.Pair, len(o.pairs))
	for place, i := range o.indexes {
		requested[place] = o.pairs[i]
	}
	return requested
}

// restoreAscending undoes the request order, if every pair has a response. Responses that arrived out of
// request order stay unsorted. That is harmless, because later steps accept any order: sorted input only
// saves 5% of a round's CPU time with 1,000 pairs.
func (o Order) restoreAscending(responses []price.Quote) {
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

// Without returns the pairs that aren't in an ascending list.
func Without(pairs, ascending []price.Pair) []price.Pair {
	return slices.DeleteFunc(slices.Clone(pairs), func(pair price.Pair) bool { return hasPair(ascending, pair) })
}
