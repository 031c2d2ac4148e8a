package price

import (
	"math/big"
	"strings"

	"github.com/holiman/uint256"
)

// This file has what reports make of prices: means, changes, and columns of equal width.

// Mean is a weighted mean of prices. Its sums are exact while the weights add up to less than 2^64. The zero
// value has no prices.
type Mean struct {
	sum    uint256.Int // of scaled price x weight
	weight uint64
}

// Add adds a price with its weight.
func (m *Mean) Add(p Price, weight uint64) {
	product := p.wide()
	product.Mul(product, uint256.NewInt(weight))
	m.Merge(Mean{sum: *product, weight: weight})
}

// Merge adds all prices of another mean.
func (m *Mean) Merge(other Mean) {
	m.sum.Add(&m.sum, &other.sum)
	m.weight += other.weight
}

// Price returns the mean, rounded half up to so many significant digits, and cut at 18 decimals. It is "no
// price" if the weights add up to zero.
func (m *Mean) Price(digits int) Price {
	mean := new(uint256.Int).Div(&m.sum, uint256.NewInt(m.weight)) // 0 for a weight of 0
	return narrow(roundToDigits(mean, digits))
}

// roundToDigits rounds a number half up to so many significant digits, in place.
func roundToDigits(n *uint256.Int, digits int) *uint256.Int {
	surplus := len(n.Dec()) - digits
	if surplus <= 0 {
		return n
	}
	unit := new(uint256.Int).Exp(uint256.NewInt(10), uint256.NewInt(uint64(surplus)))
	half := new(uint256.Int).Rsh(unit, 1)
	return n.Add(n, half).Div(n, unit).Mul(n, unit)
}

// Min returns the lower of two prices.
func Min(a, b Price) Price {
	if b.Compare(a) < 0 {
		return b
	}
	return a
}

// Max returns the higher of two prices.
func Max(a, b Price) Price {
	if b.Compare(a) > 0 {
		return b
	}
	return a
}

// PercentChange returns by how many percent the price to is above p, rounded half away from zero to so many
// decimals: "1.25", "-0.03", "0.00". It is empty if one of them is "no price".
func (p Price) PercentChange(to Price, decimals int) string {
	if p.IsZero() || to.IsZero() {
		return ""
	}
	from := p.wide().ToBig()
	difference := new(big.Int).Sub(to.wide().ToBig(), from)
	difference.Mul(difference, big.NewInt(100))
	text := new(big.Rat).SetFrac(difference, from).FloatString(decimals)
	if strings.Trim(text, "-0.") == "" {
		return strings.TrimPrefix(text, "-")
	}
	return text
}

// Places returns how many decimals Price.String writes.
func (p Price) Places() int {
	_, fraction, _ := strings.Cut(p.String(), ".")
	return len(fraction)
}

// Fixed returns p with exactly so many decimals: with zeros added, or rounded half up.
func (p Price) Fixed(decimals int) string {
	return new(big.Rat).SetFrac(p.wide().ToBig(), big.NewInt(one)).FloatString(decimals)
}
