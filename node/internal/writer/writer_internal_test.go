package writer

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const (
	writeFlush  = 30 * time.Second
	writeSettle = 10 * time.Second
	writeRound  = consensus.Round(1_763_800_200)
)

// sharedStore is a price store that counts what is asked of it, and fails on demand.
type sharedStore struct {
	store.Prices
	path       string
	statements atomic.Int32
	fail       func() error // before and after each statement; nil: never
}

func newSharedStore(t *testing.T) *sharedStore {
	t.Helper()
	path := filepath.Join(t.TempDir(), "prices.db")
	prices, err := store.Open(t.Context(), "sqlite:"+path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Close() })
	return &sharedStore{Prices: prices, path: path}
}

func (s *sharedStore) around(do func() error) error {
	s.statements.Add(1)
	if s.fail == nil {
		return do()
	}
	if err := s.fail(); err != nil {
		return err
	}
	return errors.Join(do(), s.fail())
}

func (s *sharedStore) Read(ctx context.Context, own []consensus.Row, also []string) (found []store.Found, err error) {
	err = s.around(func() (err error) { found, err = s.Prices.Read(ctx, own, also); return err })
	return found, err
}

func (s *sharedStore) Insert(ctx context.Context, rows []consensus.Row) (done store.Inserted, err error) {
	if len(rows) == 0 {
		return done, nil // no statement
	}
	if err = s.around(func() (err error) { done, err = s.Prices.Insert(ctx, rows); return err }); err != nil {
		return store.Inserted{}, err // the answer is lost
	}
	return done, nil
}

