package rules

import (
	"errors"

	"github.com/gossip-price/gossip-price/global/price"
)

// medianOf returns the median if a majority of the voters agree with it.
func medianOf(results []Result, ppm uint64) (price.Price, error) {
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
func countVoters(results []Result, all agreement) (voters int) {
	for _, result := range results {
		// A source that was not queried matters only if the others disagree.
		isExcused := all.isUnanimous() && errors.Is(result.Err, price.ErrNotAsked)
		// A leg is most likely to be lost in a depeg, when the direct sources' price matters most.
		hasNoLeg := result.Conversion != nil && result.Conversion.Leg.Price.IsZero()
		abstains := isExcused || hasNoLeg || isAbsent(result) || errors.Is(result.Err, errOutdated)
		if !abstains {
			voters++
		}
	}
	return voters
}
