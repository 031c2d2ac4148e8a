//go:build slow && unix

package onchain_test

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"path/filepath"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// token is an ERC-20 token with a market price.
type token struct {
	symbol, address string
	decimals        int
	dollars         float64
}

// newToken returns a token whose address repeats a digit. That decides its position in a pool.
func newToken(symbol string, digit, decimals int, dollars float64) token {
	return token{symbol, "0x" + strings.Repeat(fmt.Sprint(digit), 40), decimals, dollars}
}

// unit returns the dollar value of the token's smallest unit.
func (t token) unit() float64 { return t.dollars / math.Pow10(t.decimals) }

// uniswapPool is a pool as it was opened.
type uniswapPool struct {
	address     string
	base, quote token
	tick        int64
	liquidity   *big.Int
}

// uniswap is a chain with Uniswap v3's own bytecode, which npm installs for the test. The chain's clock moves only with
// its blocks, and starts in the past, so that the test can let time pass.
type uniswap struct {
	*shell
	rpc             string
	factory, trader string
}

func newUniswap(s *shell, past time.Duration, tokens ...token) *uniswap {
	modules := s.npmInstall("testdata/uniswap")
	port := cluster.FreePort(s.t)
	u := &uniswap{shell: s, rpc: fmt.Sprint("http://127.0.0.1:", port)}
	s.start(fmt.Sprintf("anvil --quiet --chain-id 1 --port %d --timestamp %d", port, time.Now().Add(-past).Unix()))
	s.await("ETH_RPC_URL=" + u.rpc + "; cast rpc anvil_setBlockTimestampInterval 0")
	s.run(`ETH_FROM=$(cast rpc eth_accounts | cut -d'"' -f2)`)

	contracts, err := filepath.Abs("testdata/uniswap/Pools.sol")
	s.check(err)
	s.run(fmt.Sprintf("(cd %q; cp %q .; .bin/solcjs --bin --base-path . --output-dir %q Pools.sol)", modules, contracts, s.dir))
	var factory struct{ Bytecode string }
	artifact := modules + "/@uniswap/v3-core/artifacts/contracts/UniswapV3Factory.sol/UniswapV3Factory.json"
	s.check(json.Unmarshal([]byte(s.read(artifact)), &factory))
	u.factory, u.trader = u.deploy(factory.Bytecode), u.deploy(`"$(cat Pools_sol_Trader.bin)"`)
	for _, t := range tokens {
		s.run(`cast rpc anvil_setCode ` + t.address + ` "$(cast call --create "$(cat Pools_sol_Token.bin)")"`)
		u.send(t.address, "describe(string,uint8)", t.symbol, t.decimals)
	}
	return u
}

func (u *uniswap) deploy(bytecode string) (address string) {
	var receipt struct{ ContractAddress string }
	u.check(json.Unmarshal([]byte(u.run("cast send --unlocked --json --create "+bytecode)), &receipt))
	return receipt.ContractAddress
}

func (u *uniswap) send(to, function string, args ...any) {
	u.t.Helper()
	u.run(fmt.Sprintf("cast send --unlocked %s '%s' -- %s", to, function, fmt.Sprintln(args...)))
}

// call returns the first value that a function returns.
func (u *uniswap) call(to, function string, args ...any) string {
	u.t.Helper()
	return strings.Fields(u.run(fmt.Sprintf("cast call %s '%s' -- %s", to, function, fmt.Sprintln(args...))))[0]
}

// wait mines a block some time after the previous one.
func (u *uniswap) wait(d time.Duration) {
	u.t.Helper()
	u.run(fmt.Sprintf(`cast rpc anvil_setBlockTimestampInterval %.0f; cast rpc evm_mine
		cast rpc anvil_setBlockTimestampInterval 0`, d.Seconds()))
}

// wide is the width of a position in ticks that behaves like one over all prices.
const wide = 500_000

// open creates a pool at the tokens' market prices, with some dollars on each side within width ticks. Like every new
// pool, it has room for one observation.
func (u *uniswap) open(base, quote token, fee int, dollars, width float64) uniswapPool {
	u.t.Helper()
	first, second := base, quote
	if first.address > second.address {
		first, second = second, first
	}
	ratio := first.unit() / second.unit()
	p := uniswapPool{base: base, quote: quote, tick: int64(math.Round(math.Log(ratio) / math.Log(1.0001)))}
	p.liquidity, _ = big.NewFloat(dollars / second.unit() / math.Sqrt(ratio) / (1 - math.Pow(1.0001, -width/2))).Int(nil)
	u.send(u.trader, "open(address,address,address,uint24,int24,int24,uint128)",
		u.factory, base.address, quote.address, fee, p.tick, int(width), p.liquidity)
	p.address = u.call(u.factory, "getPool(address,address,uint24)(address)", base.address, quote.address, fee)
	return p
}

// makeRoom gives a pool enough observations for the default window.
func (u *uniswap) makeRoom(p uniswapPool) {
	u.t.Helper()
	u.send(p.address, "increaseObservationCardinalityNext(uint16)", 151)
}

func (u *uniswap) move(p uniswapPool, ticks int) {
	u.t.Helper()
	u.send(u.trader, "move(address,int24)", p.address, ticks)
}

// wrapAfter sets the sums of a pool that was just opened, so that both overflow after about the given time.
func (u *uniswap) wrapAfter(p uniswapPool, d time.Duration) {
	u.t.Helper()
	seconds := int64(d.Seconds())
	shift := func(n int64, bits uint) *big.Int { return new(big.Int).Lsh(big.NewInt(n), bits) }
	tickSum := big.NewInt(1<<55 - p.tick*seconds) // as an int56, 2^55 is one beyond either end
	liquiditySum := new(big.Int).Sub(shift(1, 160), new(big.Int).Div(shift(seconds, 128), p.liquidity))
	// The first observation is in storage slot 8. From the right, it has the time, the two sums and a flag.
	const slot = "0x8"
	old := strings.TrimSpace(u.run(fmt.Sprint("cast storage ", p.address, " ", slot)))
	u.run(fmt.Sprintf("cast rpc anvil_setStorageAt %s %s 0x01%040x%014x%s", p.address, slot, liquiditySum, tickSum, old[len(old)-8:]))
}

// hasWrapped reports whether both of a pool's sums have overflowed within the last 30 minutes.
func (u *uniswap) hasWrapped(p uniswapPool) bool {
	u.t.Helper()
	var sums [2][2]json.Number
	output := u.run("cast call --json " + p.address + " 'observe(uint32[])(int56[],uint160[])' '[1800,0]'")
	u.check(json.Unmarshal([]byte(output), &sums))
	ticks, liquidities := sums[0], sums[1]
	return (ticks[0][0] == '-') != (ticks[1][0] == '-') && len(liquidities[1]) < len(liquidities[0])
}
