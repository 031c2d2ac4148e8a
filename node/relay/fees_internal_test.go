package relay

import (
	"encoding/json"
	"maps"
	"strconv"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/test/skip"
)

// withReceiptFields adds fields to every receipt.
func withReceiptFields(fields map[string]any) rpcHandler {
	return on("eth_getTransactionReceipt", func(c *call) rpcResponse {
		var receipt map[string]any
		if _ = json.Unmarshal(c.pass().Result, &receipt); receipt != nil {
			maps.Copy(receipt, fields)
		}
		return result(receipt)
	})
}

// chargingGasLimit imitates Monad, whose receipts report the whole gas limit as used.
func chargingGasLimit(other rpcHandler) rpcHandler {
	return func(c *call) rpcResponse {
		if c.Method != "eth_getTransactionReceipt" {
			return other(c)
		}
		lookup := *c
		lookup.Method = "eth_getTransactionByHash"
		var tx struct{ Gas string }
		_ = json.Unmarshal(lookup.pass().Result, &tx)
		return withReceiptFields(map[string]any{"gasUsed": tx.Gas})(c)
	}
}

// Another relay's transaction is mined between this relay's estimate and its transaction.
func TestLostRaceIsNotOutOfGasWhenGasLimitIsCharged(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		late := w.startWithRPC(chargingGasLimit(on(sendMethod, slow(2*time.Second))))
		w.deliver("3000", late, w.start(w.secondPayer))
		w.expect("after both", "3000.00", 2)
		if got := late.log.count(`reason="rejected by the contract: NothingNew"`); got != 1 {
			w.t.Errorf("got %d reverts with NothingNew, want 1:\n%s", got, late.log)
		}
	})
}

func TestOutOfGasRaisesMargin(t *testing.T) {
	t.Parallel()
	withoutReplay := func(c *call) rpcResponse {
		var message struct{ From common.Address }
		if c.Method == "eth_call" && json.Unmarshal(c.Params[0], &message) == nil && message.From != (common.Address{}) {
			return reject("missing trie node")(c)
		}
		return estimateTimes(70)(c)
	}
	for name, rpc := range map[string]rpcHandler{
		"gas limit is charged": chargingGasLimit(estimateTimes(70)),
		"replay fails":         withoutReplay,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithRPC(rpc)
				w.deliver("3000", r)
				w.wait(settle) // a failed replay is retried
				w.expect("with a low estimate", "3000.00", 2)
				if got := r.log.count(`reason="out of gas"`); got != 1 {
					w.t.Errorf("got %d out-of-gas reverts, want 1:\n%s", got, r.log)
				}
			})
		})
	}
}

// One low estimate doubles the margin to 50%. All later estimates are 200,000 gas, which is enough.
func TestGasMarginReturnsToInitialValue(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		r := w.startWithRPC(chargingGasLimit(estimateTimes(70)))
		w.deliver("3000", r)
		w.expect("with a low estimate", "3000.00", 2)
		r.rpc.set(chargingGasLimit(on("eth_estimateGas", returning("0x30d40"))))
		for i := range 30 {
			w.deliver(strconv.Itoa(3100+100*i), r)
		}
		w.expect("with good estimates", "6000.00", 32)
		sent := r.rpc.sent()
		if got, want := sent[len(sent)-1].Gas(), uint64(250_000); got != want {
			w.t.Errorf("got a gas limit of %d after 30 successes, want %d", got, want)
		}
	})
}

// If the margin fell as fast as it rises, every other transaction would run out of gas.
func TestPersistentlyLowEstimatesRarelyRevert(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		r := w.startWithRPC(estimateTimes(70))
		for i := range 30 {
			w.deliver(strconv.Itoa(3000+100*i), r)
		}
		if got := r.log.count("transaction reverted"); got > 2 || w.latest("ETH-USD") != "5900.00" {
			w.t.Errorf("got %d reverts and price %s, want at most 2 and 5900.00", got, w.latest("ETH-USD"))
		}
	})
}
