package relay

import (
	"fmt"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/global"
)

// twice has a weather for the first two transactions.
func twice(bad weather) weather {
	var sent atomic.Int32
	return on(sendMethod, func(c *call) answer {
		if sent.Add(1) <= 2 {
			return bad(c)
		}
		return c.pass()
	})
}

// withoutPool is an RPC that does not say which transactions it has.
func withoutPool(other weather) weather {
	return func(c *call) answer {
		if c.Method == "eth_getTransactionByHash" {
			return refuse("the method does not exist")(c)
		}
		return other(c)
	}
}

func perMilleMore(before, after *big.Int) int64 {
	more := new(big.Int).Sub(after, before)
	return more.Mul(more, big.NewInt(1000)).Div(more, before).Int64()
}

// Only a transaction that the pool holds is outbid, by 12.5 %.
func TestOutbidding(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		weather weather
		more    int64 // per mille
	}{
		"taken, and the pool can't be asked": {withoutPool(twice(lose)), 125},
		"taken, and not in the pool":         {twice(lose), 0},
		"already known":                      {twice(refuse("already known")), 125},
		"the pool holds another":             {twice(refuse("replacement transaction underpriced")), 125},
		"refused":                            {withoutPool(twice(refuse("limit exceeded"))), 0},
		"not answered":                       {withoutPool(twice(respond(http.StatusTooManyRequests, ""))), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				r := w.startIn(test.weather, withoutReceipts)
				w.deliver("3000", r)
				w.wait(settle)
				w.expect("after two", "3000.00", 1)
				sent := r.rpc.sent()
				if len(sent) != 3 {
					w.t.Fatalf("%d transactions, want 3", len(sent))
				}
				for i, tx := range sent[1:] {
					tip := perMilleMore(sent[i].GasTipCap(), tx.GasTipCap())
					fee := perMilleMore(sent[i].GasFeeCap(), tx.GasFeeCap())
					if tip != test.more || max(fee, 0) != test.more || tx.Nonce() != 0 {
						w.t.Errorf("transaction %d offers %d and %d per mille more, want %d", i+2, tip, fee, test.more)
					}
				}
			})
		})
	}
}

// The real pool holds a transaction of an earlier process, and takes its replacement.
func TestTransactionOfEarlierProcess(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		one := w.row("3000")
		w.wait(time.Second)
		two := w.row("3100")
		w.wait(2 * time.Second)
		w.stalled.Store(true)
		earlier := w.start()
		earlier.give(one)
		w.wait(settle)
		earlier.stop()
		r := w.start()
		r.give(two)
		w.wait(settle)
		w.lag.Store(int64(2 * settle)) // without a gap between blocks the pool stays
		w.stalled.Store(false)
		w.wait(settle)
		w.expect("after the replacement", "3100.00", 1)
		expectWords(w.t, r.log.String(), "replacement transaction underpriced")
	})
}

func isFalling(before, after *types.Transaction) bool { return after.GasFeeCapCmp(before) < 0 }

// While nothing is mined, the offer grows up to a ceiling. Then it begins again with what the chain wants.
func TestGrowingOfferMeetsCeiling(t *testing.T) {
	t.Parallel()
	for _, ceiling := range []string{"GP_RELAYMAXFEE", "GP_RELAYMAXSPEND"} {
		t.Run(ceiling, func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				fee := 3 * w.head().BaseFee.Uint64()
				r := w.startIn(withoutPool(on(sendMethod, lose)), func(o *Options) {
					if ceiling == "GP_RELAYMAXFEE" {
						o.MaxFee = fee
					} else {
						o.MaxSpend = new(big.Int).SetUint64(fee * 170_000)
					}
				})
				r.give(w.row("3000"))
				w.wait(45 * time.Second)
				sent := r.rpc.sent()
				if !isFalling(sent[0], sent[len(sent)-1]) || isFalling(sent[0], sent[1]) {
					w.t.Errorf("want offers that rise, and then fall:\n%s", r.log)
				}
				for _, tx := range sent {
					if tx.GasFeeCap().Uint64() > r.MaxFee || tx.Cost().Cmp(r.MaxSpend) > 0 {
						w.t.Errorf("offered %s for each of %d gas", tx.GasFeeCap(), tx.Gas())
					}
				}
				r.rpc.set(fine)
				w.deliver("3000", r)
				w.expect("when nothing is lost", "3000.00", 1)
			})
		})
	}
}

// What is as high as a ceiling is paid, and no wei more.
func TestCeilingsToTheWei(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		row := w.row("3000")
		w.wait(2 * time.Second)
		w.stalled.Store(true)
		try := func(fee uint64, spend *big.Int) ([]*types.Transaction, string) {
			r := w.startIn(on(sendMethod, lose), func(o *Options) {
				o.MaxFee = fee
				o.MaxSpend = spend
			})
			defer r.stop()
			r.give(row)
			w.wait(busyInterval + 2*time.Second)
			return r.rpc.sent(), r.log.String()
		}
		much := big.NewInt(params.Ether)
		sent, _ := try(50*params.GWei, much)
		cost := sent[0].Cost()
		fee := w.head().BaseFee.Uint64() + sent[0].GasTipCap().Uint64()
		if sent, log := try(fee, much); len(sent) != 1 || sent[0].GasFeeCap().Uint64() != fee {
			w.t.Errorf("for just the fee: %s", log)
		}
		if sent, log := try(50*params.GWei, cost); len(sent) != 1 {
			w.t.Errorf("for just the cost: %s", log)
		}
		_, log := try(fee-1, much)
		expectWords(w.t, log, "GP_RELAYMAXFEE")
		_, log = try(50*params.GWei, new(big.Int).Sub(cost, big.NewInt(1)))
		expectWords(w.t, log, "GP_RELAYMAXSPEND")
	})
}

