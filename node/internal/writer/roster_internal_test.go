package writer

import (
	"errors"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The writer may have its turn between a new file and the review of the journal.
func TestWriterFollowsRoster(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	prices := newSharedStore(t)
	w := newTestWriter(t, network, prices)
	w.keep(t, network.Certify(t, writeRound, 1), network.Certify(t, writeRound+1, 2))
	w.Policy.Dated = network.RaisedAt(t, writeRound+1)
	state := w.turn(t)
	if rows := prices.rows(t); len(rows) != 1 || rows[0].Round() != writeRound || len(state.False) > 0 {
		t.Errorf("%d rows, %+v", len(rows), state)
	}
}

// A node whose clock is behind gets certificates of a round before it can know that it is outvoted in it.
func TestWriterWaitsForRound(t *testing.T) {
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
			t.Errorf("at %v: %d rows", now, rows)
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

// A change may begin during the delay of a writer, and outvote it.
func TestWriterLosesTurn(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	prices := newSharedStore(t)
	w := newTestWriter(t, network, prices)
	w.Schedule = overtakenSchedule{w}
	w.keep(t, network.Certify(t, writeRound, 1))
	w.turn(t)
	if rows := len(prices.rows(t)); rows > 0 {
		t.Errorf("%d rows", rows)
	}
}

// With a roster file, a row doesn't count by the term that the journal recorded for its certificate.
func TestRosterOverridesJournal(t *testing.T) {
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
