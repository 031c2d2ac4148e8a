package relay

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
	"github.com/gossip-price/gossip-price/test/skip"
)

// feesPaid returns what the first payer has really paid, in ETH.
func (w *world) feesPaid() float64 {
	balance, err := w.client.BalanceAt(w.t.Context(), common.Address(w.payers[0].Address()), nil)
	w.check(err)
	return spending.Ether(balance.Sub(big.NewInt(params.Ether), balance))
}

// nth applies a fault to the nth call of a method only.
func nth(n int32, method string, fault rpcHandler) rpcHandler {
	var calls atomic.Int32
	return on(method, func(c *call) rpcResponse {
		if calls.Add(1) == n {
			return fault(c)
		}
		return c.pass()
	})
}

func returning(value any) rpcHandler { return func(*call) rpcResponse { return result(value) } }

// withField overwrites one field of the response.
func withField(name string, value any) rpcHandler {
	return func(c *call) rpcResponse {
		var object map[string]any
		_ = json.Unmarshal(c.pass().Result, &object)
		object[name] = value
		return result(object)
	}
}

func TestSpendingMatchesReceipts(t *testing.T) {
	t.Parallel()
	minedButRejected := func(c *call) rpcResponse {
		c.pass()
		return reject("nonce too low")(c)
	}
	for name, fault := range map[string]rpcHandler{
		"one zero balance":   nth(2, "eth_getBalance", returning("0x0")),
		"one high balance":   nth(2, "eth_getBalance", returning("0xffffffffffffffffff")),
		"one high nonce":     nth(1, "eth_getTransactionCount", returning("0x3e8")),
		"one low nonce":      nth(3, "eth_getTransactionCount", returning("0x0")),
		"one wrong date":     nth(2, "eth_getBlockByNumber", withField("timestamp", hexutil.Uint64(1000))),
		"one lost receipt":   nth(1, "eth_getTransactionReceipt", returning(nil)),
		"one lost send":      nth(1, sendMethod, lose),
		"mined but rejected": on(sendMethod, minedButRejected),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name != "mined but rejected" {
				skip.UnlessSlow(t)
			}
			with(t, func(w *world) {
				r := w.startReady()
				r.rpc.set(fault)
				for i := range 3 {
					w.deliver(strconv.Itoa(4000+100*i), r)
				}
				w.wait(settle)
				if got, want := r.gauge("spent"), w.feesPaid(); got != want || w.latest("ETH-USD") != "4200.00" {
					w.t.Errorf("counted %g with price %s, want %g and 4200.00:\n%s", got, w.latest("ETH-USD"), want, r.log)
				}
			})
		})
	}
}

// Rollups such as OP Mainnet and Base charge a data fee on top of gas, and report it in the receipt.
func TestSpendingIncludesDataFee(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	for l1Fee, want := range map[string]float64{
		"not a number":               0,
		"0x38d7ea4c68000":            0.001,
		"0xffffffffffffffffffffffff": 0.1, // one bad response must not use up the limit
	} {
		t.Run(l1Fee, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithRPC(on("eth_getTransactionReceipt", withField("l1Fee", l1Fee)),
					func(o *Options) { o.MaxSpend = big.NewInt(1e18) })
				w.deliver("3000", r)
				w.wait(settle)
				if got := r.gauge("spent") - w.feesPaid(); math.Abs(got-want) > 1e-12 {
					w.t.Errorf("counted a data fee of %g, want %g", got, want)
				}
			})
		})
	}
}

// Without a usable receipt, a transaction counts at its maximum possible cost.
func TestSpendingAssumesMaxCostWithoutReceipt(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]rpcHandler{
		"unsupported": reject("the method does not exist"),
		"absurd":      withField("gasUsed", hexutil.Uint64(math.MaxInt64)),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithRPC(on("eth_getTransactionReceipt", fault))
				w.deliver("3000", r)
				if got, want := r.gauge("spent"), spending.Ether(r.rpc.sent()[0].Cost()); got != want {
					w.t.Errorf("counted %g, want %g", got, want)
				}
			})
		})
	}
}

