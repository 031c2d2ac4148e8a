package writer

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/store/stagger"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const (
	writeFlush  = 30 * time.Second
	writeSettle = 10 * time.Second
	writeRound  = consensus.Round(1_763_800_200)
)

// sharedStore is a database that counts statements and fails on demand.
type sharedStore struct {
	store.Prices
	path       string
	statements atomic.Int32
	fail       func() error // if set, called before and after each statement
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
		return store.Inserted{}, err // the response is lost
	}
	return done, nil
}

// exec runs an SQL statement as the database owner.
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

type announcedPrice struct {
	store.Outcome
	wrote bool
}

// testWriter is a writer with its journal, and a clock that the test sets.
type testWriter struct {
	*Writer
	network   *storetest.Network
	path      string
	now       time.Time
	writes    atomic.Bool // this node is the window's writer
	outvoted  atomic.Bool
	announced []announcedPrice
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

// start opens the journal and creates the writer, as a node does at startup.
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
		w.announced = append(w.announced, announcedPrice{outcome, false})
	}
	for _, outcome := range written {
		w.announced = append(w.announced, announcedPrice{outcome, true})
	}
}

func (w *testWriter) keep(t *testing.T, list ...*consensus.Certificate) {
	t.Helper()
	termOf := func(consensus.Round) store.Term { return w.network.Term() }
	if _, err := w.Journal.KeepByRound(t.Context(), termOf, list); err != nil {
		t.Fatal(err)
	}
}

// turn advances the clock by one flush window and runs the writer.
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
func TestWritersUseMinimalNumberOfStatements(t *testing.T) {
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
			t.Errorf("node %d ran %d statements, want %d", i, got, 2-want)
		}
		if state.Backlog.Waiting > 0 || state.Backlog.Stored != writeRound || state.Err != nil || len(w.announced) != 20 {
			t.Errorf("node %d: got state %+v and %d announcements, want the round stored and 20 announcements",
				i, state, len(w.announced))
		}
		for _, s := range w.announced {
			if s.wrote != (i == 0) || (s.Row != nil) != (i%2 == 1) || s.Row != nil && s.Row.ID != one.Answer(s.Pair).ID {
				t.Errorf("node %d announced %+v, want only node 0 to write, and odd nodes to get the first certificate's row",
					i, s)
			}
		}
		w.turn(t)
		if prices.statements.Load()-before > 2 {
			t.Errorf("node %d ran statements with nothing pending, want none", i)
		}
	}
	if rows := prices.rows(t); len(rows) != 20 {
		t.Errorf("%d rows, want 20", len(rows))
	}
}

// A price is due GP_SETTLEPERIOD after its last attestation, and is written in this node's window. A node that
// stops writes one last time.
func TestWriterFlushesSettledPricesInTurnAndAtShutdown(t *testing.T) {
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
		wait(w.offset()+21*time.Second, 0) // virtual time starts at midnight
		certify()
		wait(10*time.Second, 0) // not settled yet
		wait(28*time.Second, 0)
		wait(2*time.Second, 1)
		w.writes.Store(false)
		certify()
		wait(30*time.Second, 1) // the window's writer goes first
		w.writes.Store(true)
		cancel()
		<-done
		if len(prices.rows(t)) != 2 {
			t.Errorf("got %d rows after shutdown, want 2", len(prices.rows(t)))
		}
		_ = w.Journal.Close()
		_ = prices.Close()
	})
}

// Nodes that start at the same time don't know about each other at first, and may have different certificates for
// a round.
func TestWritersStartingTogetherStoreOneRow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network, prices := writeNetwork(t), newSharedStore(t)
		prices.fail = func() error { <-time.After(10 * time.Millisecond); return nil }
		round := network.RoundAt(time.Now())
		<-time.After(stagger.Offset(len(network.Roster), writeFlush) + writeFlush - time.Second)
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

