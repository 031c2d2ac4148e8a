// Package agreement compares the prices that members observed in a round, for display. It singles out a member
// only if there is a price to compare with: one that was signed, or that most observations agree on.
package agreement

import (
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

// Pair holds the observations of one pair in one attempt.
type Pair struct {
	Attempt  consensus.Attempt
	Prices   map[signing.Address]price.Price
	Signed   price.Price // zero if the round has no price for the pair
	Median   price.Price // Signed, or else the result of Majority
	Agreeing int         // how many prices are within GP_MAXDEVIATION of the median
}

// InRound returns each observed pair in a round. It uses the attempt that produced the pair's price. Without a
// price, it prefers the latest attempt that had ended by now, because one in progress is incomplete.
func InRound(r *history.Round, policy *consensus.Policy, now time.Time) map[price.Pair]Pair {
	signed := map[price.Pair]price.Price{}
	for _, p := range r.Prices {
		if p.Price != nil {
			signed[p.Pair] = *p.Price
		}
	}
	pairs := map[price.Pair]Pair{}
	isFinal := map[price.Pair]bool{}
	for i := range r.Attempts {
		a := &r.Attempts[i]
		attempt := consensus.Attempt{Round: r.Round, Number: a.Number}
		_, end, _ := policy.Times(attempt)
		isCertified := slices.ContainsFunc(a.Proposals, func(p history.Proposal) bool { return p.Certified })
		for pair, prices := range pricesByPair(a) {
			p := Pair{Attempt: attempt, Prices: prices, Signed: signed[pair]}
			p.Median, p.Agreeing = Majority(prices, policy.MaxDeviation)
			if !p.Signed.IsZero() {
				p.Median, p.Agreeing = p.Signed, countWithin(prices, p.Signed, policy.MaxDeviation)
			}
			// The certificate may be for other pairs, so this pair needs a quorum of its own.
			producedPrice := isCertified && !p.Signed.IsZero() && p.Agreeing >= r.Quorum
			if _, known := pairs[pair]; !isFinal[pair] && (producedPrice || !known || !now.Before(end)) {
				pairs[pair], isFinal[pair] = p, producedPrice
			}
		}
	}
	return pairs
}

func pricesByPair(a *history.Attempt) map[price.Pair]map[signing.Address]price.Price {
	byPair := map[price.Pair]map[signing.Address]price.Price{}
	for _, o := range a.Observations {
		for _, p := range o.Prices {
			if byPair[p.Pair] == nil {
				byPair[p.Pair] = map[signing.Address]price.Price{}
			}
			byPair[p.Pair][o.Observer] = p.Price
		}
	}
	return byPair
}

// Majority returns the median of prices, and how many are within limit (in ppm) of it. The median is zero unless
// that is more than half of them, because in a tie nobody can tell which side is wrong.
func Majority[K comparable](prices map[K]price.Price, limit uint64) (median price.Price, agreeing int) {
	median = price.LowerMedian(slices.Collect(maps.Values(prices)))
	agreeing = countWithin(prices, median, limit)
	if 2*agreeing <= len(prices) {
		return price.Price{}, agreeing
	}
	return median, agreeing
}

func countWithin[K comparable](prices map[K]price.Price, median price.Price, limit uint64) (count int) {
	for _, p := range prices {
		if median.Within(p, limit) {
			count++
		}
	}
	return count
}

// OfSources returns the price that most of a node's sources agree on, or zero.
func OfSources(sources *history.PairSources, limit uint64) price.Price {
	prices := map[int]price.Price{}
	for i, a := range sources.Answers {
		if a.Price != nil {
			prices[i] = *a.Price
		}
	}
	median, _ := Majority(prices, limit)
	return median
}

// IsOutlier reports whether p is further than limit from median. It is false if either of them is missing.
func IsOutlier(p, median price.Price, limit uint64) bool {
	return !p.IsZero() && !median.IsZero() && !median.Within(p, limit)
}