// The relay stops right after each transaction, so it never sees a receipt.
func TestRestartLoopDoesNotUndercountSpending(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		dir := w.t.TempDir()
		inDir := func(o *Options) { o.DataDir = dir }
		for i := range 4 {
			r := w.start(inDir)
			r.give(w.row(strconv.Itoa(3000 + 100*i)))
			w.wait(busyInterval + time.Second)
			r.stop()
		}
		w.expect("after the restarts", "3200.00", 4)
		if counted := w.start(inDir).gauge("spent"); counted < w.feesPaid() {
			w.t.Errorf("counted %g, want at least the %g paid", counted, w.feesPaid())
		}
	})
}

// A lagging server makes the relay sign the same transaction again, so it gets the same receipt twice.
func TestResentTransactionCountsOnce(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		row := w.row("3000")
		w.wait(2 * time.Second)
		w.stalled.Store(true)
		var responses sync.Map
		replay := func(c *call) rpcResponse {
			response, _ := responses.LoadOrStore(fmt.Sprintf("%s %s", c.Method, c.Params), c.pass())
			first, _ := response.(rpcResponse)
			return first
		}
		r := w.startWithRPC(replay)
		r.give(row)
		w.wait(busyInterval + time.Second)
		w.lag.Store(int64(busyInterval + time.Second)) // a gap between blocks would empty the mempool
		w.stalled.Store(false)
		for _, server := range []rpcHandler{passThrough, replay, passThrough} {
			r.rpc.set(server)
			global.Notify(r.wake)
			w.wait(settle)
		}
		if sent := r.rpc.sent(); len(sent) != 2 || sent[0].Hash() != sent[1].Hash() {
			w.t.Fatalf("want the same transaction twice:\n%s", r.log)
		}
		if got, want := r.gauge("spent"), w.feesPaid(); got != want {
			w.t.Errorf("counted %g, want the %g paid", got, want)
		}
	})
}

func TestStartupLogSaysHowManyPushesTheLimitsBuy(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		limit := func(o *Options) { o.MaxSpend = big.NewInt(params.Ether / 20) }
		expectContains(w.t, w.start(limit).log.String(), "pushes=16 pairs=1 gas_per_push=62200")
		w.asOwner("addFeed", "ETH-USD", uint8(8))
		expectContains(w.t, w.start(limit).log.String(), "pushes=14 pairs=1 gas_per_push=70500")
	})
}

func TestUnminedBidIsNotSpentAfterRestart(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		dir := w.t.TempDir()
		inDir := func(o *Options) { o.DataDir = dir }
		r := w.startWithRPC(on(sendMethod, lose), inDir)
		w.deliver("3000", r)
		r.stop()
		r = w.startReady(inDir)
		if got, want := r.gauge("spent"), w.feesPaid(); got != want {
			w.t.Errorf("counted %g, want the %g paid", got, want)
		}
	})
}

// Each push costs a little over a tenth of the daily limit.
func TestBudgetWarnsFromHalfOfTheLimitUntilMidnight(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		w.skip(12*time.Hour - 2*time.Minute)
		r := w.startWithRPC(withReceiptFields(map[string]any{"l1Fee": hexutil.Uint64(params.Ether / 10)}))
		warns := func() bool {
			return slices.ContainsFunc(r.Checks(), func(c health.Check) bool {
				return c.Name == "budget" && c.State == health.Warning
			})
		}
		for push := 1; push <= 6; push++ {
			w.deliver(strconv.Itoa(3000+100*push), r)
			r.expectReady("within the limit")
			if want := push >= 5; warns() != want {
				w.t.Errorf("after %d pushes: checks = %v, want a budget warning: %t", push, r.Checks(), want)
			}
		}
		if r.log.count("half of the daily limit") != 1 || r.gauge("max_spend") != 1 {
			w.t.Errorf("max_spend = %v, want 1, and one warning in the log:\n%s", r.gauge("max_spend"), r.log)
		}
		w.skip(3 * time.Minute)
		if warns() {
			w.t.Errorf("after midnight: checks = %v, want no budget warning", r.Checks())
		}
	})
}
