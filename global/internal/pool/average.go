package pool

import (
	"math/big"

	"github.com/gossip-price/gossip-price/global/price"
)

// The arithmetic uses big.Float, which unlike float64 gives the same result on every CPU.
const (
	precision   = 128 // bits
	priceDigits = 9   // far finer than a tick
	maxTick     = 887272

	// The widths of a pool's sums, which wrap around.
	tickSumBits      = 56
	liquiditySumBits = 160
	// liquidityShift is the number of fractional bits in the liquidity sum.
	liquidityShift = 128
)

var (
	tickRatio = parseFloat("1.0001") // between the prices of two adjacent ticks
	// A pool with liquidity L and price P pays L × (√P − √(0.98 P)) until the price has fallen by 2%. This is that
	// amount for an L and P of 1.
	unitDepth = newFloat().Sub(parseFloat("1"), newFloat().Sqrt(parseFloat("0.98")))
	// minPrice is the lowest price that 18 decimals can hold to within 0.005%.
	minPrice = parseFloat("1e-14")
)

// observation is the value of a pool's two running sums at one time. Each second adds the pool's tick to tickSum, and
// 1 divided by its liquidity to liquiditySum.
type observation struct{ tickSum, liquiditySum *big.Int }

// average describes a pool over a period.
type average struct {
	price price.Price // zero if it is out of range
	// depth estimates how much of the quote token sellers would get before the price falls by 2%. It uses the harmonic
	// mean of the liquidity, which even one second without liquidity brings close to zero.
	depth *big.Float
	// isEmpty is true if there was no liquidity in the whole period.
	isEmpty bool
}

// average returns the average between two observations, or nil if no pool can have them. balance is the pool's amount
// of the quote token, in its smallest unit.
func (t tokens) average(from, to observation, seconds int64, balance *big.Int) *average {
	tick := increase(from.tickSum, to.tickSum, tickSumBits)
	tick.Div(tick, big.NewInt(seconds)) // rounds down, like Uniswap's OracleLibrary
	if tick.CmpAbs(big.NewInt(maxTick)) > 0 {
		return nil
	}
	if !t.isBaseFirst { // a tick is the price of the pool's first token
		tick.Neg(tick)
	}
	ratio := power(tickRatio, tick.Int64()) // between the tokens' smallest units

	inverseLiquidity := increase(from.liquiditySum, to.liquiditySum, liquiditySumBits)
	if inverseLiquidity.Sign() <= 0 {
		return nil
	}
	liquidity := newFloat().SetInt(new(big.Int).Lsh(big.NewInt(seconds), liquidityShift))
	liquidity.Quo(liquidity, newFloat().SetInt(inverseLiquidity))

	depth := product(liquidity, newFloat().Sqrt(ratio), unitDepth)
	// That is too high if the liquidity ends within the 2%, but a pool can't pay more than it has.
	if held := newFloat().SetInt(balance); held.Cmp(depth) < 0 {
		depth = held
	}
	return &average{
		price:   toPrice(product(ratio, powerOfTen(t.base.decimals-t.quote.decimals))),
		depth:   product(depth, powerOfTen(-t.quote.decimals)),
		isEmpty: liquidity.Cmp(parseFloat("1")) <= 0, // a pool counts no liquidity as 1
	}
}

// increase returns the signed change of a sum that wraps around at the given width.
func increase(from, to *big.Int, bits uint) *big.Int {
	modulus := new(big.Int).Lsh(big.NewInt(1), bits)
	change := new(big.Int).Sub(to, from)
	change.Mod(change, modulus)
	if isNegative := change.Bit(int(bits)-1) == 1; isNegative {
		change.Sub(change, modulus)
	}
	return change
}

func newFloat() *big.Float { return new(big.Float).SetPrec(precision) }

// parseFloat parses a number that is known to be valid.
func parseFloat(text string) *big.Float {
	f, _ := newFloat().SetString(text)
	return f
}

func toFloat(p price.Price) *big.Float { return parseFloat(p.String()) }

// toPrice rounds a number to priceDigits. It returns zero if a price can't hold it.
func toPrice(f *big.Float) price.Price {
	if f.Cmp(minPrice) < 0 {
		return price.Price{}
	}
	p, _ := price.Parse(formatDigits(f, priceDigits)) // zero if it is too large
	return p
}

// formatDigits rounds a number to some significant digits, and formats it without an exponent.
func formatDigits(f *big.Float, digits int) string {
	return parseFloat(f.Text('e', digits-1)).Text('f', -1)
}

func product(factors ...*big.Float) *big.Float {
	result := parseFloat("1")
	for _, factor := range factors {
		result.Mul(result, factor)
	}
	return result
}

// power raises base to a whole power, by repeated squaring.
func power(base *big.Float, exponent int64) *big.Float {
	if exponent < 0 {
		return newFloat().Quo(parseFloat("1"), power(base, -exponent))
	}
	result := parseFloat("1")
	for ; exponent > 0; exponent /= 2 {
		if exponent%2 == 1 {
			result = product(result, base)
		}
		base = product(base, base)
	}
	return result
}

func powerOfTen(exponent int64) *big.Float { return power(parseFloat("10"), exponent) }
