package feeds

import (
	"fmt"
	"slices"
)

// spotFunctions are the well-known functions that return a DEX pool's current price, or what a swap would get now.
// Names that averages and rates use too, such as quote and getRate, are not among them.
var spotFunctions = []string{
	// Uniswap v1
	"getEthToTokenInputPrice", "getEthToTokenOutputPrice", "getTokenToEthInputPrice", "getTokenToEthOutputPrice",
	// The pools and routers of Uniswap v2 and Solidly
	"getReserves", "reserve0", "reserve1", "getAmountOut", "getAmountIn", "getAmountsOut", "getAmountsIn",
	// The pools and quoters of Uniswap v3, Uniswap v4 and Algebra
	"slot0", "getSlot0", "globalState", "safelyGetStateOfAMM",
	"quoteExactInput", "quoteExactInputSingle", "quoteExactOutput", "quoteExactOutputSingle",
	// Curve
	"get_dy", "get_dy_underlying", "get_dx", "get_dx_underlying", "get_p", "last_price", "last_prices",
	"calc_withdraw_one_coin", "calc_token_amount", "get_best_rate", "get_exchange_amount", "get_exchange_multiple_amount",
	// Balancer
	"getSpotPrice", "getSpotPriceSansFee", "querySwap", "queryBatchSwap", "querySwapSingleTokenExactIn", "querySwapSingleTokenExactOut",
	// Liquidity Book, DODO, Kyber and 1inch
	"getSwapIn", "getSwapOut", "getMidPrice", "querySellBase", "querySellQuote", "getExpectedRate", "getExpectedReturn", "getRateToEth",
}

// checkNotSpot rejects the name of one of spotFunctions.
func checkNotSpot(function string) error {
	if !slices.Contains(spotFunctions, function) {
		return nil
	}
	return fmt.Errorf("%s returns a spot price, which one trade can move to any value: replace this source with "+
		"a pool source, which reads a Uniswap v3 pool's average (see docs/guides/pools.md)", function)
}
