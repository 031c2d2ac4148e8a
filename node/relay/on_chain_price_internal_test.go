package relay

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/test/skip"
)

// store submits a price to the contract directly, so that no relay receives it from a node.
func (w *world) store(usd string, age time.Duration) {
	w.t.Helper()
	report, err := contracts.NewReport([]consensus.Row{w.rowAt(time.Now().Add(-age), usd, "abc")})
	w.check(err)
	sender := *w.owner
	sender.GasLimit = 300_000 // skips the estimate, which fails if a relay was faster
	_, err = w.contract.Transact(&sender, "update", report)
	w.check(err)
}

// signEvery5s has the nodes sign $3,000 every five seconds, and calls each once per second.
func (r *running) signEvery5s(seconds int, each func(second int)) {
	for second := range seconds {
		if second%5 == 0 {
			r.give(r.world.row("3000"))
		}
		each(second)
		r.world.wait(time.Second)
	}
}

// An attacker with stolen keys keeps storing $1. Neither new rounds nor brief periods with the right price may
// reset the deadline.
func TestForgedPriceFailsReadiness(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		rpc   rpcHandler
		age   time.Duration // age of the forged round
		every int           // seconds
	}{
		"in every block":           {passThrough, time.Second, 1},
		"alternating with a relay": {passThrough, time.Second, 10},
		"behind the nodes' rounds": {on(sendMethod, lose), 9 * time.Second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name != "alternating with a relay" {
				skip.UnlessSlow(t)
			}
			with(t, func(w *world) {
				r := w.startReady()
				r.rpc.set(test.rpc)
				r.signEvery5s(65, func(second int) {
					if second%test.every == 1%test.every {
						w.store("1", test.age)
					}
					if second > 40 {
						r.expectNotReady("with forged prices", "differs from the nodes'")
					}
				})
				r.rpc.set(passThrough)
				r.signEvery5s(45, func(int) {})
				r.expectReady("after the last forged price")
			})
		})
	}
}

func TestForgedPriceFailsReadinessAfterRestart(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		honest := w.row("3000")
		w.wait(3 * time.Second)
		w.store("1", 2*time.Second)
		w.wait(2 * time.Second)
		r := w.start()
		r.give(honest)
		for range 40 {
			if len(r.Ready()) == 0 {
				w.t.Fatal("ready while the contract holds $1")
			}
			w.wait(time.Second)
		}
		r.expectNotReady("after a restart", "% off", "differs from the nodes'")
	})
}

// Another relay's node can be faster than ours, and a round can have two certificates.
func TestHonestPriceFromElsewhereStaysReady(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady(func(o *Options) { o.Threshold = 0 })
		w.skip(idleInterval - 2*settle)
		w.store("3100", 2*time.Second)
		late := w.rowAt(time.Now().Add(-2*time.Second), "3101", "abc")
		r.stayReady(2 * settle)
		r.give(late)
		r.stayReady(2 * usualDeliveryTime)
		r.expectNoWarning()
		w.expect("with two certificates", "3100.00", 1)
	})
}

// Each signer change drops the due price from the cache, but the contract is still behind.
func TestSignerChangesDoNotResetDeadline(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		r.rpc.set(on(sendMethod, lose))
		for i := range 6 {
			r.give(w.rowAt(time.Now(), "4000", []string{"abc", "cde"}[i%2]))
			w.wait(5 * time.Second)
			w.configure([]string{"3bcde", "3abcd"}[i%2])
			w.wait(5 * time.Second)
			if i >= 2 {
				r.expectNotReady("after a signer change", "dropped after a signer change")
			}
		}
		w.skip(testMaxAge * time.Second)
		w.deliver("3001", r)
		r.expectReady("when the price has come back")
	})
}

func TestFastChainClockIsNotBlamedOnNodes(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	for name, test := range map[string]struct {
		ahead time.Duration
		usd   string
	}{
		"a price is due":  {5 * time.Minute, "4000"},
		"no price is due": {2 * time.Hour, "3000"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startReady()
				w.lag.Store(-int64(test.ahead))
				for range 9 {
					w.deliver(test.usd, r)
				}
				r.expectNotReady("with the clock ahead", "the chain's clock is", "ahead")
				if strings.Contains(r.log.String(), "the nodes") {
					w.t.Errorf("the log blames the nodes:\n%s", r.log)
				}
			})
		})
	}
}

// In a volatile market, another relay's faster node keeps the contract ahead of this relay's prices.
func TestSlowerNodeDoesNotFailReadiness(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		both := func(o *Options) { o.Others = []signing.Address{w.payers[0].Address(), w.payers[1].Address()} }
		fast, slow := w.start(both), w.start(both, w.secondPayer)
		w.deliver("3000", fast, slow)
		w.wait(50 * time.Second) // so that the next idle poll falls into the lag
		for round := range 12 {
			row := w.row(strconv.Itoa(3030 + 40*round))
			fast.give(row)
			w.wait(10 * time.Second)
			slow.expectReady("before its node has the price")
			slow.give(row)
			w.wait(5 * time.Second)
		}
	})
}
