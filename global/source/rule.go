package source

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// Rule determines how a node combines the prices of its sources into one.
type Rule string

// The values of GP_PRICERULE.
const (
	First  Rule = "first"  // the primary source's price, unless the other sources show that it is wrong
	Median Rule = "median" // the median, if more than half of the sources agree with it
)

var (
	errSourceFailed = errors.New("a required source has no price") // that source's own error says why
	errNoSource     = errors.New("order books don't list this currency; add coinbase or a custom source to the leg")
	errDisagree     = errors.New("the sources disagree")
)

// tooFewError reports that fewer sources have a price than required.
type tooFewError struct{ priced, minimum int }

func (e tooFewError) Error() string {
	if e.priced == 1 {
		return fmt.Sprintf("only 1 source has a price, and %d are required", e.minimum)
	}
	return fmt.Sprintf("only %d sources have a price, and %d are required", e.priced, e.minimum)
}

// combine applies the strict rule to the sources' results for a pair. Prices agree if they are within ppm. objectors
// are the sources that have contradicted the primary source since the pair last had a price.
func (r Rule) combine(results []sourceResult, minimum int, ppm uint64, objectors []string) (price.Price, error) {
	// 1. Enough sources must have a price. Under the first rule, the primary source must be one of them.
	priced := agreementOf(results, ppm).priced
	if priced == 0 {
		return price.Price{}, errSourceFailed
	}
	if r != Median && !hasPrice(results[0]) {
		return price.Price{}, errSourceFailed
	}
	if r == Median && minimum == 0 {
		minimum = min(2, len(results)) // a median of one would let the last remaining source set the price
	}
	if priced < minimum {
		return price.Price{}, tooFewError{priced, minimum}
	}

	// 2. The sources vote. The outcome stands, unless a wrong leg may have decided it.
	p, err := r.vote(results, ppm, objectors)
	legMayHaveDecided := len(doubtfulLegs(results, ppm)) > 0 && isOpposedByDirect(results, p, ppm)
	if !legMayHaveDecided {
		return p, err
	}

	// 3. Repeat the vote among independent sources, so that those that share a leg can't outvote two direct sources
	// that agree. Accept the result only if two direct sources support it, because merging votes can also remove
	// the sources that rejected an outlier.
	p, _ = r.vote(r.independent(results, ppm), ppm, objectors)
	hasDirectSupport := countNear(filter(results, isDirect), p, ppm) >= 2
	if hasDirectSupport && !isOpposedByDirect(results, p, ppm) {
		return p, nil
	}
	return price.Price{}, cmp.Or(err, errDisagree)
}

// vote gives each result one vote. It rejects a price that rests only on one doubtful leg, if a source outside that
// leg has a price too.
func (r Rule) vote(results []sourceResult, ppm uint64, objectors []string) (p price.Price, err error) {
	if r == Median {
		p, err = medianOf(results, ppm)
	} else {
		p, err = primaryOf(results, ppm, objectors)
	}
	if err != nil {
		return p, err
	}
	leg := legOf(firstWithPrice(results, p))
	restsOnDoubtfulLeg := slices.Contains(doubtfulLegs(results, ppm), leg) && !isConfirmed(results, p, ppm)
	isOutsider := func(s sourceResult) bool { return hasPrice(s) && legOf(s) != leg }
	if restsOnDoubtfulLeg && slices.ContainsFunc(withObjectingBooks(results, p, ppm), isOutsider) {
		return price.Price{}, errDisagree
	}
	return p, nil
}

