package relay

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// ownThreshold gives a pair its own threshold, in ppm. The other pairs keep 0.5%.
func ownThreshold(pair price.Pair, ppm uint64) func(*Options) {
	return func(o *Options) { o.Thresholds = map[price.Pair]uint64{pair: ppm} }
}

func TestEachPairIsPushedAtItsOwnThreshold(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	with(t, func(w *world) {
		all := storetest.Pairs(20)
		tight, loose, other := all[0], all[1], all[2]
		r := w.start(pairs(20), func(o *Options) { o.Thresholds = map[price.Pair]uint64{tight: 1_000, loose: 20_000} })
		for _, step := range []struct {
			from int // the first pair's price
			want [3]string
		}{
			{3000, [3]string{"3000", "3001", "3002"}},
			{3002, [3]string{"3000", "3001", "3002"}},
			{3004, [3]string{"3004", "3001", "3002"}},
			{3030, [3]string{"3030", "3001", "3032"}},
			{3061, [3]string{"3061", "3062", "3063"}},
		} {
			r.give(w.rows(step.from, all)...)
			w.wait(settle)
			if got := [3]string{w.latest(tight)[:4], w.latest(loose)[:4], w.latest(other)[:4]}; got != step.want {
				w.t.Errorf("at %d: on-chain prices = %v, want %v", step.from, got, step.want)
			}
			r.stayReady(r.snapshot().deliveryTime)
		}
		r.expectNoWarning()
	})
}

// The relay's threshold is 0.5%, and the contract's price is 3000.
func TestPriceIsPushedIfTheMarketCanPassTheThresholdUnsigned(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	own := &api.Thresholds{Default: 1_000, Pairs: map[price.Pair]uint64{"ETH-USD": 5_000}}
	for name, test := range map[string]struct {
		nodes           []*api.Thresholds
		skipped, pushed string
	}{
		"every round is signed":      {[]*api.Thresholds{{}}, "3014.99", "3015.00"},
		"equal thresholds":           {[]*api.Thresholds{{Default: 5_000}}, "3000.00", "3000.01"},
		"a lower threshold":          {[]*api.Thresholds{{Default: 1_000}}, "3011.98", "3011.99"},
		"a fall":                     {[]*api.Thresholds{{Default: 1_000}}, "2988.02", "2988.00"},
		"the pair's own threshold":   {[]*api.Thresholds{own}, "3000.00", "3000.01"},
		"an averaged pair":           {[]*api.Thresholds{{Default: 5_000, Pairs: map[price.Pair]uint64{"ETH-USD": 1}}}, "3014.99", "3015.00"},
		"one node of two overstates": {[]*api.Thresholds{{Default: 1 << 63}, {}}, "3014.99", "3015.00"},
		"one of three understates":   {[]*api.Thresholds{own, {}, own}, "3000.00", "3000.01"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startReady()
				r.setNodeThresholds(test.nodes)
				r.setNodeThresholds(nil) // the nodes are unreachable for a moment
				w.deliver(test.skipped, r)
				w.expect("after "+test.skipped, "3000.00", 1)
				w.deliver(test.pushed, r)
				w.expect("after "+test.pushed, test.pushed, 2)
			})
		})
	}
}

func TestUndeliveredExtraPriceMakesRelayUnready(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady(func(o *Options) { o.DeviationThreshold = 5_000 })
		r.rpc.set(on(sendMethod, lose))
		w.deliver("3013", r)
		w.wait(r.snapshot().deliveryTime)
		r.expectNotReady("after an extra price", "ETH-USD", "0.43% off")
	})
}

func TestMissedSpikeIsMeasuredByThePairsThreshold(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady(ownThreshold("ETH-USD", 1_000))
		r.give(w.rowAt(time.Now().Add(-time.Second), "3006", "abc"))
		w.deliver("3001", r)
		w.expect("after a spike of 0.2%", "3001.00", 2)
	})
}

func TestUndeliveredMoveMakesRelayUnreadyAtThePairsThreshold(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady(ownThreshold("ETH-USD", 1_000))
		r.rpc.set(on(sendMethod, lose))
		w.deliver("3006", r)
		w.wait(r.snapshot().deliveryTime)
		r.expectNotReady("after a move of 0.2%", "ETH-USD", "0.20% off")
	})
}

// The second relay sees a different valid price for the round that the first has pushed.
func TestPriceWithinThePairsThresholdIsNotDisputed(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		round := time.Now()
		w.startReady().stop()
		r := w.start(w.secondPayer, ownThreshold("ETH-USD", 20_000))
		r.give(w.rowAt(round, "3030", "abc"))
		w.wait(settle)
		r.stayReady(2 * r.snapshot().deliveryTime)
	})
}

// waitForOrder waits, a step at a time, for a round in which the relays have the given places in the queue.
func (w *world) waitForOrder(step time.Duration, places map[*running]int) {
	for r, place := range places {
		if r.place(consensus.Round(time.Now().Unix())) != place {
			w.wait(step)
			w.waitForOrder(step, places)
			return
		}
	}
}

// A relay can't tell a higher threshold from an outage, so it stops waiting for the other relay. That must cost no
// more than one push that is paid twice.
func TestRelaysWithDifferentThresholdsResumeTakingTurns(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	with(t, func(w *world) {
		both := func(o *Options) { o.Others = forge.Addresses(w.payers[:2]) }
		tight, loose := w.start(both, ownThreshold("ETH-USD", 1_000)), w.start(both, w.secondPayer)
		w.deliver("3000", tight, loose)
		for _, step := range []struct {
			usd  string
			paid int
		}{{"3006", 2}, {"3012", 3}, {"3100", 5}, {"3200", 6}, {"3300", 7}} {
			w.waitForOrder(time.Second, map[*running]int{loose: 0})
			tight.give(w.row(step.usd))
			loose.give(w.row(step.usd))
			tight.stayReady(2 * settle)
			loose.expectReady("at " + step.usd)
			w.expect("in the loose relay's turn", step.usd+".00", step.paid)
		}
	})
}

// The worst order: the first relay is dead, and the second pushes only some of the round's prices, which restarts
// the third one's wait.
func TestLastRelayDeliversInTimeWhatOthersFindNotDue(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	withFeeMarket(t, gwei, ethereumBlock, func(m *feeMarket) {
		all := storetest.Pairs(2)
		three := func(o *Options) { o.Others = forge.Addresses(m.payers) }
		tight := m.start(three, pairs(2), ownThreshold(all[0], 1_000))
		loose := m.start(three, pairs(2), m.secondPayer, ownThreshold(all[0], 20_000))
		give := func(from int) {
			rows := m.rows(from, all)
			tight.give(rows...)
			loose.give(rows...)
		}
		m.waitForOrder(time.Second, map[*running]int{tight: 0})
		give(3000)
		m.wait(4 * ethereumBlock)
		m.wait(time.Until(time.Now().Truncate(ethereumBlock).Add(ethereumBlock * 3 / 2))) // halfway between two blocks
		m.waitForOrder(ethereumBlock, map[*running]int{loose: 1, tight: 2})
		began := time.Now()
		for m.latest(all[0])[:4] != "3030" && time.Since(began) < 5*time.Minute {
			give(3030)
			tight.stayReady(15 * time.Second)
			loose.expectReady("while the other relay waits")
		}
		if got := m.latest(all[0]); got[:4] != "3030" || m.paid() != 3 {
			m.t.Errorf("price = %s after %d transactions, want 3030 after 3", got, m.paid())
		}
	})
}
