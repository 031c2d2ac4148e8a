//go:build slow && !race

package relay

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const (
	presetRound = 15 * time.Second
	faultStart  = time.Minute
	// scoreMargin is the factor by which a result may exceed its baseline.
	scoreMargin = 1.25
)

// chainModel describes a chain, and the limits that an operator would choose for it. Fees are in wei per gas.
type chainModel struct {
	blockTime time.Duration
	baseFee   int64
	tip       int64 // suggested by the RPC, and needed unless the chain is idle
	poolFloor int64 // the mempool rejects a lower tip
	idle      bool  // blocks are nearly empty
	onDemand  bool  // the relay is the only user, and the RPC suggests what it last paid
	maxFee    uint64
	maxSpend  int64 // wei
}

// scenario is a chain with faults. Those of the RPC's transactions and of the tips begin at faultStart.
type scenario struct {
	name   string
	chain  chainModel
	length time.Duration // 10 minutes by default
	pairs  int           // 20 by default

	lost         time.Duration // for how long the RPC discards transactions
	held         time.Duration // for how long it keeps them without forwarding them
	neededTip    int64         // a new minimum for getting mined, which the RPC doesn't suggest
	neighbourTip int64         // what the other user of an idle chain starts to pay
	noFeeHistory bool
	perSecond    int // the RPC's rate limit

	baseline score // docs/internals/benchmarks.md publishes the main scenarios' delays
}

type score struct {
	medianDelay, longestDelay float64 // seconds
	cost                      float64 // thousandths of the native token
}

func scenarios() []scenario {
	const fastBlock, budget = 2 * time.Second, 3 * params.Ether
	ethereum := chainModel{blockTime: ethereumBlock, baseFee: 5 * gwei, tip: gwei / 10, maxFee: 300 * gwei, maxSpend: budget}
	base := chainModel{blockTime: fastBlock, baseFee: gwei / 100, tip: gwei / 1000, maxFee: 300 * gwei, maxSpend: budget}
	polygon := chainModel{
		blockTime: fastBlock, baseFee: 1000, tip: 30 * gwei, poolFloor: 25 * gwei, maxFee: 2000 * gwei, maxSpend: budget,
	}
	idle := chainModel{
		blockTime: fastBlock, baseFee: 1000, tip: gwei / 1000, idle: true, maxFee: 50 * gwei, maxSpend: params.Ether / 20,
	}
	lowLimit, alone := idle, idle
	lowLimit.maxFee = gwei
	alone.onDemand = true
	return []scenario{
		{name: "Ethereum", chain: ethereum, baseline: score{29, 35, 84.2}},
		{name: "Polygon", chain: polygon, baseline: score{7, 7, 632}},
		{
			name: "Ethereum, tips jump, no fee history", chain: ethereum, length: 20 * time.Minute, pairs: 2,
			neededTip: 2 * gwei, noFeeHistory: true, baseline: score{47, 107, 12.9},
		},
		{
			name: "Base, lost 1 min, no fee history", chain: base,
			lost: time.Minute, noFeeHistory: true, baseline: score{7, 64, 0.201},
		},
		{name: "Base, held 30 s", chain: base, held: 30 * time.Second, baseline: score{7, 34, 0.185}},
		{
			name: "Base, held 1 h", chain: base, length: 75 * time.Minute, pairs: 2,
			held: time.Hour, baseline: score{1633, 3868, 0.0423},
		},
		{name: "Base, 6 requests per second", chain: base, perSecond: 6, baseline: score{7, 8, 0.19}},
		{name: "Idle, generous neighbour", chain: lowLimit, neighbourTip: 1.5 * gwei, baseline: score{7, 7, 0.0168}},
		{name: "Idle, lost 1 min", chain: idle, lost: time.Minute, baseline: score{7, 64, 0.0278}},
		{
			name: "Idle, lost 1 h", chain: idle, length: 75 * time.Minute, pairs: 2,
			lost: time.Hour, baseline: score{1369, 3604, 0.471},
		},
		{
			name: "Idle, silent minimum of 1 gwei", chain: idle, length: 20 * time.Minute, pairs: 2,
			neededTip: gwei, baseline: score{19, 322, 4.53},
		},
		{
			name: "Idle, silent minimum of 3 gwei", chain: idle, length: 35 * time.Minute, pairs: 2,
			neededTip: 3 * gwei, baseline: score{517, 1552, 8.3},
		},
		{
			name: "Only user, lost 5 min", chain: alone, length: 20 * time.Minute, pairs: 2,
			lost: 5 * time.Minute, baseline: score{32, 337, 0.0103},
		},
	}
}

// A bidding rule can buy speed with money, or save money by waiting, so each scenario limits both.
func TestBiddingIsNeitherSlowNorCostly(t *testing.T) { //nolint:paralleltest // keeps the table in order
	t.Log("\n| Scenario | Median delay | Longest | Transactions | Cost |\n|---|---|---|---|---|")
	for _, s := range scenarios() { //nolint:paralleltest // keeps the table in order
		t.Run(s.name, func(t *testing.T) {
			m := newFeeMarket(t, s.chain.baseFee)
			synctest.Test(t, func(t *testing.T) {
				m.open(t, s.chain.blockTime)
				got := s.run(m)
				t.Logf("\n| %s | %.0f s | %.0f s | %d | %.3g |", s.name, got.medianDelay, got.longestDelay, m.paid(), got.cost)
				if got.medianDelay > scoreMargin*s.baseline.medianDelay ||
					got.longestDelay > scoreMargin*s.baseline.longestDelay ||
					got.cost > scoreMargin*s.baseline.cost {
					t.Errorf("got %+v, want at most %v times %+v", got, scoreMargin, s.baseline)
				}
			})
		})
	}
}

