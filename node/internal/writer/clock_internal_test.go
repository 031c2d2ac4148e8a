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
	"github.com/gossip-price/gossip-price/node/members"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The two sides of a partition share a database, and each has its own certificate. Each believes that it is the
// writer, but the later one finds the first one's row. In an open network, every node always acts as the writer.
func TestCompetingWritersStoreOneRowPerRound(t *testing.T) {
	t.Parallel()
	network := storetest.FixedNetwork(t, "write", 5, 3)
	outsiders := []signing.Address{{1}, {2}}
	for name, c := range map[string]struct {
		roster  []signing.Address
		writers []signing.Address
		window  time.Duration
	}{
		"two halves":       {network.Roster, network.Roster[:2], writeFlush},
		"each one alone":   {network.Roster, network.Roster, writeFlush},
		"short windows":    {network.Roster, network.Roster, time.Second},
		"with non-members": {network.Roster, slices.Concat(network.Roster, outsiders), writeFlush},
		"an open network":  {nil, network.Roster[:3], writeFlush},
	} {
		synctest.Test(t, func(t *testing.T) {
			prices := newSharedStore(t)
			prices.fail = func() error { <-time.After(5 * time.Millisecond); return nil }
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			var writers []*testWriter
			<-time.After(writeFlush - time.Second) // their first turns come in the middle of a window
			for _, address := range c.writers {
				w := newTestWriter(t, network, prices)
				w.Writer.Now = time.Now
				w.FlushInterval = c.window
				w.Schedule = members.New(consensus.Policy{Roster: c.roster}, address)
				writers = append(writers, w)
				running.Go(func() { w.Run(ctx) })
			}
			certify := func() {
				settled := network.RoundAt(time.Now().Add(-2 * writeSettle))
				for i, w := range writers {
					w.keep(t, network.Certify(t, settled, 1+i))
				}
			}
			for range 9 {
				certify()
				<-time.After(writeFlush)
			}
			certify() // for their final turns at shutdown
			cancel()
			running.Wait()
			if rows := prices.rows(t); len(rows) != 10 {
				t.Errorf("%s: got %d rows, want 10 (one per round)", name, len(rows))
			}
		})
	}
}

// The database has rows from other certificates, and one price is pending in each of ten rounds.
func TestWriterFindsExistingRowsAcrossManyRounds(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	pairs := storetest.Pairs(10)
	w := newTestWriter(t, network, prices)
	for i, pair := range pairs {
		round := writeRound + consensus.Round(i)
		rival := network.Certify(t, round, 100, pairs...)
		if _, err := prices.Prices.Insert(t.Context(), storetest.Rows(rival, "write")); err != nil {
			t.Fatal(err)
		}
		w.keep(t, network.Certify(t, round, 1, pair))
	}
	state := w.turn(t)
	if rows := prices.rows(t); len(rows) != 100 || state.Backlog.Waiting > 0 {
		t.Errorf("got %d rows and %d pending prices, want 100 and 0", len(rows), state.Backlog.Waiting)
	}
}

// The database rejects a price while the node's clock is a year ahead. Then the clock is corrected and the cause
// is fixed.
func TestRejectedPriceIsRetriedAfterClockIsSetBack(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	pairs := storetest.Pairs(2)
	prices.exec(t, `CREATE TRIGGER no BEFORE INSERT ON prices WHEN NEW.pair = '`+string(pairs[0])+`'
		BEGIN SELECT RAISE(ABORT, 'no'); END`)
	w := newTestWriter(t, network, prices)
	w.keep(t, network.Certify(t, writeRound, 1, pairs...))
	right := w.now
	w.now = right.Add(365 * 24 * time.Hour)
	if state := w.turn(t); state.Backlog.Refused != 1 {
		t.Fatalf("state = %+v, want one rejected price", state)
	}
	w.now = right
	prices.exec(t, "DROP TRIGGER no")
	for range time.Hour / writeFlush {
		w.turn(t)
	}
	if rows := prices.rows(t); len(rows) != 2 {
		t.Errorf("got %d rows after %v, want 2 once the rejected price is retried", len(rows), w.now.Sub(right))
	}
}

// After a partition, the node fetches a certificate dated an hour ago. Its price has only just become pending, so
// the backlog check must not blame the database for that hour.
func TestFetchedPriceIsPendingOnlySinceItsArrival(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	w := newTestWriter(t, network, newSharedStore(t))
	w.outvoted.Store(true) // keeps the price pending
	w.turn(t)
	arrived := w.now
	missed := network.Certify(t, writeRound, 1)
	w.keep(t, missed)
	for range 2 {
		if since := w.turn(t).Backlog.Since; !since.Equal(arrived) {
			t.Fatalf("pending since %v, want %v", since, arrived)
		}
	}
	w.now = arrived.Add(-30 * time.Minute)
	if since := w.turn(t).Backlog.Since; !since.Equal(missed.Completed) {
		t.Errorf("after the clock was set back: pending since %v, want %v", since, missed.Completed)
	}
}
