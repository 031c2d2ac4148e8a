package rules

import (
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// agreement summarizes how well a set of sources agree.
type agreement struct {
	priced int         // number of sources with a price
	median price.Price // median of those prices; the lower one if their number is even
	near   int         // number of prices that agree with the median

	lowest, highest price.Price
}

func (a agreement) isUnanimous() bool { return a.near == a.priced }

func agreementOf(results []Result, ppm uint64) agreement {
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

// mostAgreeing returns the largest number of results that agree with one of them.
func mostAgreeing(results []Result, ppm uint64) (most int) {
	for i := range results {
		most = max(most, countNear(results, results[i].Price, ppm))
	}
	return most
}

// countNear returns the number of results that agree with p, which is 0 if p is zero.
func countNear(results []Result, p price.Price, ppm uint64) (count int) {
	for i := range results {
		if results[i].Price.Within(p, ppm) {
			count++
		}
	}
	return count
}

// isBackedBy reports whether one of the results agrees with p, or two lie on either side of it. A wide book that
// supports p agrees with it, unless it is wide enough to support a gross error too.
func isBackedBy(results []Result, p price.Price, ppm uint64) bool {
	agrees := func(s Result) bool {
		bid, ask := bidAndAsk(s)
		return supports(s, p, ppm) && !isGross(bid, ask, ppm)
	}
	if slices.ContainsFunc(results, agrees) {
		return true
	}
	all := agreementOf(withObjectingBooks(results, p, ppm), ppm)
	return all.lowest.Compare(p) < 0 && p.Compare(all.highest) < 0
}