// run moves every price by 1% per round, and measures how long consumers wait for that round or a later one.
func (s scenario) run(m *feeMarket) score {
	pairs := append(storetest.Pairs(cmp.Or(s.pairs, 20)-1), price.Pair("ETH-USD"))
	m.addFeeds(pairs...)
	m.wait(2 * time.Second)
	s.chain.apply(m)
	start := time.Now()
	r := m.startWithRPC(s.provider(m, start.Add(faultStart)), func(o *Options) {
		o.Pairs, o.MaxFee, o.MaxSpend = pairs, s.chain.maxFee, big.NewInt(s.chain.maxSpend)
	})
	var waiting []time.Time
	var delays []float64
	for usd := 3000; time.Since(start) < cmp.Or(s.length, 10*time.Minute); m.wait(time.Second) {
		if time.Since(start) == faultStart {
			m.minTip.Store(max(m.minTip.Load(), s.neededTip))
			m.idleTip.Store(s.neighbourTip)
		}
		if time.Since(start)%presetRound == 0 {
			usd += usd / 100
			r.give(m.rows(usd, pairs)...)
			waiting = append(waiting, time.Now())
		}
		for len(waiting) > 0 && m.latest("ETH-USD") != "none" && !m.readable().at.Before(waiting[0]) {
			delays = append(delays, time.Since(waiting[0]).Seconds())
			waiting = waiting[1:]
		}
	}
	for _, round := range waiting {
		delays = append(delays, time.Since(round).Seconds())
	}
	slices.Sort(delays)
	return score{delays[len(delays)/2], slices.Max(delays), 1000 * spending.Ether(m.paidBy(r))}
}

// apply sets the preset's maxAge, and runs the chain until its recent blocks match the model.
func (c chainModel) apply(m *feeMarket) {
	m.govern("configure", "3abcd", uint32((presetRound + time.Minute).Seconds()))
	m.wait(c.blockTime)
	m.idle.Store(c.idle)
	if !c.idle {
		m.minTip.Store(c.tip)
	}
	m.idleTip.Store(c.tip)
	m.chain.outside(func() { m.eth.TxPool().SetGasTip(big.NewInt(c.poolFloor)) })
	m.wait(5 * c.blockTime)
	m.idleTip.Store(0)
	m.quiet.Store(c.onDemand)
}

// provider returns the scenario's RPC.
func (s scenario) provider(m *feeMarket, faultsFrom time.Time) rpcHandler {
	isDuring := func(fault time.Duration) bool { return time.Since(faultsFrom) >= 0 && time.Since(faultsFrom) < fault }
	suggestion := func() *big.Int {
		if s.chain.onDemand {
			return m.lastTip()
		}
		return big.NewInt(s.chain.tip)
	}
	pool := new(providerPool)
	handler := func(c *call) rpcResponse {
		switch {
		case c.Method == "eth_maxPriorityFeePerGas":
			return result((*hexutil.Big)(suggestion()))
		case c.Method == "eth_gasPrice":
			return result((*hexutil.Big)(new(big.Int).Add(m.head().BaseFee, suggestion())))
		case c.Method == "eth_feeHistory" && s.noFeeHistory:
			return reject("method not found")(c)
		case c.Method == sendMethod && isDuring(s.lost):
			return lose(c)
		case c.Method == sendMethod:
			pool.holding.Store(isDuring(s.held))
			return pool.send(c)
		}
		return c.pass()
	}
	if s.perSecond > 0 {
		return rateLimited(s.perSecond, handler)
	}
	return handler
}

// Each push starts in one market, which may be beyond the limit, and must end soon after that changes to an
// affordable one. Six bids take 12 blocks, and the price is readable in the next. This needs eth_feeHistory.
func TestAffordablePriceIsMinedWithinSixBids(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			share := func(of int64) int64 { // often tiny, and often almost all
				return int64(float64(of) * []float64{math.Pow(1e-4, random.Float64()), random.Float64(), 0.98}[random.IntN(3)])
			}
			limit := []int64{1, 50, 100}[random.IntN(3)] * gwei
			base := share(limit)
			withFeeMarket(t, base, ethereumBlock, func(m *feeMarket) {
				limited := func(o *Options) { o.MaxFee = uint64(limit) }
				r := m.start(limited)
				for push := range 4 {
					usd, rpc := strconv.Itoa(3000+100*push), misleadingRPC(random)
					row := m.row(usd)
					r.rpc.set(rpc)
					r.give(row)
					m.baseFee.Store(share(2 * base))
					m.minTip.Store(share(2 * limit))
					m.wait(time.Duration(random.IntN(8)) * ethereumBlock)
					if random.IntN(4) == 0 {
						r.stop()
						m.paidBy(r)
						r = m.startWithRPC(rpc, limited)
						r.give(row)
					}

					tip := share(limit - base)
					m.baseFee.Store(base)
					m.minTip.Store(tip)
					m.chain.outside(func() { m.eth.TxPool().SetGasTip(big.NewInt(tip * random.Int64N(2))) })
					for m.wait(ethereumBlock); m.head().BaseFee.Int64()+tip > limit; {
						m.wait(ethereumBlock)
					}
					r.expectWithin(13*ethereumBlock, usd)
				}
				m.paidBy(r)
			})
		})
	}
}
