package writer

import (
	"errors"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The writer's turn may come after a new roster file arrives, but before the journal is reviewed.
func TestWriterSkipsPricesInvalidatedByNewRoster(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	prices := newSharedStore(t)
	w := newTestWriter(t, network, prices)
	w.keep(t, network.Certify(t, writeRound, 1), network.Certify(t, writeRound+1, 2))
	w.Policy.Dated = network.RaisedAt(t, writeRound+1)
	state := w.turn(t)
	if rows := prices.rows(t); len(rows) != 1 || rows[0].Round() != writeRound || len(state.False) > 0 {
		t.Errorf("got %d rows and state %+v, want only the first round's row and no invalid rows", len(rows), state)
	}
}

// A node whose clock is behind receives a round's certificates before it can know that its roster is outvoted in
// that round.
func TestWriterWaitsUntilRoundStartsByItsOwnClock(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	prices := newSharedStore(t)
	w := newTestWriter(t, network, prices)
	w.Policy.Dated = network.RaisedAt(t, 2*writeRound)
	early := network.Certify(t, writeRound, 1)
	early.Completed = writeRound.Start().Add(-time.Second - w.SettlePeriod)
	w.keep(t, early)
	for want, now := range []time.Time{writeRound.Start().Add(-time.Second), writeRound.Start()} {
		w.now = now
		w.flush(t.Context(), 0)
		if rows := len(prices.rows(t)); rows != want {
			t.Errorf("at %v: got %d rows, want %d", now, rows, want)
		}
	}
}

// overtakenSchedule ends a writer's turn, and the round, while the writer waits.
type overtakenSchedule struct{ *testWriter }

func (r overtakenSchedule) WriteDelay(time.Time, time.Duration, time.Duration) time.Duration {
	r.now = r.now.Add(r.Policy.Interval)
	r.outvoted.Store(true)
	return 0
}

// A roster change may take effect during a writer's delay, and outvote it.
func TestWriterOutvotedDuringDelayStoresNothing(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	prices := newSharedStore(t)
	w := newTestWriter(t, network, prices)
	w.Schedule = overtakenSchedule{w}
	w.keep(t, network.Certify(t, writeRound, 1))
	w.turn(t)
	if rows := len(prices.rows(t)); rows > 0 {
		t.Errorf("got %d rows, want none", rows)
	}
}

// With a roster file, the term that the journal recorded for a certificate doesn't make its row valid.
func TestRosterFileOverridesJournal(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	c := network.Certify(t, writeRound, 1)
	policy := network.Policy
	policy.Dated = network.RaisedAt(t, writeRound)
	due := &duePrice{certificate: &store.Kept{Certificate: c, Term: network.Term()}}
	err := newRowVerifier(&policy).verifyProof(&storetest.Rows(c, "write")[0], due)
	if !errors.Is(err, global.ErrQuorum) {
		t.Errorf("got %v, want ErrQuorum", err)
	}
}