// exec runs a statement as the owner of the store could.
func (s *sharedStore) exec(t *testing.T, statement string) {
	t.Helper()
	db, err := sql.Open("sqlite", s.path)
	if err == nil {
		_, err = db.ExecContext(t.Context(), statement)
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = db.Close()
}

func (s *sharedStore) rows(t *testing.T) (all []consensus.Row) {
	t.Helper()
	for q := (store.Query{Network: "write"}); ; {
		page, err := s.List(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, page.Rows...)
		q.Below = page.Next
		if page.Next == "" {
			return all
		}
	}
}

type toldPrice struct {
	store.Outcome
	wrote bool
}

// testWriter is a writer with its journal, and a clock that the test sets.
type testWriter struct {
	*Writer
	network  *storetest.Network
	path     string
	now      time.Time
	writes   atomic.Bool // this node is the window's writer
	outvoted atomic.Bool
	told     []toldPrice
}

func (w *testWriter) Writes(time.Time, string, time.Duration) bool { return w.writes.Load() }

func (w *testWriter) MayWrite(time.Time) bool { return !w.outvoted.Load() }

func (w *testWriter) WriteDelay(time.Time, time.Duration, time.Duration) time.Duration { return 0 }

func newTestWriter(t *testing.T, network *storetest.Network, prices store.Prices) *testWriter {
	t.Helper()
	w := &testWriter{
		network: network, path: filepath.Join(t.TempDir(), "write.db"), now: writeRound.Start().Add(time.Hour),
	}
	w.writes.Store(true)
	w.start(t, prices)
	t.Cleanup(func() { _ = w.Journal.Close() })
	return w
}

// start is what a node does when it starts.
func (w *testWriter) start(t *testing.T, prices store.Prices) {
	t.Helper()
	journal, err := store.OpenJournal(t.Context(), w.path, "write", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	w.Writer = New(Config{
		Policy:        w.network.Policy,
		SettlePeriod:  writeSettle,
		FlushInterval: writeFlush,
		Journal:       journal,
		Prices:        prices,
		Schedule:      w,
		Now:           func() time.Time { return w.now },
		Log:           slog.New(slog.DiscardHandler),
		Stored:        w.announceStored,
	})
}

func (w *testWriter) announceStored(found, written []store.Outcome) {
	for _, outcome := range found {
		w.told = append(w.told, toldPrice{outcome, false})
	}
	for _, outcome := range written {
		w.told = append(w.told, toldPrice{outcome, true})
	}
}

func (w *testWriter) keep(t *testing.T, list ...*consensus.Certificate) {
	t.Helper()
	termOf := func(consensus.Round) store.Term { return w.network.Term() }
	if _, err := w.Journal.KeepByRound(t.Context(), termOf, list); err != nil {
		t.Fatal(err)
	}
}

// turn lets a window pass.
func (w *testWriter) turn(t *testing.T) State {
	t.Helper()
	w.now = w.now.Add(writeFlush)
	w.flush(t.Context(), 0)
	return w.State()
}

func writeNetwork(t *testing.T) *storetest.Network {
	t.Helper()
	return storetest.NewNetwork(t, "write", 5, 3)
}

// The first node needs a SELECT and an INSERT. The others find its rows with one SELECT, even if their own
// certificates differ.
func TestStatements(t *testing.T) {
	t.Parallel()
	prices, network := newSharedStore(t), writeNetwork(t)
	pairs := storetest.Pairs(20)
	one, two := network.Certify(t, writeRound, 1, pairs...), network.Certify(t, writeRound, 2, pairs...)
	for i := range 8 {
		w := newTestWriter(t, network, prices)
		w.keep(t, []*consensus.Certificate{one, two}[i%2])
		before := prices.statements.Load()
		state := w.turn(t)
		if got, want := prices.statements.Load()-before, int32(min(i, 1)); got+want != 2 {
			t.Errorf("node %d ran %d statements", i, got)
		}
		if state.Backlog.Waiting > 0 || state.Backlog.Stored != writeRound || state.Err != nil || len(w.told) != 20 {
			t.Errorf("node %d: %+v, told of %d rows", i, state, len(w.told))
		}
		for _, s := range w.told {
			if s.wrote != (i == 0) || (s.Row != nil) != (i%2 == 1) || s.Row != nil && s.Row.ID != one.Answer(s.Pair).ID {
				t.Errorf("node %d was told of %+v", i, s)
			}
		}
		w.turn(t)
		if prices.statements.Load()-before > 2 {
			t.Errorf("node %d asks without a need", i)
		}
	}
	if rows := prices.rows(t); len(rows) != 20 {
		t.Errorf("%d rows, want 20", len(rows))
	}
}

// A price is due "GP_SETTLEPERIOD after its last attestation", in this node's window, and a node that stops writes once
// more.
func TestWriterRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network, prices := writeNetwork(t), newSharedStore(t)
		w := newTestWriter(t, network, prices)
		w.Writer.Now = time.Now
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { w.Run(ctx); close(done) }()
		wait := func(d time.Duration, want int) {
			t.Helper()
			<-time.After(d)
			synctest.Wait()
			if got := len(prices.rows(t)); got != want {
				t.Errorf("%d rows at %s, want %d", got, time.Now().UTC().Format(time.TimeOnly), want)
			}
		}
		certify := func() {
			t.Helper()
			c := network.Certify(t, network.RoundAt(time.Now()), 1)
			w.keep(t, c)
		}
		wait(21*time.Second, 0) // time begins at midnight, where a window begins
		certify()
		wait(10*time.Second, 0) // it has not settled
		wait(28*time.Second, 0)
		wait(2*time.Second, 1)
		w.writes.Store(false)
		certify()
		wait(30*time.Second, 1) // the window's writer goes first
		w.writes.Store(true)
		cancel()
		<-done
		if len(prices.rows(t)) != 2 {
			t.Errorf("%d rows after the stop", len(prices.rows(t)))
		}
		_ = w.Journal.Close()
		_ = prices.Close()
	})
}

// Nodes that start at the same time do not know of each other at first. If each has another certificate of a round, there
// is one row nevertheless.
func TestWritersStartTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network, prices := writeNetwork(t), newSharedStore(t)
		prices.fail = func() error { <-time.After(10 * time.Millisecond); return nil }
		round := network.RoundAt(time.Now())
		<-time.After(writeFlush - time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		for i := range 2 {
			w := newTestWriter(t, network, prices)
			w.Writer.Now = time.Now
			w.keep(t, network.Certify(t, round, 1+i))
			running.Go(func() { w.Run(ctx) })
			time.AfterFunc(3*time.Second, func() { w.writes.Store(i == 0) })
		}
		<-time.After(5 * writeFlush)
		cancel()
		running.Wait()
		if rows := prices.rows(t); len(rows) != 1 {
			t.Errorf("%d rows, want 1", len(rows))
		}
		_ = prices.Close()
	})
}