// Invalid rows don't count as stored, and their IDs are reported until somebody deletes them. One that has a
// certificate's ID blocks only that price. A row signed by non-members under its own ID raises no alert.
func TestWriterReportsInvalidRowsUntilDeleted(t *testing.T) {
	t.Parallel()
	prices, network := newSharedStore(t), writeNetwork(t)
	c := network.Certify(t, writeRound, 1, storetest.Pairs(8)...)
	other := network.Certify(t, writeRound, 2, c.Pairs...)
	outsiders := storetest.NewNetwork(t, "write", 5, 3).Certify(t, writeRound, 3, c.Pairs...)
	own := storetest.Rows(c, "write")
	rows := slices.Clone(own[:4]) // under the certificate's ids
	rows[0].Price = own[5].Price
	rows[1].SignData = outsiders.Attestations
	rows[2].RoundTime.Time = rows[2].RoundTime.Add(-time.Hour)
	rows[3].SignData = rows[3].SignData[:2] // valid signatures, but too few; this blocks the complete row
	forged := other.Row("write", c.Pairs[4])
	forged.Price = own[0].Price
	rows = append(rows, forged, outsiders.Row("write", c.Pairs[5]), other.Row("write", c.Pairs[6]))
	if done, err := prices.Prices.Insert(t.Context(), rows); err != nil || len(done.New) != 7 {
		t.Fatalf("Insert = %+v, %v; want 7 new rows", done, err)
	}
	w := newTestWriter(t, network, prices)
	w.keep(t, c)
	w.turn(t)
	state := w.turn(t)
	want := []string{own[0].ID.String(), own[1].ID.String(), own[2].ID.String(), own[3].ID.String(), forged.ID.String()}
	slices.Sort(want)
	if len(state.False) != 5 || !slices.Equal(slices.Sorted(slices.Values(state.False)), want) {
		t.Errorf("invalid rows = %v, want %v", state.False, want)
	}
	if state.Backlog.Waiting != 4 || len(w.announced) != 4 {
		t.Errorf("got %d pending and %d announced prices, want 4 pending because their IDs are taken, and 4 announced",
			state.Backlog.Waiting, len(w.announced))
	}
	for _, id := range want {
		prices.exec(t, "DELETE FROM prices WHERE id = '"+id+"'")
	}
	if state := w.turn(t); state.Backlog.Waiting != 0 || len(state.False) != 0 || len(prices.rows(t)) != 9 {
		t.Errorf("after the deletion: got state %+v and %d rows, want nothing pending or invalid, and 9 rows",
			state, len(prices.rows(t)))
	}
	verifier := consensus.NewVerifier(network.Member, network.Quorum)
	for _, row := range prices.rows(t) {
		if row.ID == own[3].ID {
			if err := verifier.Verify(&row); err != nil {
				t.Errorf("Verify(rewritten row) = %v, want nil", err)
			}
		}
	}
}

func TestInvalidRowIsReportedEvenIfInsertFails(t *testing.T) {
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
		t.Errorf("state = %+v, want one invalid row and nothing pending", state)
	}
}

// A node that isn't the window's writer still stores a missing price, unless most members have another roster. If
// the price has only just become due, the node waits one window, because the writer may still be inserting it.
func TestNonWriterStoresMissingPricesUnlessRosterDiffers(t *testing.T) {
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
	if state := w.turn(t); state.Backlog.Waiting != 1 || len(prices.rows(t)) != 1 || len(w.announced) != 1 {
		t.Errorf("while outvoted: got state %+v, %d rows and announcements %+v; want 1 pending price, 1 row and 1 announcement",
			state, len(prices.rows(t)), w.announced)
	}
	w.outvoted.Store(false)
	if state := w.turn(t); state.Backlog.Waiting != 0 || len(prices.rows(t)) != 2 || !state.Stored.Equal(w.now) {
		t.Errorf("once the rosters match: got state %+v and %d rows, want 0 pending and 2 rows, the last stored just now",
			state, len(prices.rows(t)))
	}

	justDue := network.Certify(t, writeRound+2, 1)
	justDue.Completed = w.windowStart().Add(time.Second - writeSettle)
	w.keep(t, justDue)
	if first, second := w.turn(t), w.turn(t); first.Backlog.Waiting != 1 || second.Backlog.Waiting != 0 {
		t.Errorf("price that the window's writer may still be inserting: got %+v, then %+v; want it pending for one window",
			first, second)
	}
}

