package released_test

import (
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
)

func TestPoolSourcesYieldSamePrices(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, ninthRelease, func(t *testing.T, r release) {
		checkPrices(t, r.read(t, "pools/prices.json"), r.path("pools"), environment(t, r.path("pools"), "node.env"))
	})
}

// poolResponses returns serveFeeds's responses for a Uniswap v3 pool of ACME and WETH. One ACME averaged about 2 WETH
// over 30 minutes, at a depth of 15 WETH, and 1.5 WETH over the last 10.
func poolResponses() map[string]string {
	const pool, acme, weth, decimals = 0xf00, 0x100, 0x200, 6
	responses := map[string]string{}
	respond := func(contract int, signature, arguments, result string) {
		selector := crypto.Keccak256([]byte(signature))[:4]
		request := fmt.Sprintf("eth_call [map[data:0x%x%s to:0x%040x] 0x10]", selector, arguments, contract)
		responses[request] = fmt.Sprintf(`{"result": "0x%s"}`, result)
	}
	respond(pool, "token0()", "", abiWords(acme))
	respond(pool, "token1()", "", abiWords(weth))
	respond(pool, "slot0()", "", abiWords(0, 0, 0, 1000, 1000, 0, 1))
	for token, symbol := range map[int]string{acme: "ACME", weth: "WETH"} {
		respond(token, "decimals()", "", abiWords(decimals))
		respond(token, "symbol()", "", abiWords(32, len(symbol))+fmt.Sprintf("%x", common.RightPadBytes([]byte(symbol), 32)))
		respond(token, "balanceOf(address)", abiWords(pool), abiWords(1_000_000_000))
	}
	// Each second adds 2^128 divided by the liquidity, which is 2^30, to one of the pool's sums, and the tick to the other.
	liquiditySum := func(seconds int) *big.Int { return new(big.Int).Lsh(big.NewInt(int64(seconds)), 128-30) }
	for window, tick := range map[int]int{1800: 6932, 600: 4055} {
		respond(pool, "observe(uint32[])", abiWords(32, 3, window, 1, 0),
			abiWords(64, 192, 3, 0, tick*(window-1), tick*window, 3, 0, liquiditySum(window-1), liquiditySum(window)))
	}
	return responses
}

// abiWords returns integers as ABI words, in hex.
func abiWords(integers ...any) string {
	return fmt.Sprintf(strings.Repeat("%064x", len(integers)), integers...)
}
