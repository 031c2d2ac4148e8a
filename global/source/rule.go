package source

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// Rule determines how a node combines the prices of its sources into one.
type Rule string

// The values of GP_PRICERULE.
const (
	First  Rule = "first"  // the primary source's price, unless the other sources show that it is wrong
	Median Rule = "median" // the median, if more than half of the sources agree with it
)

// grossFactor times GP_MAXDEVIATION is the distance at which a single source can block an unconfirmed price.
// Such a gap suggests two different assets or a unit error, not a lagging market.
const grossFactor = 10

var (
	errSourceFailed = errors.New("a required source has no price") // that source's own error says why
	errDisagree     = errors.New("the sources disagree")
	errDisputed     = errors.New("the primary source was contradicted earlier, and no source has confirmed it since")
)

// tooFewError reports that fewer sources have a price than required.
type tooFewError struct{ priced, minimum int }

func (e tooFewError) Error() string {
	if e.priced == 1 {
		return fmt.Sprintf("only 1 source has a price, and %d are required", e.minimum)
	}
	return fmt.Sprintf("only %d sources have a price, and %d are required", e.priced, e.minimum)
}

// contradictionError reports that a source is far away from a primary source that nobody confirms.
type contradictionError struct{ primary, other string }

func (e contradictionError) Error() string {
	return fmt.Sprintf("%s contradicts %s, and no source confirms %s", e.other, e.primary, e.primary)
}

// combine applies the rule to the sources' results for a pair. Prices agree if they are within ppm. disputed
// says whether the primary source has been contradicted since the pair last had a price.
func (r Rule) combine(results []price.SourcePrice, minimum int, ppm uint64, disputed bool) (price.Price, error) {
	if r == Median && minimum == 0 {
		minimum = min(2, len(results)) // a median of one would let the last remaining source set the price
	}
	all := agreementOf(results, ppm)
	switch {
	case all.priced == 0 || (r != Median && results[0].Price.IsZero()):
		return price.Price{}, errSourceFailed
	case all.priced < minimum:
		return price.Price{}, tooFewError{all.priced, minimum}
	}
	p, err := r.vote(results, ppm, disputed)
	if !outvotesDirectSources(results, p, ppm) {
		return p, err
	}
	// Vote again with one vote per leg. Accept the result only if two direct sources support it, because
	// merging votes can also remove the sources that rejected an outlier.
	p, _ = r.vote(r.oneVotePerLeg(results), ppm, disputed)
	if countNear(directOnly(results), p, ppm) >= 2 && !outvotesDirectSources(results, p, ppm) {
		return p, nil
	}
	return price.Price{}, cmp.Or(err, errDisagree)
}

func (r Rule) vote(results []price.SourcePrice, ppm uint64, disputed bool) (price.Price, error) {
	if r == Median {
		return medianOf(results, ppm)
	}
	return primaryOf(results, ppm, disputed)
}

// outvotesDirectSources reports whether converted sources may have overruled the direct ones. That is the case
// if more direct sources agree on another price than on the outcome. It takes at least two of them, unless a
// leg has only one source (see hasWeakLeg). The outcome is zero if there is no price.
func outvotesDirectSources(results []price.SourcePrice, outcome price.Price, ppm uint64) bool {
	if !slices.ContainsFunc(results, isConverted) {
		return false
	}
	direct := directOnly(results)
	needed := countNear(direct, outcome, ppm) + 1
	if !hasWeakLeg(results, ppm) {
		needed = max(needed, 2)
	}
	opposed := slices.DeleteFunc(direct, func(r price.SourcePrice) bool { return r.Price.Within(outcome, ppm) })
	return slices.ContainsFunc(opposed, func(r price.SourcePrice) bool { return countNear(opposed, r.Price, ppm) >= needed })
}

func isConverted(r price.SourcePrice) bool { return r.Conversion != nil }

func directOnly(results []price.SourcePrice) []price.SourcePrice {
	return slices.DeleteFunc(slices.Clone(results), isConverted)
}

// hasWeakLeg reports whether a conversion uses a leg whose price rests on one source.
func hasWeakLeg(results []price.SourcePrice, ppm uint64) bool {
	return slices.ContainsFunc(results, func(r price.SourcePrice) bool {
		return isConverted(r) && countNear(r.Conversion.Leg.Sources, r.Conversion.Leg.Price, ppm) == 1
	})
}

// isConfirmed reports whether two independent sources agree with a quote's price.
func isConfirmed(q *price.Quote, ppm uint64) bool {
	votes := q.Sources
	if hasWeakLeg(votes, ppm) {
		votes = Median.oneVotePerLeg(votes)
	}
	return countNear(votes, q.Price, ppm) >= 2
}

// isGross reports whether two prices are more than grossFactor times ppm apart, or one of them is zero.
func isGross(a, b price.Price, ppm uint64) bool {
	return !price.Max(a, b).Within(price.Min(a, b), grossFactor*ppm)
}

