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
	"github.com/gossip-price/gossip-price/consensus/store/stagger"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The two sides of a partition share a database, and each has its own certificate. Each believes that it is the
// writer, but the later one finds the first one's row. In an open network, every node always acts as the writer.
func TestCompetingWritersStoreOneRowPerRound(t *testing.T) {
	skip.UnlessSlow(t)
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
			// Their first turns come in the middle of a window.
			<-time.After(stagger.Offset(len(c.roster), c.window) + writeFlush - time.Second)
			for _, address := range c.writers {
				w := newTestWriter(t, network, prices)
				w.Writer.Now = time.Now
				w.FlushInterval = c.window
				policy := consensus.Policy{Roster: c.roster}
				w.Schedule = stagger.Schedule{Policy: policy, Self: address, Members: membership.New(policy, address)}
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

// Another node stores three rounds, and a failover then loses the row that it stored last.
func TestRollbackIsDetectedDespiteMisdatedRows(t *testing.T) {
	t.Parallel()
	const day = 24 * 60 * 60
	for name, test := range map[string]struct {
		rounds  []consensus.Round // in the order in which this node finds them
		created []int             // in seconds
		lost    consensus.Round
	}{
		"one row in the future":         {[]consensus.Round{0, 1, 2}, []int{day, 1, 2}, 2},
		"an old round is stored late":   {[]consensus.Round{1, 2, 0}, []int{0, 1, 2}, 0},
		"an old row is found late":      {[]consensus.Round{1, 2, 0}, []int{1, 2, 0}, 2},
		"a misdated row is found late":  {[]consensus.Round{1, 2, 0}, []int{1, 2, day}, 2},
		"the clock is constantly ahead": {[]consensus.Round{1, 2, 0}, []int{day + 1, day + 2, day}, 2},
	} {
		prices, network := newSharedStore(t), writeNetwork(t)
		w := newTestWriter(t, network, prices)
		began := w.now
		where := func(round consensus.Round) string {
			return " WHERE round_time = '" + (writeRound + round).Start().UTC().Format(consensus.TimeFormat) + "'"
		}
		for i, round := range test.rounds {
			certificate := network.Certify(t, writeRound+round, 1)
			if _, err := prices.Insert(t.Context(), storetest.Rows(certificate, "write")); err != nil {
				t.Fatal(err)
			}
			created := began.Add(time.Duration(test.created[i]) * time.Second).UTC().Format(consensus.TimeFormat)
			prices.exec(t, "UPDATE prices SET created_time = '"+created+"'"+where(round))
			w.keep(t, certificate)
			w.turn(t)
		}
		prices.exec(t, "DELETE FROM prices"+where(test.lost))
		w.keep(t, network.Certify(t, writeRound+3, 1))
		for range rollbackTurns + 1 {
			w.turn(t)
		}
		if rows := prices.rows(t); len(rows) != 4 {
			t.Errorf("%s: got %d rows, want all 4", name, len(rows))
		}
	}
}
