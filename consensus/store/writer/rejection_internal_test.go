package writer

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const rejectAll = `CREATE TRIGGER no BEFORE INSERT ON prices BEGIN SELECT RAISE(ABORT, 'no partition'); END`

func wantRejection(t *testing.T, when string, state State) {
	t.Helper()
	if state.Err == nil || !strings.Contains(state.Err.Error(), "no partition") {
		t.Errorf("%s: state = %+v, want an error that names the missing partition", when, state)
	}
}

// A database that rejects every row counts as failing. It is retried in every turn, and gets all pending rows once
// it is fixed.
func TestDatabaseThatRejectsAllRowsIsFailing(t *testing.T) {
	t.Parallel()
	for _, pairs := range []int{1, 150} { // Insert gives up after 100
		prices := newSharedStore(t)
		network := writeNetwork(t)
		network.Pairs = storetest.Pairs(pairs)
		w := newTestWriter(t, network, prices.Prices) // the wrapper would drop the rejections of a failed Insert
		w.keep(t, network.Certify(t, writeRound+1, 1))
		w.turn(t)
		prices.exec(t, rejectAll)
		w.keep(t, network.Certify(t, writeRound+2, 1))
		wantRejection(t, "in the first turn", w.turn(t))
		w.keep(t, network.Certify(t, writeRound, 1)) // fetched late
		wantRejection(t, "with an older round", w.turn(t))
		w.writes.Store(false)
		wantRejection(t, "in the turn of another node", w.turn(t))
		w.writes.Store(true)
		_ = w.Journal.Close()
		w.start(t, prices.Prices)
		wantRejection(t, "after a restart", w.turn(t))
		prices.exec(t, "DROP TRIGGER no")
		if state := w.turn(t); state.Err != nil || state.Backlog.Waiting > 0 || len(prices.rows(t)) != 3*pairs {
			t.Errorf("one turn after the fix: got state %+v and %d rows, want no error, nothing pending and %d rows",
				state, len(prices.rows(t)), 3*pairs)
		}
	}
}

// A node needn't wait for its own turn to see that the database accepts rows again.
func TestRejectionClearsDuringAnotherNodesTurn(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	certificate := network.Certify(t, writeRound, 1)
	w := newTestWriter(t, network, prices)
	w.keep(t, certificate)
	prices.exec(t, rejectAll)
	wantRejection(t, "in its turn", w.turn(t))
	prices.exec(t, "DROP TRIGGER no")
	if _, err := prices.Insert(t.Context(), storetest.Rows(certificate, "write")); err != nil {
		t.Fatal(err)
	}
	w.writes.Store(false)
	if state := w.turn(t); state.Err != nil || state.Backlog.Waiting > 0 {
		t.Errorf("state = %+v, want no error and nothing pending", state)
	}
}

// The last partition ends between two rounds of one turn. The later round must not wait an hour for its retry.
func TestRejectionStartingMidTurnIsRetriedPromptly(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	end := writeRound.Start().UTC().Format(consensus.TimeFormat)
	prices.exec(t, strings.Replace(rejectAll, "BEGIN", "WHEN NEW.round_time > '"+end+"' BEGIN", 1))
	w := newTestWriter(t, network, prices)
	w.keep(t, network.Certify(t, writeRound, 1), network.Certify(t, writeRound+1, 1))
	w.turn(t)
	wantRejection(t, "in the next turn", w.turn(t))
	prices.exec(t, "DROP TRIGGER no")
	if state := w.turn(t); state.Err != nil || len(prices.rows(t)) != 2 {
		t.Errorf("after the fix: got state %+v and %d rows, want no error and 2 rows", state, len(prices.rows(t)))
	}
}

// This holds even in a turn that has only the rejected pair.
func TestDatabaseThatRejectsOnePairIsNotFailing(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	pairs := storetest.Pairs(2)
	prices.exec(t, strings.Replace(rejectAll, "BEGIN", "WHEN NEW.pair = '"+string(pairs[0])+"' BEGIN", 1))
	w := newTestWriter(t, network, prices)
	turn := func(when string, rejected int) {
		t.Helper()
		if state := w.turn(t); state.Err != nil || state.Backlog.Refused != rejected {
			t.Errorf("%s: state = %+v, want no error and %d rejected prices", when, state, rejected)
		}
	}
	w.keep(t, network.Certify(t, writeRound, 1, pairs...))
	turn("with another pair", 1)
	w.keep(t, network.Certify(t, writeRound+1, 1, pairs[0]))
	turn("when only this pair has moved", 2)
	w.keep(t, network.Certify(t, writeRound+2, 1, pairs[1]))
	turn("when only the other has moved", 2)
	_ = w.Journal.Close()
	w.start(t, prices)
	w.now = w.now.Add(time.Hour)
	turn("at the next try, after a restart", 2)
	prices.exec(t, "DROP TRIGGER no;"+rejectAll)
	w.keep(t, network.Certify(t, writeRound+3, 1, pairs...))
	wantRejection(t, "when it rejects the other too", w.turn(t))
}

