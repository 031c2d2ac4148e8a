package relay

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"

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
				w.skip(idleInterval) // the last poll may have had the fault
				if got, want := r.gauge("spent"), w.feesPaid(); got != want || w.latest("ETH-USD") != "4200.00" {
					w.t.Errorf("counted %g with price %s, want %g and 4200.00:\n%s", got, w.latest("ETH-USD"), want, r.log)
				}
			})
		})
	}
}

// charging imitates a rollup, which takes a fee on top of gas from the account for each transaction.
func (w *world) charging(fee int64, next rpcHandler) rpcHandler {
	return func(c *call) rpcResponse {
		if c.Method != "eth_getBalance" {
			return next(c)
		}
		var balance hexutil.Big
		var nonce hexutil.Uint64
		lookup := *c
		lookup.Method = "eth_getTransactionCount"
		w.check(errors.Join(json.Unmarshal(c.pass().Result, &balance), json.Unmarshal(lookup.pass().Result, &nonce)))
		return result((*hexutil.Big)(new(big.Int).Sub(balance.ToInt(), big.NewInt(fee*int64(nonce)))))
	}
}

func withDataFee(fee uint64) rpcHandler {
	return withReceiptFields(map[string]any{"l1Fee": hexutil.Uint64(fee)})
}

// The daily limit is 0.01, and five prices are due in turn.
func TestSpendingIsWhatLeftTheAccount(t *testing.T) {
	t.Parallel()
	const milli = params.Ether / 1000
	for name, test := range map[string]struct {
		charged  int64
		receipts rpcHandler
		pushes   int
	}{
		"data fee":                  {4 * milli, withDataFee(4 * milli), 3},
		"data fee over the limit":   {20 * milli, withDataFee(20 * milli), 1},
		"data fee and a tiny other": {11*milli + 1000, withDataFee(11 * milli), 1},
		"fee that receipts omit":    {4 * milli, passThrough, 3},
		"false data fee":            {0, withDataFee(params.Ether), 5},
		"no receipts":               {0, on(receiptMethod, reject("the method does not exist")), 5},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithRPC(w.charging(test.charged, test.receipts), func(o *Options) { o.MaxSpend = big.NewInt(10 * milli) })
				for i := range 5 {
					w.deliver(strconv.Itoa(3000+100*i), r)
				}
				want := w.feesPaid() + spending.Ether(big.NewInt(test.charged))*float64(w.paid())
				if got := r.gauge("spent"); math.Abs(got-want) > 1e-12 || w.paid() != test.pushes {
					w.t.Errorf("counted %g for %d pushes, want %g for %d:\n%s", got, w.paid(), want, test.pushes, r.log)
				}
			})
		})
	}
}

// The provider's balance shows a data fee only once the receipt has been requested, and a price is always due.
func TestDataFeeCountsIfTheBalanceLagsBehindTheReceipt(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		const fee = params.Ether / 250
		var receipts atomic.Int64
		r := w.startWithRPC(func(c *call) rpcResponse {
			if c.Method == receiptMethod {
				receipts.Add(1)
			}
			if c.Method == "eth_getBalance" {
				var balance hexutil.Big
				w.check(json.Unmarshal(c.pass().Result, &balance))
				return result(hexutil.Uint64(balance.ToInt().Int64() - fee*receipts.Load()))
			}
			return withDataFee(fee)(c)
		}, func(o *Options) { o.MaxSpend = big.NewInt(params.Ether / 100) })
		w.moveEachSecond(3*settle, func() {}, r)
		if w.paid() != 3 {
			w.t.Errorf("paid for %d pushes, want 3:\n%s", w.paid(), r.log)
		}
	})
}

// The first provider invents a fee of half the daily limit, in both its receipts and its balances.
func TestSpareCorrectsAFalseFee(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		const fee = params.Ether / 20
		r := w.startWithProviders([]rpcHandler{w.charging(fee, withDataFee(fee)), passThrough},
			func(o *Options) { o.MaxSpend = big.NewInt(2 * fee) })
		for i := range 4 {
			w.deliver(strconv.Itoa(3000+100*i), r.running)
		}
		w.expect("despite the false fees", "3300.00", 4)
	})
}

