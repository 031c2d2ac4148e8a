package source

import (
	"errors"
	"slices"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// isTolerant reports whether a feed accepts sources that are more than ppm apart.
func (fd *feed) isTolerant(ppm uint64) bool { return Rule(fd.Rule) == Median && fd.Tolerance > ppm }

// tolerantMedian returns the median if most sources are within the feed's tolerance of it, and then stores the
// prices of the wide books that it accepted in results. Otherwise it returns zero, and the strict rule decides.
func (fd *feed) tolerantMedian(results []sourceResult, ppm uint64) price.Price {
	if !fd.isTolerant(ppm) {
		return price.Price{}
	}
	accepted := make([]sourceResult, len(results))
	for i, s := range results {
		accepted[i] = withSpreadUpTo(s, fd.Tolerance)
	}
	votes := filter(accepted, func(s sourceResult) bool { return !mayMislead(legOf(s), results, ppm) })
	all := agreementOf(votes, fd.Tolerance)
	p := all.median
	// A leg that lags in a depeg makes all of its sources wrong together, so they can't lead away from the direct ones.
	if direct := agreementOf(filter(votes, isDirect), 0); direct.priced >= 2 {
		p = price.Min(price.Max(p, direct.lowest), direct.highest)
	}
	if all.priced < max(feeds.MinTolerant, fd.Minimum) || 2*countNear(votes, p, fd.Tolerance) <= countVoters(votes, all) {
		return price.Price{}
	}
	copy(results, accepted)
	return p
}

// isThin reports whether a feed has lost so many sources that tolerantMedian couldn't do without another. A feed
// whose sources all work isn't thin, because the operator chose that few. Neither is one that has lost them all.
func (fd *feed) isThin(results []sourceResult, ppm uint64) bool {
	if !fd.isTolerant(ppm) || !slices.ContainsFunc(results, hasBook) {
		return false
	}
	working := 0
	for _, s := range results {
		isResting := errors.Is(s.Err, price.ErrNotAsked) || isHalted(s)
		if isResting || withSpreadUpTo(s, fd.Tolerance).Err == nil {
			working++
		}
	}
	if working == len(results) {
		return false
	}
	majority := countVoters(results, agreementOf(results, fd.Tolerance))/2 + 1
	return working <= max(feeds.MinTolerant, fd.Minimum, majority)
}

// mayMislead reports whether an untrusted leg would get several votes against results that don't use it.
func mayMislead(leg *price.Quote, results []sourceResult, ppm uint64) bool {
	isOutsider := func(s sourceResult) bool { return hasBook(s) && legOf(s) != leg }
	return leg != nil && !isTrusted(leg, ppm) && slices.ContainsFunc(results, isOutsider)
}

// isUnsettled reports whether further responses could move the tolerant median of a feed, or of one of its legs, by
// more than GP_MAXDEVIATION. They can until a majority, including a direct source, agrees closely.
func (f *fetch) isUnsettled(fd *feed) bool {
	if q := f.quote(fd); fd.isTolerant(f.MaxDeviation) {
		listed := filter(q.results, func(s sourceResult) bool { return !isUnlisted(s) })
		direct := filter(listed, isDirect)
		if 2*countNear(listed, q.Price, f.MaxDeviation) <= len(listed) ||
			len(direct) >= 2 && countNear(direct, q.Price, f.MaxDeviation) == 0 {
			return true
		}
	}
	return slices.ContainsFunc(fd.routes, func(r route) bool { return r.leg != nil && f.isUnsettled(r.leg) })
}
