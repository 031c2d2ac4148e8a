package pool

import (
	"cmp"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/global"
)

// RefusalError says why a pool gives no price, although its RPC works.
type RefusalError struct{ reason, remedy string }

func (r *RefusalError) Error() string { return r.reason }

// Remedy returns what an operator should do.
func (r *RefusalError) Remedy() string { return r.remedy }

const supportedPools = "Set pool to the address of a Uniswap v3 pool, or of one with the same observe function. " +
	"Uniswap v2 and v4 pools aren't supported."

func notAPool() *RefusalError {
	return &RefusalError{"there is no pool at this address on this chain", supportedPools}
}

func otherTokens(token0, token1 common.Address) *RefusalError {
	return &RefusalError{
		fmt.Sprintf("the pool trades %s and %s, which are not the addresses in tokens", token0, token1),
		"Correct the source's pool or tokens in GP_FEEDS.",
	}
}

func notAToken(name, function string) *RefusalError {
	return &RefusalError{fmt.Sprintf("the token %s has no valid %s", name, function), "Use a pool of two ERC-20 tokens."}
}

func invalidResult(function string) *RefusalError {
	return &RefusalError{fmt.Sprintf("the result of %s is invalid", function), "Try another RPC. " + supportedPools}
}

func (p *Pool) swappedTokens(t tokens) *RefusalError {
	return &RefusalError{
		fmt.Sprintf("the addresses in tokens seem to be swapped: on the chain, %s is %s", p.Pair, t.symbols()),
		"Look up both addresses, because swapped ones would give the reciprocal. If they are right, rename the tokens.",
	}
}

func otherQuote(quote token) *RefusalError {
	return &RefusalError{
		fmt.Sprintf("the pool's prices are in %s, not in %s", quote.symbol, quote.name),
		fmt.Sprintf("Check that the addresses in tokens aren't swapped. Otherwise replace %s with the pool's quote token "+
			"in pair, in tokens and in SOURCE:%[1]s. Use the exchanges' name for it, such as ETH for WETH.", quote.name),
	}
}

func (p *Pool) tooNew(s *state) *RefusalError {
	if s.capacity == 0 {
		return &RefusalError{
			fmt.Sprintf("the pool is not a Uniswap v3 pool, or has no %s average yet", p.window()),
			supportedPools,
		}
	}
	return &RefusalError{
		fmt.Sprintf("the pool is too new, or keeps too few observations for a %s average", p.window()),
		fmt.Sprintf("%s If you already have, wait up to %s.", p.howToKeepMore(), p.window()),
	}
}

func abandoned() *RefusalError {
	return &RefusalError{
		"the pool is abandoned: it has no liquidity at its current price",
		"Anyone can move an empty pool to any price. Add liquidity, or set pool to one that has some.",
	}
}

func (p *Pool) recentlyThin(s *state) *RefusalError {
	return &RefusalError{
		fmt.Sprintf("the pool was too thin within the last %s: %s", p.window(), p.describeDepth(s)),
		fmt.Sprintf("Wait. If the pool keeps its liquidity, the price returns within %s.", p.window()),
	}
}

func (p *Pool) tooThin(s *state) *RefusalError {
	return &RefusalError{
		"the pool is too thin: " + p.describeDepth(s),
		"Add liquidity, or use a deeper pool. Lower min_depth only if you accept a price that is cheaper to manipulate.",
	}
}

func outOfRange() *RefusalError {
	return &RefusalError{
		"the pool's average is out of range: want a price from 10^-14 to 10^20",
		"Check the pool's price. If it is right, use a pool with another quote token.",
	}
}

// window formats Window without zero units, as in 30m or 1h.
func (p *Pool) window() string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(p.Window.String())
}

// symbols returns the pair as the chain names it.
func (t tokens) symbols() string {
	return cmp.Or(t.base.symbol, "?") + "/" + cmp.Or(t.quote.symbol, "?")
}

const depthDigits = 3

func (p *Pool) describeDepth(s *state) string {
	unit := p.Pair.Quote()
	if p.IsDepthInBase {
		unit = p.Pair.Base()
	}
	return fmt.Sprintf("its depth is %s %s now and %s over %s (min_depth is %s)",
		formatDepth(p.depth(s.present)), unit, formatDepth(p.depth(s.mean)), p.window(), p.MinDepth)
}

func formatDepth(depth *big.Float) string {
	if depth.Cmp(minPrice) < 0 {
		return "0"
	}
	return formatDigits(depth, depthDigits)
}

// Warning is a risk in a pool that gives a price.
type Warning struct{ Problem, Remedy string }

// Review describes the pool and its risks as Read last saw them. It returns nothing unless Read has got a price,
// because a RefusalError already says what is wrong.
func (p *Pool) Review() (summary string, warnings []Warning) {
	s := p.latest.Load()
	if s == nil || p.judge(s) != nil {
		return "", nil
	}
	for _, t := range []token{s.base, s.quote} {
		if t.symbol != "" && !t.matches(t.name) {
			warnings = append(warnings, Warning{
				fmt.Sprintf("treats the token %s as %s", t.symbol, t.name),
				fmt.Sprintf("Unless %s is always worth one %s, correct the source's pair and tokens.", t.symbol, t.name),
			})
		}
	}
	if s.capacity > 0 && s.capacity < p.neededCapacity() {
		warnings = append(warnings, Warning{
			fmt.Sprintf("keeps only %s, so trading can stop its price", global.Plural(int(s.capacity), "observation")),
			p.howToKeepMore(),
		})
	}
	if product(toFloat(p.MinDepth), parseFloat("100")).Cmp(p.depth(s.mean)) < 0 {
		warnings = append(warnings, Warning{
			"would still give a price after losing 99% of its depth",
			fmt.Sprintf("Raise min_depth to about half of the pool's depth, such as %s.",
				formatDigits(product(p.depth(s.mean), parseFloat("0.5")), 2)),
		})
	}
	summary = fmt.Sprintf("trades %s, and %s", s.symbols(), p.describeDepth(s))
	if s.capacity > 1 {
		pace := (p.Window / time.Duration(s.capacity-1)).Round(100 * time.Millisecond)
		summary += fmt.Sprintf("\n  It keeps %d observations, enough for a trade every %s.", s.capacity, pace)
	}
	return summary, warnings
}