// countNear returns the number of results that agree with p, which is 0 if p is zero.
func countNear(results []price.SourcePrice, p price.Price, ppm uint64) (count int) {
	for i := range results {
		if results[i].Price.Within(p, ppm) {
			count++
		}
	}
	return count
}

// oneVotePerLeg replaces the sources that share a leg with one of them, because a wrong leg makes them all
// wrong in the same way. It keeps the one with their median price, or the primary source.
func (r Rule) oneVotePerLeg(results []price.SourcePrice) (votes []price.SourcePrice) {
	for i, result := range results {
		sharesLeg := func(other price.SourcePrice) bool {
			return result.Conversion != nil && other.Conversion != nil && other.Conversion.Leg == result.Conversion.Leg
		}
		if slices.ContainsFunc(results[:i], sharesLeg) {
			continue
		}
		group := slices.DeleteFunc(slices.Clone(results[i:]), func(other price.SourcePrice) bool {
			return !sharesLeg(other) || errors.Is(other.Err, price.ErrNoSuchPair)
		})
		if len(group) > 0 && (i > 0 || r == Median) {
			median := agreementOf(group, 0).median
			result = group[slices.IndexFunc(group, func(other price.SourcePrice) bool { return other.Price == median })]
		}
		votes = append(votes, result)
	}
	return votes
}

// medianOf returns the median if a majority of the sources agree with it. Failed sources count as well.
// Otherwise, two bad sources out of four could set the price while a third is down.
func medianOf(results []price.SourcePrice, ppm uint64) (price.Price, error) {
	all := agreementOf(results, ppm)
	voters := 0
	for _, result := range results {
		// A source that was not queried matters only if the others disagree.
		isExcused := all.near == all.priced && errors.Is(result.Err, price.ErrNotAsked)
		// A leg is most likely to be lost in a depeg, when the direct sources' price matters most.
		hasNoLeg := result.Conversion != nil && result.Conversion.Leg.Price.IsZero()
		if !isExcused && !hasNoLeg && !errors.Is(result.Err, price.ErrNoSuchPair) {
			voters++
		}
	}
	switch {
	case 2*all.near > voters:
		return all.median, nil
	case all.near == all.priced:
		return price.Price{}, tooFewError{all.priced, voters/2 + 1}
	}
	return price.Price{}, errDisagree
}

// primaryOf returns the first source's price, unless the other sources show that it is wrong.
func primaryOf(results []price.SourcePrice, ppm uint64, disputed bool) (price.Price, error) {
	primary, others := results[0], results[1:]
	if rest := agreementOf(others, ppm); rest.near >= 2 && !primary.Price.Within(rest.median, ppm) {
		return price.Price{}, errDisagree
	}
	if countNear(others, primary.Price, ppm) > 0 {
		return primary.Price, nil
	}
	for _, other := range others {
		if !other.Price.IsZero() && isGross(primary.Price, other.Price, ppm) {
			return price.Price{}, contradictionError{primary.Source, other.Source}
		}
	}
	if disputed { // the source that objected may only be slow or down this time
		return price.Price{}, errDisputed
	}
	return primary.Price, nil
}

// isDispute reports whether an error from combine means that the primary source was contradicted.
func isDispute(err error) bool {
	_, contradicted := errors.AsType[contradictionError](err)
	return contradicted || errors.Is(err, errDisagree)
}

// agreement summarizes how well a set of sources agree.
type agreement struct {
	priced int         // number of sources with a price
	median price.Price // median of those prices
	near   int         // number of prices that agree with the median
}

func agreementOf(results []price.SourcePrice, ppm uint64) agreement {
	prices := make([]price.Price, 0, 16) // stays on the stack
	for i := range results {
		if p := results[i].Price; !p.IsZero() {
			prices = append(prices, p)
		}
	}
	median := price.LowerMedian(prices)
	return agreement{priced: len(prices), median: median, near: countNear(results, median, ppm)}
}

// explainNoPrice returns the main reason that a quote has no price.
func explainNoPrice(q *price.Quote) error {
	hasFailed := func(r price.SourcePrice) bool { return r.Err != nil && !errors.Is(r.Err, price.ErrNoSuchPair) }
	i := slices.IndexFunc(q.Sources, hasFailed)
	switch {
	case len(q.Sources) == 0:
		return errSourceFailed
	case q.Err != nil && i < 0:
		return q.Err
	case q.Err != nil:
		return fmt.Errorf("%w (%s: %w)", q.Err, q.Sources[i].Source, q.Sources[i].Err)
	case i < 0 || agreementOf(q.Sources, 0).priced > 0: // only the primary source matters
		i = 0
	}
	return fmt.Errorf("%s: %w", q.Sources[i].Source, q.Sources[i].Err)
}