// Rows of liars: false ones are told with their ids until somebody deletes them and count for nothing; those under a
// certificate's id hold up that price alone. Signatures of strangers are no alarm.
func TestWriterFalseRows(t *testing.T) {
	t.Parallel()
	prices, network := newSharedStore(t), writeNetwork(t)
	c := network.Certify(t, writeRound, 1, storetest.Pairs(8)...)
	other := network.Certify(t, writeRound, 2, c.Pairs...)
	strangers := storetest.NewNetwork(t, "write", 5, 3).Certify(t, writeRound, 3, c.Pairs...)
	own := storetest.Rows(c, "write")
	rows := slices.Clone(own[:4]) // under the certificate's ids
	rows[0].Price = own[5].Price
	rows[1].SignData = strangers.Attestations
	rows[2].RoundTime.Time = rows[2].RoundTime.Add(-time.Hour)
	rows[3].SignData = rows[3].SignData[:2] // true, but too few: it keeps out the one with all signatures
	forged := other.Row("write", c.Pairs[4])
	forged.Price = own[0].Price
	rows = append(rows, forged, strangers.Row("write", c.Pairs[5]), other.Row("write", c.Pairs[6]))
	if done, err := prices.Prices.Insert(t.Context(), rows); err != nil || len(done.New) != 7 {
		t.Fatal(done, err)
	}
	w := newTestWriter(t, network, prices)
	w.keep(t, c)
	w.turn(t)
	state := w.turn(t)
	want := []string{own[0].ID.String(), own[1].ID.String(), own[2].ID.String(), own[3].ID.String(), forged.ID.String()}
	slices.Sort(want)
	if len(state.False) != 5 || !slices.Equal(slices.Sorted(slices.Values(state.False)), want) {
		t.Errorf("false rows %v, want %v", state.False, want)
	}
	if state.Backlog.Waiting != 4 || len(w.told) != 4 {
		t.Errorf("%d wait, told of %d; want the four under whose ids there are others", state.Backlog.Waiting, len(w.told))
	}
	for _, id := range want {
		prices.exec(t, "DELETE FROM prices WHERE id = '"+id+"'")
	}
	if state := w.turn(t); state.Backlog.Waiting != 0 || len(state.False) != 0 || len(prices.rows(t)) != 9 {
		t.Errorf("%+v after they were deleted, %d rows", state, len(prices.rows(t)))
	}
	verifier := consensus.NewVerifier(network.Member, network.Quorum)
	for _, row := range prices.rows(t) {
		if row.ID == own[3].ID {
			if err := verifier.Verify(&row); err != nil {
				t.Error(err)
			}
		}
	}
}

// A false row is told of also if the store takes no writes in the turn that finds it.
func TestWriterFalseRowInOutage(t *testing.T) {
	t.Parallel()
	prices, network := newSharedStore(t), writeNetwork(t)
	c := network.Certify(t, writeRound, 1, storetest.Pairs(2)...)
	forged := network.Certify(t, writeRound, 2, c.Pairs...).Row("write", c.Pairs[0])
	forged.Price = c.Answers[0].Price
	if _, err := prices.Prices.Insert(t.Context(), []consensus.Row{c.Row("write", c.Pairs[0]), forged}); err != nil {
		t.Fatal(err)
	}
	w := newTestWriter(t, network, prices)
	w.keep(t, c)
	calls := 0
	prices.fail = func() error {
		calls++
		if calls > 2 { // after the rows were read
			return errors.New("read-only")
		}
		return nil
	}
	w.turn(t)
	prices.fail = nil
	if state := w.turn(t); len(state.False) != 1 || state.Backlog.Waiting > 0 {
		t.Errorf("%+v, want a false row", state)
	}
}