// independent returns one result per independent source. A wrong leg makes all of its sources wrong in the same
// way, so those that share a doubtful leg count as one: the one with their median price, or the primary source.
func (r Rule) independent(results []sourceResult, ppm uint64) []sourceResult {
	for _, leg := range doubtfulLegs(results, ppm) {
		usesLeg := func(s sourceResult) bool { return legOf(s) == leg }
		group := filter(results, func(s sourceResult) bool { return usesLeg(s) && !isUnlisted(s) })
		median := agreementOf(group, 0).median
		kept := slices.IndexFunc(group, func(s sourceResult) bool { return s.Price == median })
		if r != Median && usesLeg(results[0]) {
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
func doubtfulLegs(results []sourceResult, ppm uint64) (legs []*price.Quote) {
	for _, result := range results {
		leg := legOf(result)
		isInUse := leg != nil && !leg.Price.IsZero() && !isUnlisted(result)
		if !isInUse || slices.Contains(legs, leg) {
			continue
		}
		if !isTrusted(leg, ppm) || twoDirectAgree(results, ppm) {
			legs = append(legs, leg)
		}
	}
	return legs
}

func twoDirectAgree(results []sourceResult, ppm uint64) bool {
	return mostAgreeing(filter(results, isDirect), ppm) >= 2
}

// isTrusted reports whether neither one wrong source nor reused responses alone can have set a leg's price.
func isTrusted(leg *price.Quote, ppm uint64) bool {
	sources := fromSourcePrices(leg.Sources)
	hasLivePrice := func(s sourceResult) bool { return !s.Reused && hasPrice(s) }
	if !slices.ContainsFunc(sources, hasLivePrice) {
		return false
	}
	all := agreementOf(sources, 0)
	isMedianOfEnough := all.priced >= feeds.MinTolerant && all.median == leg.Price
	return isMedianOfEnough || isConfirmed(sources, leg.Price, ppm)
}

// isConfirmed reports whether two independent sources agree with p. It recurses through isTrusted only once,
// because a leg's own sources are all direct.
func isConfirmed(results []sourceResult, p price.Price, ppm uint64) bool {
	agreeing := filter(results, func(s sourceResult) bool { return s.Price.Within(p, ppm) })
	return len(Median.independent(agreeing, ppm)) >= 2
}

// isOpposedByDirect reports whether more direct sources agree on another price than on p, which may be zero.
func isOpposedByDirect(results []sourceResult, p price.Price, ppm uint64) bool {
	direct := filter(results, isDirect)
	opposed := filter(direct, func(s sourceResult) bool { return !s.Price.Within(p, ppm) })
	return mostAgreeing(opposed, ppm) > countNear(direct, p, ppm)
}

// mostAgreeing returns the largest number of results that agree with one of them.
func mostAgreeing(results []sourceResult, ppm uint64) (most int) {
	for i := range results {
		most = max(most, countNear(results, results[i].Price, ppm))
	}
	return most
}

// countNear returns the number of results that agree with p, which is 0 if p is zero.
func countNear(results []sourceResult, p price.Price, ppm uint64) (count int) {
	for i := range results {
		if results[i].Price.Within(p, ppm) {
			count++
		}
	}
	return count
}

// medianOf returns the median if a majority of the voters agree with it.
func medianOf(results []sourceResult, ppm uint64) (price.Price, error) {
	all := agreementOf(results, ppm)
	voters := countVoters(results, all)
	switch {
	case isMajority(all.near, voters):
		return all.median, nil
	case all.isUnanimous():
		return price.Price{}, tooFewError{all.priced, voters/2 + 1}
	}
	return price.Price{}, errDisagree
}

// isMajority reports whether count is more than half of total. An even split has no majority.
func isMajority(count, total int) bool { return 2*count > total }

// countVoters returns the number of sources of which a median needs a majority. Failed sources count as well.
// Otherwise, two bad sources out of four could set the price while a third is down.
func countVoters(results []sourceResult, all agreement) (voters int) {
	for _, result := range results {
		// A source that was not queried matters only if the others disagree.
		isExcused := all.isUnanimous() && errors.Is(result.Err, price.ErrNotAsked)
		// A leg is most likely to be lost in a depeg, when the direct sources' price matters most.
		hasNoLeg := result.Conversion != nil && result.Conversion.Leg.Price.IsZero()
		abstains := isExcused || hasNoLeg || isUnlisted(result) || errors.Is(result.Err, errOutdated)
		if !abstains {
			voters++
		}
	}
	return voters
}

// agreement summarizes how well a set of sources agree.
type agreement struct {
	priced int         // number of sources with a price
	median price.Price // median of those prices; the lower one if their number is even
	near   int         // number of prices that agree with the median

	lowest, highest price.Price
}

func (a agreement) isUnanimous() bool { return a.near == a.priced }

func agreementOf(results []sourceResult, ppm uint64) agreement {
	prices := make([]price.Price, 0, 16) // stays on the stack
	for i := range results {
		if p := results[i].Price; !p.IsZero() {
			prices = append(prices, p)
		}
	}
	if len(prices) == 0 {
		return agreement{}
	}
	median := price.LowerMedian(prices) // sorts them
	return agreement{
		priced: len(prices), median: median, near: countNear(results, median, ppm),
		lowest: prices[0], highest: prices[len(prices)-1],
	}
}

// explainNoPrice returns the main reason that a quote has no price.
func explainNoPrice(q *quote) error {
	hasFailed := func(r sourceResult) bool { return r.Err != nil && !isUnlisted(r) }
	i := slices.IndexFunc(q.results, hasFailed)
	switch {
	case len(q.results) == 0:
		return errNoSource
	case errors.Is(q.Err, price.ErrHalted):
		i = slices.IndexFunc(q.results, isHalted)
	case q.Err != nil && i < 0:
		return q.Err
	case q.Err != nil:
		return fmt.Errorf("%w (%s: %w)", q.Err, q.results[i].Source, q.results[i].Err)
	case i < 0 || agreementOf(q.results, 0).priced > 0: // only the primary source matters
		i = 0
	}
	return fmt.Errorf("%s: %w", q.results[i].Source, q.results[i].Err)
}
