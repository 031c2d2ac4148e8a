package relay

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// asOwner calls one of the contract's functions, and waits for the block.
func (w *world) asOwner(function string, arguments ...any) {
	w.t.Helper()
	_, err := w.contract.Transact(w.owner, function, arguments...)
	w.check(err)
	w.wait(2 * time.Second)
}

func TestRelayReportsAPauseAndKeepsPushing(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		w.asOwner("pause", "ETH-USD")
		w.deliver("4000", r)
		w.expect("during the pause", "none", 2)
		r.expectReady("during the pause")
		r.expectChain(health.Warning, "paused on chain: ETH-USD")
		if gauge, logged := r.gauge("paused"), r.log.count("pairs are paused"); gauge != 1 || logged != 1 {
			t.Errorf("during the pause: gauge = %v with %d warnings, want 1 of each", gauge, logged)
		}

		w.asOwner("resume", "ETH-USD")
		estimates := len(r.rpc.received("eth_estimateGas"))
		w.wait(idleInterval)
		r.expectNotReady("after the resume", "resumed at", "have not sent a later price")
		if more := len(r.rpc.received("eth_estimateGas")) - estimates; more > 0 || r.gauge("paused") != 0 {
			t.Errorf("after the resume: gauge = %v after %d tries of the old price, want 0 of each", r.gauge("paused"), more)
		}

		w.deliver("3100", r)
		w.expect("after a new price", "3100.00", 3)
		r.expectChain(health.OK, "up to date")
	})
}

// Pairs without a price go first, and one poll tries only a few certificates.
func TestPricesFromBeforeAResumeDoNotHoldUpOtherPairs(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		resumed := storetest.Pairs(maxCertificates)
		r := w.start(func(o *Options) { o.Pairs = append([]price.Pair{"ETH-USD"}, resumed...) })
		w.deliver("3000", r)
		for i, pair := range resumed {
			w.asOwner("pause", string(pair))
			r.give(w.rows(100, resumed[i:i+1])...)
			w.asOwner("resume", string(pair))
		}
		w.deliver("4000", r)
		if got := w.latest("ETH-USD"); got != "4000.00" {
			t.Errorf("ETH-USD = %s, want 4000.00", got)
		}
	})
}
