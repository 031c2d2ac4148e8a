package source

import (
	"math/big"
	"strconv"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

var one, _ = price.Parse("1") // never fails

// parsePrice is like price.Parse, but also accepts more decimals and an exponent, as in "4.3E8".
func parsePrice(text string) (price.Price, error) {
	p, err := price.Parse(text)
	if err != nil {
		if n := input.Rat(text); n != nil && n.Sign() > 0 {
			return price.Parse(n.FloatString(price.Decimals))
		}
	}
	return p, err
}

func powerOfTen(exponent int) *big.Rat {
	n, _ := new(big.Rat).SetString("1e" + strconv.Itoa(exponent))
	return n
}

// formatSignificant rounds a positive number to at most the given significant digits, and to a price's decimals.
func formatSignificant(n *big.Rat, digits int) string {
	scaled := new(big.Rat).Mul(n, powerOfTen(price.Decimals))
	surplus := max(0, len(new(big.Int).Quo(scaled.Num(), scaled.Denom()).String())-digits)
	rounded := scaled.Quo(scaled, powerOfTen(surplus)).FloatString(0)
	return rounded + "e" + strconv.Itoa(surplus-price.Decimals)
}
