package relay

import (
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/ethclient/simulated"

	"github.com/gossip-price/gossip-price/test/storetest"
)

func pairs(n int) func(*Options) { return func(o *Options) { o.Pairs = storetest.Pairs(n) } }

func TestThousandPairsOnSlowRPC(t *testing.T) {
	t.Parallel()
	withEachContract(t, func(w *world) {
		began := time.Now()
		r := w.startIn(slow(500*time.Millisecond), pairs(1000))
		for r.snapshot().seen == nil && time.Since(began) < time.Minute {
			w.wait(100 * time.Millisecond)
		}
		calls := len(r.rpc.received("eth_call"))
		w.t.Logf("the start and the first poll take %s and %d calls of the contract", time.Since(began), calls)
		if time.Since(began) > 10*time.Second || !r.contract.FirstRelease && calls > 6 {
			w.t.Error("that is too much")
		}
	})
}

// The gas cap of eth_call has no room for all pairs at once.
func TestLookInParts(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.start(pairs(1000))
		last := r.Pairs[999:]
		r.give(w.rows(3000, last)...)
		w.wait(settle)
		seen := r.snapshot().seen
		if len(seen) == 0 || seen[998].Price != nil || seen[999].Price == nil || w.paid() != 1 {
			w.t.Errorf("%v\n%s", r.Ready(), r.log)
		}
		if calls := r.rpc.received("eth_call"); !slices.ContainsFunc(calls, isRefused) {
			w.t.Error("the gas cap has room for all")
		}
	}, simulated.WithCallGasLimit(4_000_000))
}

func isRefused(c *call) bool { return c.pass().Error != nil }