// A node that isn't the window's writer still stores a missing price, unless its roster may be outdated.
func TestWriterCoversForOthers(t *testing.T) {
	t.Parallel()
	prices, network := newSharedStore(t), writeNetwork(t)
	w := newTestWriter(t, network, prices)
	w.writes.Store(false)
	w.outvoted.Store(true)
	byOthers := network.Certify(t, writeRound, 1)
	w.keep(t, byOthers, network.Certify(t, writeRound+1, 1))
	if _, err := prices.Prices.Insert(t.Context(), storetest.Rows(byOthers, "write")); err != nil {
		t.Fatal(err)
	}
	if state := w.turn(t); state.Backlog.Waiting != 1 || len(prices.rows(t)) != 1 || len(w.told) != 1 {
		t.Errorf("while outvoted: %+v, %d rows, reported %+v", state, len(prices.rows(t)), w.told)
	}
	w.outvoted.Store(false)
	if state := w.turn(t); state.Backlog.Waiting != 0 || len(prices.rows(t)) != 2 || !state.Stored.Equal(w.now) {
		t.Errorf("with the right roster: %+v, %d rows", state, len(prices.rows(t)))
	}

	justDue := network.Certify(t, writeRound+2, 1)
	justDue.Completed = w.now.Add(time.Second - writeSettle)
	w.keep(t, justDue)
	if first, second := w.turn(t), w.turn(t); first.Backlog.Waiting != 1 || second.Backlog.Waiting != 0 {
		t.Errorf("a price that the window's writer may still be inserting: %+v, and a window later %+v", first, second)
	}
}

// Rows hold "by the members and quorum of now, or by those kept with its own certificate".
func TestWriterRosterChanged(t *testing.T) {
	t.Parallel()
	prices, old := newSharedStore(t), writeNetwork(t)
	own, other := old.Certify(t, writeRound, 1), old.Certify(t, writeRound, 2)
	if _, err := prices.Prices.Insert(t.Context(), storetest.Rows(other, "write")); err != nil {
		t.Fatal(err)
	}
	w := newTestWriter(t, old, prices)
	w.keep(t, own)
	_ = w.Journal.Close()
	w.network = writeNetwork(t)
	w.start(t, prices)
	if state := w.turn(t); state.Backlog.Waiting > 0 || len(prices.rows(t)) != 1 || len(state.False) > 0 {
		t.Errorf("%+v, %d rows", state, len(prices.rows(t)))
	}
}

// "gone in two of its turns in a row: the store was set back: all that the journal has is due again".
func TestWriterSetBack(t *testing.T) {
	t.Parallel()
	prices, network := newSharedStore(t), writeNetwork(t)
	w := newTestWriter(t, network, prices)
	for i := range 5 {
		w.keep(t, network.Certify(t, writeRound+consensus.Round(i), 1))
		w.turn(t)
	}
	newest := prices.rows(t)[0]
	prices.exec(t, "DELETE FROM prices WHERE round_time > '"+prices.rows(t)[3].RoundTime.Format(consensus.TimeFormat)+"'")
	w.keep(t, network.Certify(t, writeRound+5, 1))
	w.turn(t)
	if len(prices.rows(t)) != 3 {
		t.Errorf("%d rows after one turn: a lagging replica is no loss", len(prices.rows(t)))
	}
	if _, err := prices.Prices.Insert(t.Context(), []consensus.Row{newest}); err != nil { // it came back
		t.Fatal(err)
	}
	w.turn(t)
	w.keep(t, network.Certify(t, writeRound+6, 1))
	w.turn(t)
	if len(prices.rows(t)) != 5 {
		t.Errorf("%d rows, want 5", len(prices.rows(t)))
	}
	prices.exec(t, "DELETE FROM prices; UPDATE price_store SET id = 'another'") // between two windows, unnoticed
	for i := range 3 {
		w.keep(t, network.Certify(t, writeRound+7+consensus.Round(i), 1))
		w.turn(t)
	}
	if rows := prices.rows(t); len(rows) != 10 {
		t.Errorf("%d rows, want all 10", len(rows))
	}
	if id := w.State().Store; id != "another" {
		t.Errorf("heartbeats name the store that was replaced: %s", id)
	}
}

