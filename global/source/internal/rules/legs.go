package rules

import (
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

var errDirectDisagree = fmt.Errorf("%w: no direct source confirms the converted price; "+
	"check the leg, and fix or remove a direct source that is wrong", errDisagree)

// leadsAwayFromDirect reports whether a direct source contradicts p, and the direct sources don't back it. A leg that
// lags in a depeg makes all of its sources wrong together, and looks the same as a lone direct source that is wrong.
func leadsAwayFromDirect(results []Result, p price.Price, ppm uint64) bool {
	if isDirect(firstWithPrice(results, p)) {
		return false
	}
	direct := filter(results, isDirect)
	return slices.ContainsFunc(withObjectingBooks(direct, p, ppm), hasPrice) && !isBackedBy(direct, p, ppm)
}

// independent returns one result per independent source. A wrong leg makes all of its sources wrong in the same
// way, so those that share a doubtful leg count as one: the one with their median price, or the primary source.
func independent(rule feeds.Rule, results []Result, ppm uint64) []Result {
	for _, leg := range doubtfulLegs(results, ppm) {
		usesLeg := func(s Result) bool { return legOf(s) == leg }
		group := filter(results, func(s Result) bool { return usesLeg(s) && !isAbsent(s) })
		median := agreementOf(group, 0).median
		kept := slices.IndexFunc(group, func(s Result) bool { return s.Price == median })
		if rule == feeds.First && usesLeg(results[0]) {
			kept = 0
		}
		first := slices.IndexFunc(results, usesLeg)
		outsiders := slices.DeleteFunc(slices.Clone(results), usesLeg)
		results = slices.Insert(outsiders, first, group[kept])
	}
	return results
}

// doubtfulLegs returns the legs whose price may be wrong. Even a trusted leg is doubtful
// against two direct sources that agree, because a leg can lag behind them in a depeg.
//
// That holds at any distance, even beyond a tolerance. The cost is that if a pair's only two direct sources freeze at
// the same price, they overrule the converted ones, and that price is still signed.
func doubtfulLegs(results []Result, ppm uint64) (legs []*price.Quote) {
	for _, result := range results {
		leg := legOf(result)
		isInUse := leg != nil && !leg.Price.IsZero() && !isAbsent(result)
		if !isInUse || slices.Contains(legs, leg) {
			continue
		}
		if !isTrusted(leg, ppm) || twoDirectAgree(results, ppm) {
			legs = append(legs, leg)
		}
	}
	return legs
}

func twoDirectAgree(results []Result, ppm uint64) bool {
	return mostAgreeing(filter(results, isDirect), ppm) >= 2
}

// isTrusted reports whether neither one wrong source nor reused responses alone can have set a leg's price.
func isTrusted(leg *price.Quote, ppm uint64) bool {
	sources := fromSourcePrices(leg.Sources)
	hasLivePrice := func(s Result) bool { return !s.Reused && hasPrice(s) }
	if !slices.ContainsFunc(sources, hasLivePrice) {
		return false
	}
	isMedianOfEnough := countOrigins(filter(sources, hasPrice)) >= feeds.MinTolerant && agreementOf(sources, 0).median == leg.Price
	return isMedianOfEnough || countOrigins(agreeingWith(sources, leg.Price, ppm)) >= 2
}

// countOrigins counts the direct results, and the distinct legs of the others.
func countOrigins(results []Result) (count int) {
	for i, s := range results {
		sharesLeg := func(other Result) bool { return legOf(other) == legOf(s) }
		if isDirect(s) || !slices.ContainsFunc(results[:i], sharesLeg) {
			count++
		}
	}
	return count
}

// isConfirmed reports whether two independent sources agree with p.
func isConfirmed(results []Result, p price.Price, ppm uint64) bool {
	return len(independent(feeds.Median, agreeingWith(results, p, ppm), ppm)) >= 2
}

func agreeingWith(results []Result, p price.Price, ppm uint64) []Result {
	return filter(results, func(s Result) bool { return s.Price.Within(p, ppm) })
}

// isOpposedByDirect reports whether more direct sources agree on another price than on p, which may be zero.
func isOpposedByDirect(results []Result, p price.Price, ppm uint64) bool {
	direct := filter(results, isDirect)
	opposed := filter(direct, func(s Result) bool { return !s.Price.Within(p, ppm) })
	return mostAgreeing(opposed, ppm) > countNear(direct, p, ppm)
}
