package rules

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// grossFactor times GP_MAXDEVIATION is the distance at which a single source can block an unconfirmed price.
// Such a gap suggests two different assets or a unit error, not a lagging market.
const grossFactor = 10

// primaryOf returns the first source's price, if the other sources confirm it. They can only block that price, never
// replace it. It goes unchecked only if none of them lists the pair.
func primaryOf(results []Result, ppm uint64) (price.Price, error) {
	primary := results[0]
	p := primary.Price
	others := withObjectingBooks(results[1:], p, ppm)
	hasSupport := countNear(others, p, ppm) > 0

	// 1. Others that agree on another price block it. Count without the wide books too, so that they can't break up
	// a majority.
	if isOutvoted(p, others, ppm) || isOutvoted(p, results[1:], ppm) {
		return price.Price{}, errDisagree
	}

	// 2. So does a single source that is far off, unless an independent source confirms the price. A leg can't be the
	// cause of a disagreement between its own sources, so any support settles that, as it does between direct sources.
	for _, other := range others {
		isFarOff := hasPrice(other) && isGross(p, other.Price, ppm)
		isSettledWithinLeg := legOf(other) == legOf(primary) && hasSupport
		if isFarOff && !isSettledWithinLeg && !isConfirmed(results, p, ppm) {
			return price.Price{}, fmt.Errorf("%w: %s contradicts %s, and no independent source confirms %[3]s",
				errDisagree, other.Source, primary.Source)
		}
	}

	// 3. The others must confirm it.
	isListed := func(s Result) bool { return !isAbsent(s) }
	switch {
	case isBackedBy(results[1:], p, ppm), !slices.ContainsFunc(others, isListed):
		return p, nil
	case slices.ContainsFunc(others, hasPrice):
		return price.Price{}, errDisagree
	case slices.ContainsFunc(others, func(s Result) bool { return errors.Is(s.Err, price.ErrNotAsked) }):
		return price.Price{}, fmt.Errorf("no other source confirms %s; give the pair a second source with a batch request",
			primary.Source)
	}
	return price.Price{}, fmt.Errorf("no other source confirms %s; give the pair a second source that works", primary.Source)
}

// isOutvoted reports whether at least two of the others agree with their median, and p doesn't.
func isOutvoted(p price.Price, others []Result, ppm uint64) bool {
	rest := agreementOf(others, ppm)
	return rest.near >= 2 && !p.Within(rest.median, ppm)
}

// isGross reports whether two prices are more than grossFactor times ppm apart, or one of them is zero.
func isGross(a, b price.Price, ppm uint64) bool {
	return !price.Max(a, b).Within(price.Min(a, b), grossFactor*ppm)
}
