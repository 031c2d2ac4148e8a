//go:build slow && unix

package onchain_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/test/message"
)

var (
	acme = newToken("ACME", 1, 18, 2)
	weth = newToken("WETH", 5, 18, 3000)
	usdc = newToken("USDC", 6, 6, 1)
)

// fetch returns a pool's price or the reason why it has none, as a node that has just started sees it.
func (u *uniswap) fetch(p uniswapPool, minDepth float64) price.SourcePrice {
	u.t.Helper()
	pair := price.Pair(p.base.symbol + "-" + p.quote.symbol)
	path := filepath.Join(u.dir, "pool.yaml")
	u.check(os.WriteFile(path, fmt.Appendf(nil, `
sources:
  pool: {rpc: %q, chain_id: 1, pool: %q, pair: %s, tokens: {%s: %q, %s: %q}, min_depth: %v, max_age: 1d}
pairs:
  %[3]s: {sources: [pool]}`,
		u.rpc, p.address, pair, p.base.symbol, p.base.address, p.quote.symbol, p.quote.address, minDepth), 0o600))
	cfg, err := config.Parse(nil)
	u.check(err)
	cfg.Pairs = []price.Pair{pair}
	u.check(cfg.ReadFeeds(path))
	market := fetch.Market(cfg, time.Now, nil)
	defer market.Close()
	var result price.SourcePrice
	_ = market.Fetch(u.t.Context(), cfg.Pairs, func(q price.Quote) { result = q.Sources[0] }) // result has the error too
	return result
}

func (u *uniswap) parseFloat(text string) float64 {
	u.t.Helper()
	f, err := strconv.ParseFloat(text, 64)
	u.check(err)
	return f
}

func (u *uniswap) expectPrice(p uniswapPool, minDepth, want, tolerance float64) {
	u.t.Helper()
	result := u.fetch(p, minDepth)
	if got := u.parseFloat(result.Price.String()); math.Abs(got/want-1) > tolerance {
		u.t.Errorf("%+v: got the price %v (error: %v), want %v within %v", p, got, result.Err, want, tolerance)
	}
}

func (u *uniswap) expectRefusal(p uniswapPool, minDepth float64, want string) {
	u.t.Helper()
	if result := u.fetch(p, minDepth); !message.Mentions(fmt.Sprint(result.Err), want) {
		u.t.Errorf("got the price %s and the error %v, want %s", result.Price, result.Err, want)
	}
}

// Each base token sorts before or after both quote tokens, and has 6 or 18 decimals. Each pair has two pools, and the
// sums of one overflow within the window.
func TestPoolPriceMatchesUniswapsLibrary(t *testing.T) {
	t.Parallel()
	bases := []token{acme, newToken("LOW", 2, 6, 0.03), newToken("HIGH", 8, 18, 70), newToken("HIGHER", 9, 6, 5)}
	u := newUniswap(newShell(t), 2*time.Hour, append(bases, weth, usdc)...)
	var pools, wrapping []uniswapPool
	for _, base := range bases {
		for _, quote := range []token{weth, usdc} {
			plain, wraps := u.open(base, quote, 500, 500_000, wide), u.open(base, quote, 3000, 500_000, wide)
			u.makeRoom(plain)
			u.makeRoom(wraps)
			u.wrapAfter(wraps, 20*time.Minute)
			pools, wrapping = append(pools, plain, wraps), append(wrapping, wraps)
		}
	}
	for _, ticks := range []int{310, -470, 221, -133, 407, -290, 17} {
		u.wait(307 * time.Second)
		u.send(u.trader, "moveAll(int24)", ticks)
	}
	u.wait(time.Minute)

	for _, p := range wrapping {
		if !u.hasWrapped(p) {
			t.Errorf("%+v: the sums haven't wrapped around in the window", p)
		}
	}
	for _, p := range pools {
		const wholeTokens = 9 // the amount has this many more zeros, so that the library's result has enough digits
		amount := "1" + strings.Repeat("0", p.base.decimals+wholeTokens)
		quoted := u.call(u.trader, "consult(address,uint32,uint128,address,address)(uint256)",
			p.address, 1800, amount, p.base.address, p.quote.address)
		depth := 5000 / p.quote.dollars // about 1% of a side
		u.expectPrice(p, 0.9*depth, u.parseFloat(quoted)/math.Pow10(p.quote.decimals+wholeTokens), 1e-8)
		u.expectRefusal(p, 1.1*depth, "too thin")
	}
}

