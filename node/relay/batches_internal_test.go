//go:build !race

// These tests are slow, and give the race detector no coverage that the other tests don't.

package relay

import (
	"fmt"
	"math/big"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// Prices that don't fit in one transaction are split across several, and the relay stays ready meanwhile.
func TestManyPairsAreSplitIntoBatches(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	const manyPairs = 400 // a contract can have 500 feeds, and the world has one already
	with(t, func(w *world) {
		r := w.start(pairs(manyPairs))
		r.give(w.rows(3000, r.Pairs)...)
		w.wait(40 * time.Second)
		r.expectReady("after the first prices")
		r.give(w.rows(6000, r.Pairs)...)
		r.stayReady(35 * time.Second)
		r.expectNoWarning()
		last := w.latest(r.Pairs[manyPairs-1])
		if w.paid() != 2*manyPairs/sender.MaxPrices || last != fmt.Sprintf("%d.00", 6000+manyPairs-1) {
			w.t.Errorf("got %d transactions and a last price of %s, want %d and %d.00",
				w.paid(), last, 2*manyPairs/sender.MaxPrices, 6000+manyPairs-1)
		}
	})
}

// Each limit allows only some of the 70 initial prices in one transaction. All prices keep moving, and no pair may
// starve.
func TestChainAndRPCLimitsShrinkBatch(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	longerThan := func(bytes int, fault rpcHandler) rpcHandler {
		return on(sendMethod, func(c *call) rpcResponse {
			if len(c.tx().Data()) > bytes {
				return fault(c)
			}
			return c.pass()
		})
	}
	defaults := func(*node.Config, *ethconfig.Config) {}
	feeCap := func(_ *node.Config, chain *ethconfig.Config) { chain.RPCTxFeeCap = 0.02 }
	lowCallLimit := on("eth_estimateGas", func(c *call) rpcResponse {
		limited := *c
		limited.Params = withGasLimit(c.Params, 1_000_000)
		return limited.pass()
	})
	highTip := on("eth_maxPriorityFeePerGas", func(*call) rpcResponse { return result("0x400000000") })
	for name, test := range map[string]struct {
		chain   chainOption
		handler rpcHandler
	}{
		"block gas limit":    {simulated.WithBlockGasLimit(5_000_000), estimateTimes(300)},
		"call gas limit":     {defaults, lowCallLimit},
		"RPC fee cap":        {feeCap, highTip},
		"transaction size":   {defaults, longerThan(8000, reject("oversized data"))},
		"HTTP body size":     {defaults, longerThan(8000, respond(http.StatusRequestEntityTooLarge, ""))},
		"unrecognized error": {defaults, longerThan(8000, reject("no"))},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithRPC(test.handler, pairs(70))
				for i := range 6 {
					r.give(w.rows(3000+1000*i, r.Pairs)...)
					w.wait(busyInterval)
				}
				r.expectAllPairs()
				if r.log.count(`prices=70 `) > 0 {
					w.t.Error("all 70 prices were sent in one transaction, want the limit to force a smaller batch")
				}
			}, test.chain)
		})
	}
}

// The balance or the daily limit covers only some of the prices, and those must still arrive.
func TestLowFundsShrinkBatch(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	for _, wantText := range []string{"fund the relay account", "GP_RELAYMAXSPEND"} {
		t.Run(wantText, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				budget := new(big.Int).Mul(w.head().BaseFee, big.NewInt(600_000))
				r := w.start(pairs(100), func(o *Options) {
					if wantText == "GP_RELAYMAXSPEND" {
						o.MaxSpend = budget
						return
					}
					o.Key = keysOf(w.t, "e")[0]
					w.transfer(common.Address(o.Key.Address()), budget)
				})
				r.give(w.rows(3000, r.Pairs)...)
				w.wait(2 * settle)
				if w.latest(r.Pairs[0]) == "none" {
					w.t.Errorf("%s has no price, want a partial batch to deliver it:\n%s", r.Pairs[0], r.log)
				}
			})
		})
	}
}

