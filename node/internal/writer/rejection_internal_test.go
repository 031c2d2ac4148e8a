package writer

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const refuseAll = `CREATE TRIGGER no BEFORE INSERT ON prices BEGIN SELECT RAISE(ABORT, 'no partition'); END`

func wantRefusal(t *testing.T, when string, state State) {
	t.Helper()
	if state.Err == nil || !strings.Contains(state.Err.Error(), "no partition") {
		t.Errorf("%s: %+v, want a failure with its cause", when, state)
	}
}

// A store that refuses all rows is failing. It is asked in each turn, and then gets all that waited.
func TestStoreRefusesAll(t *testing.T) {
	t.Parallel()
	for _, pairs := range []int{1, 150} { // Insert gives up after 100
		prices := newSharedStore(t)
		network := writeNetwork(t)
		network.Pairs = storetest.Pairs(pairs)
		w := newTestWriter(t, network, prices.Prices) // the wrapper drops the refusals of an Insert that fails
		w.keep(t, network.Certify(t, writeRound+1, 1))
		w.turn(t)
		prices.exec(t, refuseAll)
		w.keep(t, network.Certify(t, writeRound+2, 1))
		wantRefusal(t, "in the first turn", w.turn(t))
		w.keep(t, network.Certify(t, writeRound, 1)) // fetched late
		wantRefusal(t, "with an older round", w.turn(t))
		w.writes.Store(false)
		wantRefusal(t, "in the turn of another node", w.turn(t))
		w.writes.Store(true)
		_ = w.Journal.Close()
		w.start(t, prices.Prices)
		wantRefusal(t, "after a restart", w.turn(t))
		prices.exec(t, "DROP TRIGGER no")
		if state := w.turn(t); state.Err != nil || state.Backlog.Waiting > 0 || len(prices.rows(t)) != 3*pairs {
			t.Errorf("one turn after the repair: %+v, %d rows", state, len(prices.rows(t)))
		}
	}
}

// A node need not wait for its own turn to see that the store takes rows again.
func TestRefusalEndsInTheTurnOfAnother(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	certificate := network.Certify(t, writeRound, 1)
	w := newTestWriter(t, network, prices)
	w.keep(t, certificate)
	prices.exec(t, refuseAll)
	wantRefusal(t, "in its turn", w.turn(t))
	prices.exec(t, "DROP TRIGGER no")
	if _, err := prices.Insert(t.Context(), storetest.Rows(certificate, "write")); err != nil {
		t.Fatal(err)
	}
	w.writes.Store(false)
	if state := w.turn(t); state.Err != nil || state.Backlog.Waiting > 0 {
		t.Errorf("%+v", state)
	}
}

// The last partition ends between two rounds of one turn. The later one must not wait for an hour.
func TestRefusalBeginsWithinATurn(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	end := writeRound.Start().UTC().Format(consensus.TimeFormat)
	prices.exec(t, strings.Replace(refuseAll, "BEGIN", "WHEN NEW.round_time > '"+end+"' BEGIN", 1))
	w := newTestWriter(t, network, prices)
	w.keep(t, network.Certify(t, writeRound, 1), network.Certify(t, writeRound+1, 1))
	w.turn(t)
	wantRefusal(t, "in the next turn", w.turn(t))
	prices.exec(t, "DROP TRIGGER no")
	if state := w.turn(t); state.Err != nil || len(prices.rows(t)) != 2 {
		t.Errorf("%+v, %d rows", state, len(prices.rows(t)))
	}
}

// A store that refuses one pair is not failing, even in a turn that has no other.
func TestStoreRefusesOnePair(t *testing.T) {
	t.Parallel()
	prices := newSharedStore(t)
	network := writeNetwork(t)
	pairs := storetest.Pairs(2)
	prices.exec(t, strings.Replace(refuseAll, "BEGIN", "WHEN NEW.pair = '"+string(pairs[0])+"' BEGIN", 1))
	w := newTestWriter(t, network, prices)
	turn := func(when string, refused int) {
		t.Helper()
		if state := w.turn(t); state.Err != nil || state.Backlog.Refused != refused {
			t.Errorf("%s: %+v", when, state)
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
	prices.exec(t, "DROP TRIGGER no;"+refuseAll)
	w.keep(t, network.Certify(t, writeRound+3, 1, pairs...))
	wantRefusal(t, "when it refuses the other too", w.turn(t))
}

// An entry that can't be read is named for as long as it is there, and is no false row.
func TestUnreadableEntryIsNotFalse(t *testing.T) {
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
			t.Errorf("false %v, unreadable %v", state.False, state.Unreadable)
		}
		if state.Backlog.Waiting != 2 || state.Err != nil {
			t.Errorf("%+v, want two prices that wait", state)
		}
	}
	prices.exec(t, "UPDATE prices SET lastsigned_time = observed_time")
	if state := w.turn(t); len(state.Unreadable) > 0 || state.Backlog.Waiting != 1 {
		t.Errorf("after its correction: %+v", state)
	}
}

// A trigger may drop rows without an error. That looks like another writer who was faster, until the next
// turn.
func TestStoreDropsAll(t *testing.T) {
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
			t.Errorf("%+v, want a failure", state)
		}
	}
	prices.exec(t, "DROP TRIGGER no")
	if state := w.turn(t); state.Err != nil || len(prices.rows(t)) != 1 {
		t.Errorf("%+v, %d rows", state, len(prices.rows(t)))
	}
}

// A column that can't be read is no cover for what the other columns show.
func TestFalseRowWithUnreadableColumn(t *testing.T) {
	t.Parallel()
	changes := []struct {
		set     string
		isFalse bool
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
		isFalse := slices.Contains(state.False, rows[i].ID.String())
		isUnreadable := slices.Contains(state.Unreadable, rows[i].ID.String())
		if isFalse != change.isFalse || isUnreadable == change.isFalse {
			t.Errorf("%s: false %v, unreadable %v", change.set, isFalse, isUnreadable)
		}
	}
	if state.Backlog.Waiting != len(changes) {
		t.Errorf("%+v, want all prices to wait", state)
	}
}