// A row is valid under either the current members and quorum, or those recorded with the node's own certificate.
func TestRowStaysValidUnderCertificatesRoster(t *testing.T) {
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
		t.Errorf("got state %+v and %d rows, want 1 row and nothing pending or invalid", state, len(prices.rows(t)))
	}
}

// If stored rows are missing in two consecutive turns, the database was rolled back, and everything in the journal
// is due again. One such turn may just be a lagging replica.
func TestWriterRefillsRolledBackDatabase(t *testing.T) {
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
		t.Errorf("got %d rows after one turn, want 3 because a replica may be lagging", len(prices.rows(t)))
	}
	if _, err := prices.Prices.Insert(t.Context(), []consensus.Row{newest}); err != nil { // the replica has caught up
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
		t.Errorf("database ID for heartbeats = %q, want the replacement's ID", id)
	}
}

// An operator moves the node to an empty database, and keeps its journal.
func TestWriterFillsAnotherDatabaseWithoutReportingARollback(t *testing.T) {
	t.Parallel()
	network, next := writeNetwork(t), newSharedStore(t)
	w := newTestWriter(t, network, newSharedStore(t))
	w.keep(t, network.Certify(t, writeRound, 1))
	w.turn(t)
	if err := w.Journal.Close(); err != nil {
		t.Fatal(err)
	}
	w.start(t, next)
	var log strings.Builder
	w.Log = slog.New(slog.NewTextHandler(&log, nil))
	w.keep(t, network.Certify(t, writeRound+1, 1))
	for range rollbackTurns + 1 {
		w.turn(t)
	}
	if rows := next.rows(t); len(rows) != 2 {
		t.Errorf("got %d rows in the new database, want 2", len(rows))
	}
	if got := log.String(); strings.Contains(got, "roll") || !strings.Contains(got, "gossip-price mirror") {
		t.Errorf("got the log %q, want advice to copy older prices, and no mention of a rollback", got)
	}
}

// If the database rejects a batch, its rows are tried one by one. Rejected rows are marked with the reason and
// retried every hour.
func TestRejectedRowIsIsolatedAndRetriedHourly(t *testing.T) {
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
		t.Errorf("got state %+v and %d rows, want 1 rejected price with a reason, no error and 29 rows",
			state, len(prices.rows(t)))
	}
	prices.exec(t, "DROP TRIGGER no")
	before := prices.statements.Load()
	if state := w.turn(t); state.Backlog.Refused != 1 || prices.statements.Load() != before {
		t.Errorf("state in the next turn = %+v, want the price still rejected and no statements", state)
	}
	w.now = w.now.Add(time.Hour)
	if state := w.turn(t); state.Backlog.Refused != 0 || state.Backlog.Reason != "" || len(prices.rows(t)) != 30 {
		t.Errorf("after an hour: got state %+v and %d rows, want no rejections and 30 rows", state, len(prices.rows(t)))
	}
}

// One, none or all of several writers believe that it is their turn. Database responses get lost, nodes restart,
// and many rounds have two certificates. In the end every price has a row, and has duplicates only if several
// nodes wrote at once.
func TestWriterLosesNoPriceUnderRandomFaults(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	for _, atOnce := range []bool{false, true} {
		network, prices := writeNetwork(t), newSharedStore(t)
		var faultsMu sync.Mutex // writers draw their faults at the same time
		faults := rand.New(rand.NewPCG(1, 1))
		random := rand.New(rand.NewPCG(2, 2))
		var failing atomic.Bool
		failing.Store(true)
		prices.fail = func() error {
			faultsMu.Lock()
			defer faultsMu.Unlock()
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
				t.Errorf("Verify(row %s) = %v, want nil", row.ID, err)
			}
			count[slotOf(&row)]++
		}
		for p, n := range count {
			if n > 2 || (n > 1 && !atOnce) {
				t.Errorf("got %d rows for %v, want 1, or at most 2 with simultaneous writers", n, p)
			}
		}
		if len(count) != rounds*len(pairs) {
			t.Errorf("%d prices have rows, want %d", len(count), rounds*len(pairs))
		}
		for i, w := range nodes {
			if state := w.State(); state.Backlog.Waiting > 0 || state.Err != nil {
				t.Errorf("node %d: state = %+v, want no error and nothing pending", i, state)
			}
		}
	}
}
