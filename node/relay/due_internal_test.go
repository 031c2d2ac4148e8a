package relay

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/skip"
)

// startWithSparseNodes starts a relay on the hour, for nodes that have a deviation threshold and sign at least hourly.
func (w *world) startWithSparseNodes() *running {
	w.govern("configure", "3abcd", uint32(61*60))
	w.skipToNext(5 * time.Hour) // so that a price 50 minutes later suggests rounds of that length
	return w.startReady()
}

func (w *world) skipToNext(round time.Duration) {
	w.skip(round - time.Duration(time.Now().UnixNano())%round)
}

// A small move restarts the nodes' heartbeat interval, so their next price comes 50 minutes too late.
func TestHeartbeatDoesNotWaitForTheNodes(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startWithSparseNodes()
		w.skip(50*time.Minute - settle)
		w.deliver("3009", r)
		w.skipToNext(time.Hour)
		w.expect("within the heartbeat interval", "3000.00", 1)
		r.stayReady(signingTime + settle)
		w.expect("after it", "3009.00", 2)
	})
}

func TestLongMaxAgeDoesNotExcuseAnOldPrice(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		r := w.startWithSparseNodes()
		w.skip(time.Hour + maxExtraPause + 2*time.Minute)
		r.expectNotReady("after the heartbeat interval plus a round", "not sending new prices")
	})
}

func TestHeartbeatCostsOnePushIfNodesSignEveryRound(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	for heartbeat, want := range map[time.Duration]int{time.Hour: 3, 15 * time.Minute: 7} {
		t.Run(heartbeat.String(), func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				w.govern("configure", "3abcd", uint32(11*60))
				r := w.start(func(o *Options) { o.Heartbeat = heartbeat })
				for range 13 {
					w.skipToNext(10 * time.Minute)
					w.deliver("3000", r)
				}
				if got := len(r.rpc.sent()); got != want {
					w.t.Errorf("got %d transactions in two hours, want %d:\n%s", got, want, r.log)
				}
			})
		})
	}
}

// The outage lasts for more rounds than the relay keeps proofs for.
func TestMissedMoveIsSupersededAndNeverPushed(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	for usd, outage := range map[string]rpcHandler{"2400": on(sendMethod, reject("no")), "3600": reject("no")} {
		t.Run(usd, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithSparseNodes()
				r.rpc.set(outage)
				r.give(w.row(usd))
				for range 40 {
					w.wait(time.Second)
					r.give(w.row("2995"))
				}
				r.expectNotReady("while anyone can push the move")
				r.rpc.set(passThrough)
				w.wait(settle)
				w.expect("after the outage", "2995.00", 2)
				r.expectReady("after the outage")
			})
		})
	}
}

// After a reconnect, the latest price can arrive before a dip that the node stores late.
func TestDipThatArrivesAfterTheRecoveryIsClosed(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		dip := w.row("2400")
		w.wait(5 * time.Second)
		w.deliver("2995", r)
		w.expect("before the dip arrives", "3000.00", 1)
		w.check(r.receive(w.t.Context(), "node", dip))
		w.wait(settle)
		w.expect("after the dip arrives", "2995.00", 2)
	})
}