// An unreadable row is reported for as long as it exists, but not as invalid.
func TestUnreadableRowIsNotReportedAsInvalid(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	certificate := network.Certify(t, writeRound, 1, storetest.Pairs(3)...)
	rows := storetest.Rows(certificate, "write")
	if _, err := prices.Insert(t.Context(), rows[:2]); err != nil {
		t.Fatal(err)
	}
	unreadable := rows[0].ID.String()
	forged := rows[1].ID.String()
	prices.exec(t, "UPDATE prices SET lastsigned_time = '22.11.2025 09:30 CET' WHERE id = '"+unreadable+"'")
	prices.exec(t, "UPDATE prices SET price = '7' WHERE id = '"+forged+"'")
	w := newTestWriter(t, network, prices)
	w.keep(t, certificate)
	for range 2 {
		state := w.turn(t)
		if strings.Join(state.False, " ") != forged || strings.Join(state.Unreadable, " ") != unreadable {
			t.Errorf("got invalid rows %v and unreadable rows %v, want [%s] and [%s]",
				state.False, state.Unreadable, forged, unreadable)
		}
		if state.Backlog.Waiting != 2 || state.Err != nil {
			t.Errorf("state = %+v, want no error and 2 pending prices", state)
		}
	}
	prices.exec(t, "UPDATE prices SET lastsigned_time = observed_time")
	if state := w.turn(t); len(state.Unreadable) > 0 || state.Backlog.Waiting != 1 {
		t.Errorf("after the row was fixed: state = %+v, want no unreadable rows and 1 pending price", state)
	}
}

// A trigger may drop rows without an error. Until the next turn, that looks as if another writer was faster.
func TestWriterDetectsTriggerThatDropsRows(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	prices.exec(t, "CREATE TRIGGER no BEFORE INSERT ON prices BEGIN SELECT RAISE(IGNORE); END")
	w := newTestWriter(t, network, prices)
	w.keep(t, network.Certify(t, writeRound, 1))
	w.turn(t)
	for _, isOwnTurn := range []bool{true, false, true, true} {
		w.writes.Store(isOwnTurn)
		if state := w.turn(t); state.Err == nil || !strings.Contains(state.Err.Error(), "trigger") {
			t.Errorf("state = %+v, want an error that mentions a trigger", state)
		}
	}
	prices.exec(t, "DROP TRIGGER no")
	if state := w.turn(t); state.Err != nil || len(prices.rows(t)) != 1 {
		t.Errorf("without the trigger: got state %+v and %d rows, want no error and 1 row", state, len(prices.rows(t)))
	}
}

func TestUnreadableColumnDoesNotHideInvalidRow(t *testing.T) {
	t.Parallel()
	changes := []struct {
		set       string
		isInvalid bool
	}{
		{`price = '7', lowest = '0'`, true},
		{`price = '7', proof = '["x"]'`, true},
		{`sign_data = '[]', lastsigned_time = 'infinity'`, true},
		{`lowest = '0'`, false},
		{`proof = '["x"]'`, false},
		{`observed_time = '22.11.2025 09:30 CET'`, false},
	}
	prices := newSharedStore(t)
	network := writeNetwork(t)
	certificate := network.Certify(t, writeRound, 1, storetest.Pairs(len(changes))...)
	rows := storetest.Rows(certificate, "write")
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	for i, change := range changes {
		prices.exec(t, "UPDATE prices SET "+change.set+" WHERE id = '"+rows[i].ID.String()+"'")
	}
	w := newTestWriter(t, network, prices)
	w.keep(t, certificate)
	state := w.turn(t)
	for i, change := range changes {
		isInvalid := slices.Contains(state.False, rows[i].ID.String())
		isUnreadable := slices.Contains(state.Unreadable, rows[i].ID.String())
		if isInvalid != change.isInvalid || isUnreadable == change.isInvalid {
			t.Errorf("%s: invalid = %t and unreadable = %t, want %t and %t",
				change.set, isInvalid, isUnreadable, change.isInvalid, !change.isInvalid)
		}
	}
	if state.Backlog.Waiting != len(changes) {
		t.Errorf("state = %+v, want every price pending", state)
	}
}
