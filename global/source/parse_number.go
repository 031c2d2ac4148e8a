package source

import (
	"math/big"
	"regexp"
	"strconv"

	"github.com/gossip-price/gossip-price/global/price"
)

// The limits on a number's length and on its exponent keep exact arithmetic fast.
const maxNumber = 1000

var decimal = regexp.MustCompile(`^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,3})?$`)

var one, _ = price.Parse("1") // never fails

// parseNumber returns the exact value of a decimal number, or nil. Unlike big.Rat, it rejects hex, fractions and
// underscores.
func parseNumber(text string) *big.Rat {
	if len(text) > maxNumber || !decimal.MatchString(text) {
		return nil
	}
	n, _ := new(big.Rat).SetString(text)
	return n
}

// parsePrice is like price.Parse, but also accepts more decimals and an exponent, as in "4.3E8".
func parsePrice(text string) (price.Price, error) {
	p, err := price.Parse(text)
	if err != nil {
		if n := parseNumber(text); n != nil && n.Sign() > 0 {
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
