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

var errDisputed = errors.New("the primary source was contradicted earlier, and no source has confirmed it since")

// primaryOf returns the first source's price, unless the other sources show that it is wrong. They can only block
// that price, never replace it. If they are all down and none has objected earlier, it goes unchecked.
func primaryOf(results []Result, ppm uint64, objectors []string) (price.Price, error) {
	primary := results[0]
	p := primary.Price
	others := withObjectingBooks(results[1:], p, ppm)
	rest := agreementOf(others, ppm)
	isSurrounded := rest.lowest.Compare(p) < 0 && p.Compare(rest.highest) < 0
	hasSupport := countNear(others, p, ppm) > 0

	// 1. Two or more others block the price if all of them disagree with it in the same direction.
	isOutlier := rest.priced >= 2 && !isSurrounded && !hasSupport
	if isOutlier {
		return price.Price{}, errDisagree
	}

	// 2. So do others that agree on another price. Count without the wide books too, so that they can't break up
	// a majority.
	if isOutvoted(p, others, ppm) || isOutvoted(p, results[1:], ppm) {
		return price.Price{}, errDisagree
	}

	// A single source can block the price only if no independent source confirms it. A leg can't be the cause of a
	// disagreement between its own sources, so any support settles that, as it does between direct sources.
	isOverruled := func(other Result) bool {
		isSettledWithinLeg := legOf(other) == legOf(primary) && hasSupport
		return isSettledWithinLeg || isConfirmed(results, p, ppm)
	}

	// 3. A single source blocks the price if it is far off.
	for _, other := range others {
		isFarOff := hasPrice(other) && isGross(p, other.Price, ppm)
		if isFarOff && !isOverruled(other) {
			return price.Price{}, fmt.Errorf("%w: %s contradicts %s, and no independent source confirms %[3]s",
				errDisagree, other.Source, primary.Source)
		}
	}

	// 4. An earlier objection stands until it is answered. Otherwise a wrong price would pass as soon as the
	// objector is down.
	for _, other := range others {
		if !slices.Contains(objectors, other.Source) {
			continue
		}
		isMerelyScattered := isSurrounded && HasPriceOrBook(other)
		isAnswered := supports(other, p, ppm) || isMerelyScattered
		if !isAnswered && !isOverruled(other) {
			return price.Price{}, errDisputed
		}
	}
	return p, nil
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

// objectorsAfter returns the objectors for a feed's next fetch. A price ends the dispute. So does a restart, because
// objectors are kept only in memory.
func objectorsAfter(q *Quote, objectors []string, ppm uint64) []string {
	if !q.Price.IsZero() {
		return nil
	}
	if !errors.Is(q.Err, errDisagree) {
		return objectors
	}
	for _, s := range q.Results {
		objects := HasPriceOrBook(s) && !supports(s, q.Results[0].Price, ppm)
		if objects && !slices.Contains(objectors, s.Source) {
			objectors = append(objectors, s.Source)
		}
	}
	return objectors
}
