package relay

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/ethclient"

	"github.com/gossip-price/gossip-price/test/skip"
)

// customChain has all methods of go-ethereum's client, but the relay can't assume that it is safe for concurrent
// use.
type customChain struct{ *ethclient.Client }

// Calls to a custom Chain must never overlap, whether they come from a poll or from a node's follower.
func TestCustomChainGetsOneCallAtATime(t *testing.T) {
	t.Parallel()
	withEachContract(t, func(w *world) {
		var running, overlaps atomic.Int32
		countOverlaps := func(c *call) rpcResponse {
			if running.Add(1) > 1 {
				overlaps.Add(1)
			}
			defer running.Add(-1)
			return slow(50 * time.Millisecond)(c)
		}
		r := w.startWithRPC(countOverlaps, pairs(5), func(o *Options) {
			client, _ := o.Chain.(*ethclient.Client)
			o.Chain = customChain{client}
		})
		w.wait(time.Second)
		r.give(w.rows(3000, r.Pairs)...)
		w.wait(time.Second)
		// A price without a quorum makes the follower read the contract's settings, even during a poll.
		invalid := signedBy(w.t, w.rows(4000, r.Pairs)[0], "abe")
		for began := time.Now(); time.Since(began) < 2*settle; {
			if r.receive(w.t.Context(), "node", invalid) == nil {
				w.t.Fatal("a price without a quorum was accepted")
			}
			w.wait(200 * time.Millisecond)
		}
		r.stayReady(time.Second)
		if overlaps.Load() > 0 {
			w.t.Errorf("overlapping calls = %d, want 0", overlaps.Load())
		}
		if len(r.rpc.received("eth_getTransactionReceipt")) == 0 {
			w.t.Error("got no eth_getTransactionReceipt call, want the custom Chain's TransactionReceipt to be used")
		}
	})
}

// With one call per pair and one call at a time, a poll takes longer than pollTimeout. It must still finish.
func TestSlowPollOfCustomChainFinishes(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, firstRelease, func(w *world) {
		r := w.startWithRPC(slow(800*time.Millisecond), pairs(80), func(o *Options) {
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

// A call that is queued behind a hanging call must return when its context ends.
func TestQueuedCustomChainCallHonorsContext(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.start(withoutReceipts)
		r.rpc.set(on("eth_chainId", slow(time.Hour)))
		w.wait(idleInterval + time.Second)
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, err := r.contract.Owner(ctx); err == nil || time.Since(began) > time.Second {
			w.t.Errorf("Owner returned %v after %s, want an error within 1s", err, time.Since(began))
		}
	})
}
