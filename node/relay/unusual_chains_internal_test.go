package relay

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/skip"
)

// faultIf applies a fault to some transactions, and leaves all other calls to another handler.
func faultIf(isFaulty func(*types.Transaction) bool, fault, others rpcHandler) rpcHandler {
	return func(c *call) rpcResponse {
		if tx := c.tx(); tx != nil && isFaulty(tx) {
			return fault(c)
		}
		return others(c)
	}
}

// The RPC loses the first transaction, and allows no higher tip.
func TestLostTransactionIsSentAgainIfRaisesAreRejected(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]rpcHandler{
		"mentions the price": reject("Gas price not 0"),
		"gives no reason":    reject("no"),
		"HTTP status":        respond(http.StatusBadRequest, "no"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				var first atomic.Pointer[types.Transaction]
				isFirst := func(tx *types.Transaction) bool { return first.CompareAndSwap(nil, tx) }
				isRaised := func(tx *types.Transaction) bool { return tx.GasTipCapCmp(first.Load()) > 0 }
				r := w.startWithRPC(faultIf(isFirst, lose, faultIf(isRaised, fault, passThrough)))
				w.deliver("3000", r)
				w.expect("after one lost transaction", "3000.00", 1)
				r.expectNoWarning()
			})
		})
	}
}

// The relay takes this rejection for a demand to pay more, although only a smaller batch helps.
func TestBatchShrinksIfNoBidIsAccepted(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	with(t, func(w *world) {
		isLarge := func(tx *types.Transaction) bool { return tx.Gas() > 200_000 }
		r := w.startWithRPC(faultIf(isLarge, reject("total fee not allowed"), passThrough), pairs(2))
		r.give(w.rows(3000, r.Pairs)...)
		w.wait(time.Minute)
		if got := w.latest(r.Pairs[1]); got != "3001.00" {
			w.t.Errorf("got price %s, want 3001.00:\n%s", got, r.log)
		}
	})
}

// withGasLimit adds a gas limit to the parameters of a call or an estimate.
func withGasLimit(parameters []json.RawMessage, gas uint64) []json.RawMessage {
	var message map[string]any
	_ = json.Unmarshal(parameters[0], &message)
	message["gas"] = hexutil.Uint64(gas)
	return append([]json.RawMessage{result(message).Result}, parameters[1:]...)
}

func isAboveGasCap(tx *types.Transaction) bool { return tx.Gas() > params.MaxTxGas }

// As on Filecoin, gas units are tiny, and there is no cap per transaction.
func TestPricesShareATransactionIfGasUnitsAreSmall(t *testing.T) {
	t.Parallel()
	beforeOsaka := func(_ *node.Config, chain *ethconfig.Config) { chain.Genesis.Config.OsakaTime = nil }
	with(t, func(w *world) {
		r := w.startWithRPC(estimateTimes(300*100), pairs(3))
		r.give(w.rows(3000, r.Pairs)...)
		w.wait(settle)
		if got := w.latest(r.Pairs[2]); got != "3002.00" || w.paid() != 1 {
			w.t.Errorf("got price %s after %d transactions, want 3002.00 after 1:\n%s", got, w.paid(), r.log)
		}
	}, beforeOsaka, simulated.WithBlockGasLimit(10_000_000_000))
}

// On Arbitrum, another block can follow the push in the same second. The provider shows that as a block whose state is
// that of the push's block, and the chain then stays idle.
func TestPriceIsNotReadableInABlockWithTheSameTimestamp(t *testing.T) {
	t.Parallel()
	for _, isRestarted := range []bool{false, true} {
		t.Run(fmt.Sprint("restarted: ", isRestarted), func(t *testing.T) {
			t.Parallel()
			withFeeMarket(t, gwei, time.Second, func(m *feeMarket) {
				r := m.startReady()
				r.give(m.row("2400"))
				for m.paid() < 2 {
					m.wait(time.Second / 2)
				}
				m.quiet.Store(true)
				provider := withTwinOf(m.head().Number.Uint64())
				if r.rpc.set(provider); isRestarted {
					r.stop()
					r = m.startWithRPC(provider)
					r.give(m.row("2400"))
				}
				m.wait(settle)
				m.expect("without a later timestamp", "3000.00", 2)
				if isRestarted {
					r.expectChain(health.Failing, "20.00% off", "later timestamp")
				}
				m.wait(2 * settle)
				m.expect("after an empty transaction", "2400.00", 3)
				r.expectReady("after an empty transaction")
			})
		})
	}
}

// withTwinOf inserts a copy of a block after it.
func withTwinOf(block uint64) rpcHandler {
	return func(c *call) rpcResponse {
		isLatest := len(c.Params) > 0 && string(c.Params[0]) == `"latest"`
		for i, param := range c.Params {
			var number hexutil.Uint64
			if json.Unmarshal(param, &number) == nil && uint64(number) > block {
				c.Params[i] = result(number - 1).Result
			}
		}
		if isLatest {
			return inflated("number", 1)(c)
		}
		return c.pass()
	}
}