// The ceiling of a day holds across starts, also with a file of the first release, and ends with the day.
func TestSpending(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		dir := w.t.TempDir()
		path := filepath.Join(dir, fmt.Sprintf("relay-1337-%s.spent", w.payers[0].Address()))
		content := fmt.Sprintln(time.Now().Unix()/86400, 0, int64(params.Ether/2), int64(params.Ether))
		w.check(os.WriteFile(path, []byte(content), 0o600))
		inDir := func(o *Options) { o.DataDir = dir }
		r := w.startReady(inDir)
		r.stop()
		expectWords(w.t, r.log.String(), `msg="fees paid" transactions=1`, "today=0.5000")
		if spent := r.gauge("spent"); spent <= 0.5 || r.gauge("balance") >= 1 {
			w.t.Errorf("%g are spent, %g are left", spent, r.gauge("balance"))
		}

		written, err := os.ReadFile(path)
		w.check(err)
		_, err = fmt.Sscan(string(written), new(uint64), new(uint64), new(big.Int), new(big.Int))
		w.check(err) // earlier releases read the file this way after a rollback

		r = w.start(inDir, func(o *Options) { o.MaxSpend = big.NewInt(params.Ether / 2) })
		w.deliver("4000", r)
		w.expect("over the ceiling", "3000.00", 1)
		r.expectMissing("over the ceiling", "GP_RELAYMAXSPEND is 0.5")
		r.stop()
		w.skip(12 * time.Hour)
		r = w.start(inDir, func(o *Options) { o.MaxSpend = big.NewInt(params.Ether / 2) })
		w.deliver("4000", r)
		w.expect("the next day", "4000.00", 2)

		w.check(os.WriteFile(path, []byte("broken"), 0o600))
		w.deliver("5000", r)
		w.expect("with a broken file", "4000.00", 2)
		expectWords(w.t, r.log.String(), "delete the file to reset")
	})
}

// estimateTimes makes each estimate so many percent of the true one.
func estimateTimes(percent uint64) weather {
	return on("eth_estimateGas", func(c *call) answer {
		a := c.pass()
		var gas hexutil.Uint64
		if gas.UnmarshalJSON(a.Result) != nil {
			return a
		}
		return result(gas * hexutil.Uint64(percent) / 100)
	})
}

func TestRoomAboveEstimate(t *testing.T) {
	t.Parallel()
	for percent, paid := range map[uint64]int{85: 1, 70: 2} {
		t.Run(fmt.Sprint(percent), func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				r := w.startIn(estimateTimes(percent))
				w.deliver("3000", r)
				w.expect("with a low estimate", "3000.00", paid)
				if r.log.count(`reason="out of gas"`) != paid-1 {
					w.t.Error(r.log)
				}
			})
		})
	}
}

// The other relay gets into a block between this one's estimate and its transaction.
func TestRevertIsSaid(t *testing.T) {
	t.Parallel()
	withEachContract(t, func(w *world) {
		late := w.startIn(on(sendMethod, slow(2*time.Second)))
		w.deliver("3000", late, w.start(w.secondPayer))
		w.expect("after both", "3000.00", 2)
		late.expectReady("after both")
		cost := fmt.Sprintf("coins=%.9f", late.gauge("spent"))
		if late.log.count("transaction reverted") != 1 || late.log.count(cost) != 2 {
			w.t.Errorf("want the revert and the payment with %s:\n%s", cost, late.log)
		}
		expectWords(w.t, late.log.String(), "NothingNew")
	})
}

// An RPC whose estimates are far too low must not burn the day's coins in minutes.
func TestRevertsSlowDown(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.startIn(estimateTimes(25))
		r.give(w.row("3000"))
		global.Wait(w.t.Context(), 80*time.Second)
		r.expectMissing("after reverts", "transaction reverted: out of gas")
		if paid := w.paid(); paid < 3 || paid > 7 {
			w.t.Errorf("%d transactions", paid)
		}
	})
}

// A transaction is mined just before its replacement comes. That is no fault.
func TestReplacementComesTooLate(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		var first atomic.Pointer[call]
		r := w.startIn(on(sendMethod, func(c *call) answer {
			if first.CompareAndSwap(nil, c) {
				return lose(c)
			}
			first.Load().pass()
			return refuse("nonce too low")(c)
		}))
		w.deliver("3000", r)
		w.wait(busyInterval)
		w.expect("after both", "3000.00", 1)
		r.expectReady("after both")
		r.expectNoWarning()
	})
}

// The client returns an empty receipt with its error, and the status 0 of that is no revert.
func TestUnreadableReceipt(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		odd := func(*call) answer { return result(map[string]any{"status": true}) }
		r := w.startIn(on("eth_getTransactionReceipt", odd))
		w.deliver("3000", r)
		r.expectReady("with an odd receipt")
		r.expectNoWarning()
	})
}
