package relay

import (
	"math/big"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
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

// resume ends a pair's pause, and names every round up to the given time as wrong.
func (w *world) resume(pair price.Pair, wrongUntil time.Time) {
	w.t.Helper()
	var pauses []any
	w.check(w.contract.Call(nil, &pauses, "pauses"))
	w.asOwner("resume", []price.Pair{pair}, uint32(0), uint32(wrongUntil.Unix()), pauses[0])
}

// hasPreviousRound reports whether the feed of ETH-USD has a price, and another under the ID before it.
func (w *world) hasPreviousRound() bool {
	var address, id []any
	w.check(w.contract.Call(nil, &address, "feedOf", "ETH-USD"))
	compiled, err := contracts.Read("PriceFeed")
	w.check(err)
	at, _ := address[0].(common.Address)
	feed := bind.NewBoundContract(at, compiled.ABI, w.client, nil, nil)
	if feed.Call(nil, &id, "latestRound") != nil {
		return false
	}
	latest, _ := id[0].(*big.Int)
	return feed.Call(nil, new([]any), "getRoundData", latest.Sub(latest, common.Big1)) == nil
}

// The nodes have a deviation threshold, so they sign nothing after the right price.
func TestConsumersGetTwoRoundsAfterAnEmergencyInAQuietMarket(t *testing.T) {
	t.Parallel()
	for name, emergency := range map[string]func(w *world, r *running){
		"resume": func(w *world, r *running) {
			wrong := time.Now()
			w.deliver("1", r)
			w.asOwner("pause", "ETH-USD")
			w.deliver("3000", r)
			w.resume("ETH-USD", wrong)
		},
		"revoke of one key": func(w *world, _ *running) { w.govern("revoke", "3abc", uint32(testMaxAge)) },
		"revoke of a quorum": func(w *world, r *running) {
			honest := w.rowAt(time.Now(), "3000", "de")
			w.wait(time.Second)
			forged := w.row("1")
			w.wait(2 * time.Second)
			report, err := contracts.NewReport([]consensus.Row{forged})
			w.check(err)
			w.asOwner("update", report)
			w.govern("revoke", "2de", uint32(testMaxAge))
			r.give(honest)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startReady()
				r.setNodeThresholds([]*api.Thresholds{{Default: 1_000}})
				emergency(w, r)
				w.wait(sparseIdleInterval + settle)
				if got := w.latest("ETH-USD"); got != "3000.00" || !w.hasPreviousRound() {
					t.Errorf("price = %s, previous round = %t, want 3000.00 and true:\n%s", got, w.hasPreviousRound(), r.log)
				}
				r.stayReady(settle)
			})
		})
	}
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

		w.resume("ETH-USD", time.Now().Add(-time.Second))
		estimates := len(r.rpc.received("eth_estimateGas"))
		w.wait(idleInterval)
		r.expectNotReady("after the resume", "has withdrawn the rounds", "have not sent a later price")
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
			wrong := time.Now()
			r.give(w.rows(100, resumed[i:i+1])...)
			w.wait(time.Second)
			w.resume(pair, wrong)
		}
		w.deliver("4000", r)
		if got := w.latest("ETH-USD"); got != "4000.00" {
			t.Errorf("ETH-USD = %s, want 4000.00", got)
		}
	})
}
