//go:build !race

// These tests take long, and would show the race detector nothing that the others don't.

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
	"github.com/gossip-price/gossip-price/test/storetest"
)

// expectAllPairs wants a price of each of a relay's pairs in the contract.
func (r *running) expectAllPairs() {
	r.world.t.Helper()
	for _, pair := range r.Pairs {
		if r.world.latest(pair) == "none" {
			r.world.t.Fatalf("%s has no price:\n%s", pair, r.log)
		}
	}
}

// More prices than a transaction has room for go in several, and the time for that is allowed.
func TestMorePairsThanFit(t *testing.T) {
	t.Parallel()
	const manyPairs = 1000 // the documented limit
	with(t, newContract, func(w *world) {
		r := w.start(pairs(manyPairs))
		r.give(w.rows(3000, r.Pairs)...)
		w.wait(40 * time.Second)
		r.expectReady("after the first prices")
		r.give(w.rows(6000, r.Pairs)...)
		r.stayReady(35 * time.Second)
		r.expectNoWarning()
		last := w.latest(r.Pairs[manyPairs-1])
		if w.paid() != 2*manyPairs/sender.MaxPrices || last != fmt.Sprintf("%d.00", 6000+manyPairs-1) {
			w.t.Errorf("%d transactions, and the last pair has %s", w.paid(), last)
		}
	})
}

// Each ceiling has room for some of 70 first prices. All prices move all the time, and none starves.
func TestCeilingsShrinkBatch(t *testing.T) {
	t.Parallel()
	longerThan := func(bytes int, bad weather) weather {
		return on(sendMethod, func(c *call) answer {
			if len(c.tx().Data()) > bytes {
				return bad(c)
			}
			return c.pass()
		})
	}
	usual := func(*node.Config, *ethconfig.Config) {}
	feeCap := func(_ *node.Config, chain *ethconfig.Config) { chain.RPCTxFeeCap = 0.02 }
	highTip := on("eth_maxPriorityFeePerGas", func(*call) answer { return result("0x100000000") })
	for name, test := range map[string]struct {
		chain   chainOption
		weather weather
	}{
		"gas of a block":     {simulated.WithBlockGasLimit(5_000_000), fine},
		"gas of a call":      {simulated.WithCallGasLimit(5_000_000), fine},
		"fee cap of the RPC": {feeCap, highTip},
		"size":               {usual, longerThan(8000, refuse("oversized data"))},
		"size for HTTP":      {usual, longerThan(8000, respond(http.StatusRequestEntityTooLarge, ""))},
		"unknown words":      {usual, longerThan(8000, refuse("no"))},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				r := w.startIn(test.weather, pairs(70))
				for i := range 6 {
					r.give(w.rows(3000+1000*i, r.Pairs)...)
					w.wait(busyInterval)
				}
				r.expectAllPairs()
				if r.log.count(`msg="transaction sent" pair=COIN0000-USD price=3000 prices=70`) > 0 {
					w.t.Error("the ceiling has room for all")
				}
			}, test.chain)
		})
	}
}

// The coins suffice for some prices, and those arrive.
func TestCoinsShrinkBatch(t *testing.T) {
	t.Parallel()
	for _, says := range []string{"fund the relay account", "GP_RELAYMAXSPEND"} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				little := new(big.Int).Mul(w.head().BaseFee, big.NewInt(600_000))
				r := w.start(pairs(100), func(o *Options) {
					if says == "GP_RELAYMAXSPEND" {
						o.MaxSpend = little
						return
					}
					o.Key = keysOf(w.t, "e")[0]
					w.transfer(common.Address(o.Key.Address()), little)
				})
				r.give(w.rows(3000, r.Pairs)...)
				w.wait(2 * settle)
				if w.latest(r.Pairs[0]) == "none" {
					w.t.Errorf("nothing arrived:\n%s", r.log)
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

// The relay whose turn it is needs many blocks for many batches. The others don't pay for the same ones.
func TestRelaysShareManyBatches(t *testing.T) {
	t.Parallel()
	for name, alive := range map[string][]int{"all": {0, 1, 2}, "the first is dead": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				const batches = 5
				rows := w.rows(3000, storetest.Pairs(batches*sender.MaxPrices))
				others := forge.Addresses(w.payers)
				var relays []*running
				for _, key := range w.payers {
					r := w.start(pairs(len(rows)), func(o *Options) {
						o.Key = key
						o.Others = others
					})
					if slices.Contains(alive, int(r.relaysBefore(rows[0].Round()))) {
						relays = append(relays, r)
						r.give(rows...)
					}
				}
				w.wait((batches + 4) * busyInterval)
				relays[0].expectReady("after all batches")
				if w.paid() != batches {
					w.t.Errorf("%d transactions for %d batches", w.paid(), batches)
				}
			})
		})
	}
}
