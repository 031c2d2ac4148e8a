package relay

import (
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/skip"
)

func TestHaltExcusesAnOldPriceOnlyWhileItIsReported(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		w.skip(2 * time.Hour)
		r.expectChain(health.Failing, "not sending new prices")

		r.update(func(s *nodeStatus) { s.haltedAt = map[price.Pair]time.Time{"ETH-USD": time.Now()} })
		r.stayReady(testMaxAge * time.Second)
		r.expectChain(health.OK, "halted: ETH-USD")
		if got := r.gauge("halted"); got != 1 {
			t.Errorf("halted gauge = %v during the halt, want 1", got)
		}

		w.skip(maxDeliveryTime)
		r.expectChain(health.Failing, "not sending new prices")
		if got := r.gauge("halted"); got != 0 {
			t.Errorf("halted gauge = %v after the halt, want 0", got)
		}
	})
}

func TestHaltExplainsAMissingPriceButDoesNotExcuseIt(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start()
		r.expectChain(health.Failing, "check that it is in the nodes' GP_PAIRS")
		r.update(func(s *nodeStatus) { s.haltedAt = map[price.Pair]time.Time{"ETH-USD": time.Now()} })
		r.expectChain(health.Failing, "the nodes report a halt")
	})
}

func TestHaltDoesNotExcuseALateDeliveryAfterIt(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		w.govern("configure", "3abcd", uint32(time.Hour.Seconds()))
		w.skip(3 * time.Hour)
		r.update(func(s *nodeStatus) { s.haltedAt = map[price.Pair]time.Time{"ETH-USD": time.Now()} })
		w.wait(idleInterval)
		r.expectChain(health.OK, "halted: ETH-USD")

		w.stalled.Store(true)
		r.give(w.row("4000"))
		w.wait(maxDeliveryTime)
		r.expectChain(health.Failing, "ETH-USD")
	})
}

func TestRelayWarnsBeforeItsHeartbeatIfTheNodesStopSigning(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		const round = 10 * time.Minute
		w.govern("configure", "3abcd", uint32(2*time.Minute/time.Second))
		r := w.start()
		for range 2 {
			w.skip(time.Until(time.Now().Truncate(round).Add(round)))
			w.deliver("3000", r)
		}
		w.skip(round - time.Minute)
		r.expectChain(health.OK, "up to date") // although maxAge has passed
		w.skip(2*time.Minute + 3*haltInterval)
		r.expectChain(health.Warning, "stopped sending ETH-USD")
		r.expectReady("within GP_RELAYHEARTBEAT")

		r.update(func(s *nodeStatus) { s.haltedAt = map[price.Pair]time.Time{"ETH-USD": time.Now()} })
		r.expectChain(health.OK, "up to date")
	})
}

func TestRelayWarnsIfTheNodesStopAfterItsFirstRound(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		w.skip(testMaxAge*time.Second + 3*haltInterval)
		r.expectChain(health.Warning, "stopped sending ETH-USD")
	})
}

func TestHaltDoesNotExcuseAWrongOrMissingPrice(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		closing string
		revoke  bool
		state   health.State
		detail  string
	}{
		"unchanged": {"3001", false, health.OK, "halted: ETH-USD"},
		"fallen":    {"2400", false, health.Failing, "20.00% off"},
		"revoked":   {"3001", true, health.Failing, "no on-chain price"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				w.startReady().stop()
				w.skip(2 * time.Hour)
				closing := w.row(test.closing)
				w.skip(time.Hour)
				if test.revoke {
					w.govern("revoke", "3abcd", uint32(testMaxAge))
				}
				r := w.start()
				r.give(closing)
				w.wait(settle)
				r.update(func(s *nodeStatus) { s.haltedAt = map[price.Pair]time.Time{"ETH-USD": time.Now()} })
				r.expectChain(test.state, test.detail)
				if got, want := r.gauge("halted"), global.OneIf(test.state == health.OK); got != want {
					w.t.Errorf("halted gauge = %v, want %v", got, want)
				}
			})
		})
	}
}

func TestRelayIsReadyWhileAnAverageIsFilling(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start(func(o *Options) { o.Pairs = []price.Pair{"ETH-USD", "ETH30M-USD"} })
		w.deliver("3000", r)
		r.expectChain(health.Failing, "ETH30M-USD has no on-chain price")
		report := func() {
			r.update(func(s *nodeStatus) { s.fillingAt = map[price.Pair]time.Time{"ETH30M-USD": time.Now()} })
		}
		report()
		r.stayReady(haltInterval)
		r.expectChain(health.Warning, "no price yet for ETH30M-USD", "still filling")
		if text := r.checkChain().Detail + r.log.String(); strings.Contains(text, upToDate) {
			w.t.Errorf("want no claim that the contract is up to date:\n%s", text)
		}

		r.rpc.set(on(sendMethod, lose))
		r.give(w.rows(3000, r.Pairs[1:])...)
		r.stayReady(settle)
		w.wait(usualDeliveryTime)
		report()
		r.expectChain(health.Failing, "ETH30M-USD has no on-chain price")
		r.rpc.set(passThrough)
		w.wait(settle)
		r.expectReady("with the first price")
	})
}
