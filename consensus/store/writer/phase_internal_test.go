package writer

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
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