func (w *world) transfer(to common.Address, wei *big.Int) {
	nonce, err := w.client.NonceAt(w.t.Context(), w.owner.From, nil)
	w.check(err)
	tx, err := w.owner.Signer(w.owner.From, types.NewTx(&types.LegacyTx{
		Nonce: nonce, To: &to, Value: wei, Gas: params.TxGas, GasPrice: big.NewInt(params.GWei),
	}))
	w.check(err)
	w.check(w.client.SendTransaction(w.t.Context(), tx))
	w.wait(2 * time.Second)
}

// The relay whose turn it is needs several blocks to send all batches. The others must not pay for the same
// batches meanwhile.
func TestRelaysPayForEachBatchOnce(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	for name, alive := range map[string][]int{"all": {0, 1, 2}, "the first is dead": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				const batches = 4
				w.addFeeds(storetest.Pairs(batches * sender.MaxPrices)...)
				rows := w.rows(3000, storetest.Pairs(batches*sender.MaxPrices))
				others := forge.Addresses(w.payers)
				var relays []*running
				for _, key := range w.payers {
					r := w.start(pairs(len(rows)), func(o *Options) {
						o.Key = key
						o.Others = others
					})
					if slices.Contains(alive, r.place(rows[0].Round())) {
						relays = append(relays, r)
						r.give(rows...)
					}
				}
				w.wait((batches + 4) * busyInterval)
				relays[0].expectReady("after all batches")
				if w.paid() != batches {
					w.t.Errorf("mined transactions = %d, want %d", w.paid(), batches)
				}
			})
		})
	}
}

// A full batch needs about 2 million gas, so only a chain with smaller gas units reaches the cap.
func TestLargeBatchesPassEthereumsGasCap(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	dropping := func(others rpcHandler) rpcHandler { return faultIf(isAboveGasCap, lose, others) }
	failingEstimate := on("eth_estimateGas", func(c *call) rpcResponse { // as if gas cost 12 times as much
		limited := *c
		limited.Params = withGasLimit(c.Params, params.MaxTxGas/12)
		return estimateTimes(1200)(&limited)
	})
	for name, test := range map[string]struct {
		rpc    rpcHandler
		within time.Duration
	}{
		"margin exceeds the cap":          {estimateTimes(760), settle},
		"margin exceeds the cap, dropped": {dropping(estimateTimes(760)), settle},
		"estimate exceeds the cap":        {estimateTimes(1200), settle},
		"estimate exceeds it, dropped":    {dropping(estimateTimes(1200)), settle},
		"estimate fails":                  {failingEstimate, settle},
		"small gas units":                 {estimateTimes(5600), time.Minute},
		"small gas units, dropped":        {dropping(estimateTimes(5600)), 4 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithRPC(test.rpc, pairs(sender.MaxPrices))
				for end := time.Now().Add(test.within); time.Now().Before(end); w.wait(settle) {
					r.give(w.rows(3000, r.Pairs)...)
				}
				for _, pair := range r.Pairs {
					if w.latest(pair) == "none" {
						w.t.Fatalf("%s has no price after %s:\n%s", pair, test.within, r.log)
					}
				}
				if w.paid() < 2 {
					w.t.Errorf("got %d transactions, want the cap to force several", w.paid())
				}
			}, simulated.WithBlockGasLimit(400_000_000))
		})
	}
}

// The budget in the relay's startup log is fitted to these rules.
func TestFullBatchFitsOneTransactionUnderAmsterdam(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	amsterdam := func(_ *node.Config, chain *ethconfig.Config) { chain.Genesis.Config.AmsterdamTime = new(uint64) }
	with(t, func(w *world) {
		r := w.start(pairs(sender.MaxPrices))
		r.give(w.rows(3000, r.Pairs)...)
		w.wait(settle)
		r.expectAllPairs()
		if w.paid() != 1 {
			w.t.Errorf("got %d transactions, want 1", w.paid())
		}
	}, amsterdam, simulated.WithBlockGasLimit(400_000_000))
}