func TestUnsafePoolGivesNoPrice(t *testing.T) {
	t.Parallel()
	const minDepth, window = 2500, 30 * time.Minute
	u := newUniswap(newShell(t), 6*time.Hour, acme, weth, usdc)
	p, narrow := u.open(acme, usdc, 3000, 500_000, wide), u.open(acme, usdc, 500, 500, 10)
	u.expectRefusal(p, minDepth, "too new")

	// With one observation, the pool has an average only until the next trade.
	u.wait(window)
	u.expectPrice(p, minDepth, 2, 0.0002)
	u.move(p, 1)
	u.expectRefusal(p, minDepth, "too few observations")
	u.makeRoom(p)
	u.wait(window)

	// Its liquidity is that of a pool with $1 million a side, but all of it is within 0.1% of the price.
	u.expectRefusal(narrow, minDepth, "too thin…USDC")

	const timesTen = 23027
	u.move(p, timesTen)
	u.wait(12 * time.Second)
	u.move(p, -timesTen)
	u.expectPrice(p, minDepth, 2*1.0155, 0.0003)

	u.send(u.trader, "withdraw(address)", p.address)
	u.wait(time.Second)
	u.expectRefusal(p, minDepth, "abandoned")
	u.move(p, 10*timesTen)
	u.wait(window)
	u.expectRefusal(p, 0.000001, "abandoned")

	u.move(p, -10*timesTen)
	u.send(u.trader, "deposit(address)", p.address)
	u.wait(window - time.Second)
	u.expectRefusal(p, minDepth, "was too thin")
	u.wait(time.Second)
	u.expectPrice(p, minDepth, 2, 0.0003)

	swapped, otherQuote, noPool := p, p, p
	swapped.base.address, swapped.quote.address = usdc.address, acme.address
	otherQuote.quote = weth
	noPool.address = acme.address
	u.expectRefusal(swapped, minDepth, "swapped")
	u.expectRefusal(otherQuote, minDepth, "not the addresses in tokens")
	u.expectRefusal(noPool, minDepth, "no pool")
}

// The test runs every block in docs/guides/pools.md, on a pool whose history ends in the present.
func TestPoolsGuideYieldsDocumentedPrices(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	o := &operator{shell: s, page: openPage(t, s.read("../../docs/guides/pools.md"))}
	u := newUniswap(s, time.Hour, acme, weth)
	p := u.open(acme, weth, 3000, 500_000, wide)
	o.write("eth.csv", "time,close\n2026-01-01T00:00:00Z,3000\n")
	o.startExchanges(depeg)
	o.run("GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/0 GP_MINIMUMSIGNERCOUNT=1")
	o.run(fmt.Sprintf("GP_APIADDR=127.0.0.1:0 POOL=%s CHAIN_RPC=%s/?key=%s", p.address, u.rpc, feedSecret))

	o.run(o.page.next("increaseObservationCardinalityNext", "--interactive", "--unlocked"))
	o.run(`cast rpc anvil_removeBlockTimestampInterval; cast rpc evm_setTime "$(date +%s)"; cast rpc evm_mine
		cast rpc evm_setIntervalMining 1`)
	o.write("feeds.yaml", o.page.next("acme-pool:", "0xPOOL", p.address, "0xACME", acme.address, "0xWETH", weth.address))
	checks := o.run(o.page.next("gossip-price doctor"))
	o.find(`ACME-USD is (2\.000|1\.999)`, checks)
	o.expect(s.read("../../docs/guides/pools.md"), o.find(`(acme-pool trades .*?\))`, strings.Join(strings.Fields(checks), " ")))

	defer o.startDevnet(o.page.next("gossip-price devnet"))()
	o.awaitStored("ACME-USD", "")
	o.expect(o.run("gossip-price why latest"), "(ACME-ETH 0.000666")
	u.send(u.trader, "withdraw(address)", p.address)
	o.await("gossip-price why latest | grep 'acme-pool:ETH: the pool is abandoned'")
	o.checkNoSecret()
}
