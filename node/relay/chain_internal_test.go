package relay

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/ethclient"
)

// customChain has all methods of go-ethereum's client, but the relay can't know that it is safe for
// concurrent use.
type customChain struct{ *ethclient.Client }

// Calls of a custom Chain never overlap, whether they come from a poll or from a node's follower.
func TestCustomChainGetsOneCallAtATime(t *testing.T) {
	t.Parallel()
	withEachContract(t, func(w *world) {
		var running, overlaps atomic.Int32
		countOverlaps := func(c *call) answer {
			if running.Add(1) > 1 {
				overlaps.Add(1)
			}
			defer running.Add(-1)
			return slow(50 * time.Millisecond)(c)
		}
		r := w.startIn(countOverlaps, pairs(5), func(o *Options) {
			client, _ := o.Chain.(*ethclient.Client)
			o.Chain = customChain{client}
		})
		w.wait(time.Second)
		r.give(w.rows(3000, r.Pairs)...)
		w.wait(time.Second)
		// A price without a quorum makes a follower read the contract's settings, also during polls.
		invalid := signedBy(w.t, w.rows(4000, r.Pairs)[0], "abe")
		for began := time.Now(); time.Since(began) < 2*settle; {
			if r.receive(w.t.Context(), "node", invalid) == nil {
				w.t.Fatal("a price without a quorum was accepted")
			}
			w.wait(200 * time.Millisecond)
		}
		r.expectReady("after the first prices")
		if overlaps.Load() > 0 {
			w.t.Errorf("%d calls began while another one ran", overlaps.Load())
		}
		if len(r.rpc.received("eth_getTransactionReceipt")) == 0 {
			w.t.Error("the chain's TransactionReceipt was not used")
		}
	})
}

// With one call for each pair and one call at a time, a poll takes longer than pollTimeout. It must still finish.
func TestCustomChainWithManyPairs(t *testing.T) {
	t.Parallel()
	with(t, firstRelease, func(w *world) {
		r := w.startIn(slow(800*time.Millisecond), pairs(80), func(o *Options) {
			client, _ := o.Chain.(*ethclient.Client)
			o.Chain = customChain{client}
		})
		for i := range 4 {
			w.wait(50 * time.Second)
			r.give(w.rows(3000+1000*i, r.Pairs)...)
		}
		if w.paid() == 0 {
			w.t.Errorf("no transaction was sent: %+v", r.Checks())
		}
	})
}

// A call that waits for its turn behind a hanging call ends with its context.
func TestWaitForCustomChainEnds(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.start(withoutReceipts)
		r.rpc.set(on("eth_chainId", slow(time.Hour)))
		w.wait(idleInterval + time.Second)
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, err := r.contract.Owner(ctx); err == nil || time.Since(began) > time.Second {
			w.t.Errorf("after %s: %v", time.Since(began), err)
		}
	})
}
