package source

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

// primaryOf returns the first source's price, unless the other sources show that it is wrong.
func primaryOf(results []sourceResult, ppm uint64, objectors []string) (price.Price, error) {
	primary, others := results[0], withObjectingBooks(results[1:], results[0].Price, ppm)
	isOutvoted := func(by []sourceResult) bool {
		rest := agreementOf(by, ppm)
		return rest.near >= 2 && !primary.Price.Within(rest.median, ppm)
	}
	rest := agreementOf(others, ppm)
	isSurrounded := rest.lowest.Compare(primary.Price) < 0 && primary.Price.Compare(rest.highest) < 0
	isOutlier := rest.priced >= 2 && !isSurrounded && countNear(others, primary.Price, ppm) == 0
	if isOutlier || isOutvoted(others) || isOutvoted(results[1:]) { // a wide book must not break up a majority
		return price.Price{}, errDisagree
	}
	var err error
	for _, other := range others {
		contradicts := !other.Price.IsZero() && isGross(primary.Price, other.Price, ppm)
		isAnswered := supports(other, primary.Price, ppm) || isSurrounded && hasBook(other)
		switch {
		case !contradicts && (isAnswered || !slices.Contains(objectors, other.Source)): // an objector may be down now
		case isConfirmed(results, primary.Price, ppm):
		case legOf(other) == legOf(primary) && countNear(others, primary.Price, ppm) > 0:
			// A leg can't be the cause of a disagreement between its own sources, so any of them can settle it.
		case contradicts:
			return price.Price{}, fmt.Errorf("%w: %s contradicts %s, and no independent source confirms %[3]s",
				errDisagree, other.Source, primary.Source)
		default:
			err = errDisputed
		}
	}
	if err != nil {
		return price.Price{}, err
	}
	return primary.Price, nil
}

// isGross reports whether two prices are more than grossFactor times ppm apart, or one of them is zero.
func isGross(a, b price.Price, ppm uint64) bool {
	return !price.Max(a, b).Within(price.Min(a, b), grossFactor*ppm)
}

// objectorsAfter returns the objectors for a feed's next fetch. A price ends the dispute.
func objectorsAfter(q *quote, objectors []string, ppm uint64) []string {
	if !q.Price.IsZero() {
		return nil
	}
	if errors.Is(q.Err, errDisagree) {
		for _, s := range q.results {
			if hasBook(s) && !supports(s, q.results[0].Price, ppm) && !slices.Contains(objectors, s.Source) {
				objectors = append(objectors, s.Source)
			}
		}
	}
	return objectors
}