func TestPushThatAReorgUndoesIsNotCounted(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start()
		for i := range 3 {
			fork := w.head().Hash()
			w.deliver(strconv.Itoa(3000+100*i), r)
			w.backend.outside(func() { w.check(w.backend.Fork(fork)) })
			w.skip(2 * time.Second) // which also empties the mempool
		}
		w.deliver("4000", r)
		w.wait(settle)
		if got, want := r.gauge("spent"), w.feesPaid(); got != want || w.latest("ETH-USD") != "4000.00" {
			w.t.Errorf("counted %g with price %s, want %g and 4000.00:\n%s", got, w.latest("ETH-USD"), want, r.log)
		}
	})
}

// The spare has stalled at a used nonce, and acknowledges the transactions that its lane keeps sending.
func TestStalledSpareUsesNoBudget(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		block := w.head().Number.Uint64()
		w.startReady().stop()
		before := w.feesPaid()
		r := w.startWithProviders([]rpcHandler{passThrough, at(func() uint64 { return block })})
		w.deliver("2700", r.running)
		w.wait(2 * idleInterval)
		got, want := r.gauge("spent"), w.feesPaid()-before
		if math.Abs(got-want) > 1e-12 || len(r.rpcs[1].sent()) == 0 {
			w.t.Errorf("counted %g after the spare's %d transactions, want %g after some", got, len(r.rpcs[1].sent()), want)
		}
	})
}

// Without a usable receipt or balance, a transaction counts at its maximum possible cost.
func TestSpendingAssumesMaxCostWithoutEvidence(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]rpcHandler{
		"unsupported": reject("the method does not exist"),
		"absurd":      withField("gasUsed", hexutil.Uint64(math.MaxInt64)),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithRPC(w.charging(-params.Ether/10, on(receiptMethod, fault))) // a deposit hides the drop
				w.deliver("3000", r)
				r.rpc.set(w.charging(-params.Ether/10, withoutReceipts(on(sendMethod, func(c *call) rpcResponse {
					if c.tx().Nonce() > 0 {
						return lose(c)
					}
					return c.pass()
				}))))
				w.deliver("2700", r) // its rejection proves that the first nonce is used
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
			r.wakeLanes()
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
		expectContains(w.t, w.start(limit).log.String(), "pushes=13 pairs=1 gas_per_push=75300")
		expectContains(w.t, w.start(limit, pairs(10)).log.String(), "pushes=2 pairs=10 gas_per_push=382200")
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
		r := w.startWithRPC(w.charging(params.Ether/10, withDataFee(params.Ether/10)))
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

// The operator withdraws funds with the nonce of a lost push, on a rollup whose receipts omit a small fee.
func TestWithdrawalIsNoFee(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		const fee = params.Ether / 10_000
		r := w.startWithRPC(w.charging(fee, passThrough), func(o *Options) { o.MaxSpend = big.NewInt(params.Ether / 20) })
		w.deliver("3000", r)
		r.rpc.set(w.charging(fee, on(sendMethod, lose)))
		w.deliver("2700", r)
		w.withdraw(params.Ether / 2)
		w.wait(settle)
		r.rpc.set(w.charging(fee, passThrough))
		w.deliver("2400", r)
		if got := r.gauge("spent"); got > 0.002 || w.latest("ETH-USD") != "2400.00" {
			w.t.Errorf("counted %g with price %s, want at most 0.002 and 2400.00:\n%s", got, w.latest("ETH-USD"), r.log)
		}
	})
}

// withdraw sends funds from the first payer to the contract's owner, as another program would.
func (w *world) withdraw(wei int64) {
	secret := w.payers[0].Secret()
	options := bind.NewKeyedTransactor(crypto.ToECDSAUnsafe(secret[:]), params.AllDevChainProtocolChanges.ChainID)
	options.Value, options.GasLimit = big.NewInt(wei), params.TxGas
	_, err := bind.NewBoundContract(w.owner.From, abi.ABI{}, w.client, w.client, w.client).RawTransact(options, nil)
	w.check(err)
}

// The spare is down while the first provider pushes, and then reads the receipts of yesterday's pushes.
func TestRecoveredSpareCountsNoPushAgain(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		w.skip(12*time.Hour - time.Minute)
		r := w.startWithSpare()
		r.rpcs[1].set(respond(http.StatusBadGateway, ""))
		w.deliver("2700", r.running)
		w.skip(time.Minute)
		r.rpcs[1].set(passThrough)
		w.wait(3 * idleInterval)
		if got := r.gauge("spent"); got != 0 {
			w.t.Errorf("counted %g after midnight, want 0", got)
		}
	})
}