// The database refuses rows: "they are tried one by one, marked with the reason, and tried again each hour".
func TestWriterRefused(t *testing.T) {
	t.Parallel()
	prices, network := newSharedStore(t), writeNetwork(t)
	pairs := storetest.Pairs(30)
	prices.exec(t, `CREATE TRIGGER no BEFORE INSERT ON prices WHEN NEW.pair = '`+string(pairs[7])+`'
		BEGIN SELECT RAISE(ABORT, 'not this one'); END`)
	w := newTestWriter(t, network, prices)
	w.keep(t, network.Certify(t, writeRound, 1, pairs...))
	state := w.turn(t)
	if state.Backlog.Waiting != 1 || state.Backlog.Refused != 1 || state.Backlog.Reason == "" || state.Err != nil ||
		len(prices.rows(t)) != 29 {
		t.Errorf("%+v, %d rows", state, len(prices.rows(t)))
	}
	prices.exec(t, "DROP TRIGGER no")
	before := prices.statements.Load()
	if state := w.turn(t); state.Backlog.Refused != 1 || prices.statements.Load() != before {
		t.Errorf("%+v: it was tried again at once", state)
	}
	w.now = w.now.Add(time.Hour)
	if state := w.turn(t); state.Backlog.Refused != 0 || state.Backlog.Reason != "" || len(prices.rows(t)) != 30 {
		t.Errorf("%+v after an hour, %d rows", state, len(prices.rows(t)))
	}
}

// TestWriterLosesNothing has several writers, of whom one, none or all believe that it is their turn, a store whose
// answers get lost, restarts, and two certificates for many rounds. In the end each price has a row, and more than one
// only where several wrote at once.
func TestWriterLosesNothing(t *testing.T) {
	t.Parallel()
	for _, atOnce := range []bool{false, true} {
		network, prices := writeNetwork(t), newSharedStore(t)
		var drawing sync.Mutex // writers draw their faults at the same time
		faults := rand.New(rand.NewPCG(1, 1))
		random := rand.New(rand.NewPCG(2, 2))
		var failing atomic.Bool
		failing.Store(true)
		prices.fail = func() error {
			drawing.Lock()
			defer drawing.Unlock()
			if failing.Load() && faults.IntN(5) == 0 {
				return errors.New("cut")
			}
			return nil
		}
		nodes := make([]*testWriter, 3)
		for i := range nodes {
			nodes[i] = newTestWriter(t, network, prices)
		}
		window := func(writes func(i int) bool) {
			var wg sync.WaitGroup
			for i, w := range nodes {
				w.writes.Store(writes(i))
				w.now = w.now.Add(writeFlush)
				if w.writes.Load() {
					wg.Go(func() { w.flush(t.Context(), 0) })
				}
			}
			wg.Wait()
			for _, w := range nodes {
				if !w.writes.Load() {
					w.flush(t.Context(), 0)
				}
			}
		}
		const rounds = 60
		pairs := []price.Pair{"A-B", "C-D", "E-F"}
		for i := range rounds {
			one := network.Certify(t, writeRound+consensus.Round(i), 1, pairs...)
			two := network.Certify(t, writeRound+consensus.Round(i), 2, pairs[random.IntN(3):]...)
			for _, w := range nodes {
				for _, c := range [][]*consensus.Certificate{{one}, {two, one}, {one, two}}[random.IntN(3)] {
					w.keep(t, c)
				}
			}
			if random.IntN(4) == 0 {
				w := nodes[random.IntN(len(nodes))]
				_ = w.Journal.Close()
				w.start(t, prices)
			}
			turn := random.IntN(len(nodes) + 1)
			window(func(i int) bool { return i == turn || (atOnce && random.IntN(2) == 0) })
		}
		failing.Store(false)
		for range 2 {
			for turn := range nodes {
				window(func(i int) bool { return i == turn })
			}
		}
		verifier, count := consensus.NewVerifier(network.Member, network.Quorum), map[slot]int{}
		for _, row := range prices.rows(t) {
			if err := verifier.Verify(&row); err != nil {
				t.Error(err)
			}
			count[slotOf(&row)]++
		}
		for p, n := range count {
			if n > 2 || (n > 1 && !atOnce) {
				t.Errorf("%d rows for %v", n, p)
			}
		}
		if len(count) != rounds*len(pairs) {
			t.Errorf("%d prices have rows, want %d", len(count), rounds*len(pairs))
		}
		for i, w := range nodes {
			if state := w.State(); state.Backlog.Waiting > 0 || state.Err != nil {
				t.Errorf("node %d has %+v", i, state)
			}
		}
	}
}
