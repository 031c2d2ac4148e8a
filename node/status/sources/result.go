package sources

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file follows one source's results for one pair. state.go sums them up for each source.

// persistentRounds is how many fetches in a row make a problem persistent, as in the sources check. That includes a
// pair that is thin, or whose other sources all fail.
const persistentRounds = 3

// pairResult is a source's most recent result for a pair, and how long its problems with that pair have lasted.
type pairResult struct {
	pair price.Pair // or a leg's name

	// The most recent fetch.
	round    consensus.Round
	missing  bool  // the source has no price
	err      error // why the price is missing
	skipped  bool  // the price is missing because the source wasn't queried, to stay within its rate limit
	halted   bool  // the price is missing during a halt, which any of the pair's sources may have reported
	alone    bool  // exactly one source had a price
	distance int64 // deviation from the other sources' median, in ppm

	// All fetches so far. A round that doesn't fetch the pair leaves the counts as they are.
	everPriced     bool // the source has returned a price for this pair at least once
	badRounds      int  // consecutive fetches with an outlier or no price
	unlistedRounds int  // fetches that found the pair unlisted, since its last price
	failedRounds   int  // consecutive fetches with any other error
	aloneRounds    int  // consecutive fetches in which only this one of several sources had a price
	last           lastPrice
}

// update records a fetch. It leaves badRounds to countBadRound, and last to recordPrice.
func (r *pairResult) update(round consensus.Round, q *price.Quote, source *price.SourcePrice, all *medians) {
	r.round = round
	r.err = source.Err
	r.missing = source.Price.IsZero()
	r.skipped = r.missing && errors.Is(source.Err, price.ErrNotAsked)
	r.halted = r.missing && isHalted(q, source)
	r.alone = all.prices == 1
	r.distance = all.distance(source.Price)
	r.everPriced = r.everPriced || !r.missing
	r.countAlone(q)
	r.countListing()
}

// countListing keeps the counts that distinguish a delisted pair from a failing request.
func (r *pairResult) countListing() {
	switch {
	case !r.missing:
		r.unlistedRounds, r.failedRounds = 0, 0
	case r.isUnlisted():
		r.unlistedRounds, r.failedRounds = r.unlistedRounds+1, 0
	case !r.skipped:
		r.failedRounds++
	}
}

func (r *pairResult) isUnlisted() bool { return errors.Is(r.err, price.ErrNoSuchPair) }

// isDelisted reports whether the source has priced the pair before, but has stopped listing it. One failed request
// doesn't change that, but a persistent failure is reported as such.
func (r *pairResult) isDelisted() bool {
	return r.everPriced && r.unlistedRounds >= persistentRounds && r.failedRounds < persistentRounds
}

// countAlone counts the fetches in which the pair's price rested on this source alone. If no other source lists
// the pair, waiting won't help, so that counts in full at once.
func (r *pairResult) countAlone(q *price.Quote) {
	mayRecover := func(s price.SourcePrice) bool { return s.Price.IsZero() && !errors.Is(s.Err, price.ErrNoSuchPair) }
	switch {
	case r.missing || !r.alone || len(q.Sources) == 1 || q.Price.IsZero():
		r.aloneRounds = 0
	case slices.ContainsFunc(q.Sources, mayRecover):
		r.aloneRounds++
	default:
		r.aloneRounds = persistentRounds
	}
}

// canBeFaulty reports whether the result can count against the source. A pair that has never had a price there can't,
// because the source may simply not list it.
func (r *pairResult) canBeFaulty() bool { return r.everPriced && !r.skipped }

// countBadRound counts the fetch if its price is an outlier, or is missing without a halt to excuse that.
func (r *pairResult) countBadRound(maxDeviation uint64) {
	hasFailed, isOutlier := r.missing && !r.halted, r.distance > int64(maxDeviation)
	if hasFailed || isOutlier {
		r.badRounds++
	} else {
		r.badRounds = 0
	}
}

func (r *pairResult) problem() string {
	if r.missing {
		return fmt.Sprintf("no price for %s: %v", r.pair, r.err)
	}
	return fmt.Sprintf("%s is %s away from the other sources", r.pair, global.Percent(r.distance, 2))
}

// isHalted reports whether a halt of a source or of its pair excuses a missing price.
func isHalted(q *price.Quote, source *price.SourcePrice) bool {
	return errors.Is(source.Err, price.ErrHalted) || errors.Is(q.Err, price.ErrHalted)
}
