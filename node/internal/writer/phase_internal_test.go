package writer

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/members"
)

// With the default timings, a round begins on a multiple of the flush interval, and is signed a moment later.
func TestRowIsStoredSoonAfterDefaultSettlePeriod(t *testing.T) {
	t.Parallel()
	const settle = 30 * time.Second
	for signedAfter, longest := range map[time.Duration]time.Duration{
		10 * time.Millisecond: 40 * time.Second,
		time.Second:           40 * time.Second,
		4 * time.Second:       40 * time.Second,
		6 * time.Second:       settle + writeFlush, // waits for the next flush instead of being stored early
	} {
		synctest.Test(t, func(t *testing.T) {
			network := writeNetwork(t)
			w := newTestWriter(t, network, newSharedStore(t))
			w.Writer.Now, w.SettlePeriod = time.Now, settle
			var stored time.Time
			w.Stored = func(_, _ []store.Outcome) { stored = time.Now() }
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
			defer cancel()
			var running sync.WaitGroup
			running.Go(func() { w.Run(ctx) })

			<-time.After(10*time.Minute + signedAfter)
			c := network.Certify(t, network.RoundAt(time.Now()), 1)
			c.Completed = time.Now()
			w.keep(t, c)
			running.Wait()
			if wait := stored.Sub(c.Completed); wait < settle || wait > longest {
				t.Errorf("signed %s into the round: stored %s later, want %s to %s", signedAfter, wait, settle, longest)
			}
		})
	}
}

// In a partition, any member may be a writer, and may run a release whose windows have no offset.
func TestWritersStayStaggeredBesideReleasedNodes(t *testing.T) {
	t.Parallel()
	now := writeRound.Start()
	var policy consensus.Policy
	for size := range byte(31) {
		policy.Roster = append(policy.Roster, signing.Address{size})
		for _, window := range []time.Duration{time.Second, 5 * time.Second, writeFlush, time.Hour} {
			w := New(Config{Policy: policy, FlushInterval: window, Now: func() time.Time { return now }})
			offset := w.windowStart().Sub(w.windowStart().Truncate(window))
			var starts []time.Duration
			for _, member := range policy.Roster {
				released := members.New(policy, member).WriteDelay(now, window, window/2)
				starts = append(starts, released, offset+released)
			}
			slices.Sort(starts)
			halfGap := min(time.Second, window/4/time.Duration(len(policy.Roster)+1))
			for i := range starts[1:] {
				if apart := starts[i+1] - starts[i]; apart < halfGap {
					t.Fatalf("%d members, window %s: two writers start %s apart, want at least %s",
						len(policy.Roster), window, apart, halfGap)
				}
			}
		}
	}
}
