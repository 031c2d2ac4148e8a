// Package writer owns the turns in which a node stores signed prices in the database. It may use the store and
// consensus, but learns about other nodes only through a Schedule.
//
// Every node keeps every certificate in its journal, where the prices stay pending until the node itself has
// seen their rows. Time is divided into flush windows, and every node takes one turn in each: it reads the
// rows for its due prices, verifies them, inserts the missing ones, and marks the prices as stored in the
// journal. One member goes first, so the others normally only read. A crash between any two steps loses
// nothing: the prices are still pending, and the next turn finds the rows.
package writer

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/store/stagger"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// Config holds a Writer's dependencies. All of them are required.
type Config struct {
	Policy        consensus.Policy
	SettlePeriod  time.Duration // GP_SETTLEPERIOD
	FlushInterval time.Duration // GP_FLUSHINTERVAL, the length of a window
	Journal       *store.Journal
	Prices        store.Prices
	Schedule      Schedule
	Now           func() time.Time // the wall clock
	Log           *slog.Logger

	// Stored is called with the prices that the writer found in the database and those that it inserted.
	Stored func(found, written []store.Outcome)
}

// Writer stores the journal's prices in the database.
type Writer struct {
	Config

	// Only Run's goroutine uses these.
	suspectIDs   []string  // rows to check again in the next turn; at most 3 * maxSuspects
	canaryMissed int       // consecutive turns in which the canary was missing
	earliest     time.Time // no pending price reached this node before this time
	rejections   rejections

	mu    sync.Mutex // guards state
	state State
}

// writeBatch limits the number of prices that a turn holds in memory. A round is never split across batches.
const writeBatch = 4000

// New returns a Writer that does nothing until Run is called.
func New(c Config) *Writer { return &Writer{Config: c} }

// Run takes a turn in each window until ctx is canceled. It then flushes once more if it is the current
// window's writer.
func (w *Writer) Run(ctx context.Context) {
	// Look up the prices that were pending before the restart, so that only missing ones count as overdue.
	err := w.connect(ctx)
	if err == nil {
		err = w.runTurn(ctx, leaveMissing, w.Now())
	}
	w.recordResult(ctx, err)
	flushed := w.currentWindow()
	// A node writes nothing in its first 5 s. Otherwise nodes that start together would all write.
	if !global.Wait(ctx, startDelay) {
		return
	}
	for ctx.Err() == nil {
		if window := w.currentWindow(); window != flushed {
			flushed = window
			w.flush(ctx, w.FlushInterval/2)
		}
		global.Wait(ctx, min(w.windowStart().Add(w.FlushInterval).Sub(w.Now()), longestWait))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if w.isWriter() {
		w.flush(ctx, min(stopSpread, w.FlushInterval/2))
	}
}

// flush takes this node's turn in the current window and records the result. The window's writer starts
// within spread, and the other nodes after that (rule 8.3).
func (w *Writer) flush(ctx context.Context, spread time.Duration) {
	if err := w.connect(ctx); err != nil {
		w.recordResult(ctx, err)
		return
	}
	delay := w.Schedule.WriteDelay(w.Now(), w.FlushInterval, spread)
	mode, dueBy := insertMissing, w.Now().Add(delay)
	if !w.isWriter() { // cover only the prices that the writer should have stored
		mode, dueBy = insertOverdue, w.windowStart()
		delay = dueBy.Add(spread + delay/2).Sub(w.Now())
	}
	if !global.Wait(ctx, delay) {
		return
	}
	if !w.Schedule.MayWrite(w.Now()) { // a roster change may have taken effect during the delay
		mode = leaveMissing
	}
	w.recordResult(ctx, w.runTurn(ctx, mode, dueBy))
}

// turn is the work of a node in one flush window.
type turn struct {
	*Writer
	mode      turnMode
	dueBy     time.Time       // the turn covers the prices that were due by then
	below     consensus.Round // only rounds before this one are stored; 0 means no limit
	verifier  *rowVerifier
	canary    *canary  // detects whether the database has lost rows
	absentIDs []string // the suspectIDs that are not in the database
}

// turnMode selects what a turn does with prices that are missing from the database.
type turnMode int

const (
	insertMissing turnMode = iota
	insertOverdue          // only prices that were already due in an earlier window
	leaveMissing
)

// headStart is the least time that the writers get to store a price, however short the windows are.
const headStart = 10 * time.Second

// inserts reports whether this turn inserts a certificate's missing rows. Other nodes leave new prices to the
// window's writer, whose INSERT may still be running.
func (t *turn) inserts(c *store.Kept) bool {
	overdue := t.dueBy.Sub(c.Completed) - t.SettlePeriod // negative if the certificate is dated in the future
	isOverdue := overdue >= max(t.FlushInterval, headStart) || overdue < 0
	return t.mode == insertMissing || t.mode == insertOverdue && isOverdue
}

// runTurn stores the prices that were due by the given time.
func (w *Writer) runTurn(ctx context.Context, mode turnMode, dueBy time.Time) error {
	// Rule 9.5: a node with a roster file doesn't write a round that hasn't started by its own clock, because
	// it may be outvoted in that round.
	var below consensus.Round
	if w.Policy.Members().Dated() {
		below = consensus.Round(w.Now().Unix()) + 1
	}
	canary, err := w.loadCanary(ctx)
	if err != nil {
		return err
	}
	if w.State().Stored.IsZero() && canary.saved.Created.Before(w.Now()) { // the database's clock may be wrong
		w.update(func(s *State) { s.Stored = canary.saved.Created })
	}
	t := turn{Writer: w, mode: mode, dueBy: dueBy, below: below, verifier: newRowVerifier(&w.Policy), canary: canary}
	t.verifier.doubtsRoster = mode == leaveMissing
	if err := t.storeDuePrices(ctx); err != nil {
		w.suspectIDs = addIDs(w.suspectIDs, t.verifier.suspectIDs()...)
		return err
	}
	w.suspectIDs = t.verifier.suspectIDs()
	w.update(func(s *State) { s.False, s.Unreadable = t.verifier.invalidIDs, t.verifier.unreadableIDs })
	return w.checkRollback(ctx, canary)
}

// storeDuePrices processes the due prices in batches, newest rounds first, until the window ends.
func (t *turn) storeDuePrices(ctx context.Context) error {
	window := t.currentWindow()
	settled := t.dueBy.Add(-t.SettlePeriod) // rule 8.2: due GP_SETTLEPERIOD after the last attestation
	due, err := t.Journal.DuePrices(ctx, settled, t.below, writeBatch)
	if err != nil {
		return err
	}
	if len(due) == 0 {
		t.rejections.failure = nil
	}
	if len(due) == 0 && len(t.suspectIDs) == 0 && t.canaryMissed == 0 {
		return nil // nothing to query
	}
	// The first SELECT also checks whether the canary and the previous turn's suspect rows still exist.
	extraIDs := append([]string{t.canary.id}, t.suspectIDs...)
	for {
		if err := t.storeBatch(ctx, due, extraIDs); err != nil {
			return err
		}
		if len(due) == 0 || t.currentWindow() != window {
			return nil
		}
		extraIDs = nil
		oldest := due[len(due)-1].Round
		due, err = t.Journal.DuePrices(ctx, settled, oldest, writeBatch)
		if err != nil || len(due) == 0 {
			return err
		}
	}
}

// storeBatch stores a batch of prices with one SELECT and one INSERT (rule 8.4).
func (t *turn) storeBatch(ctx context.Context, due []store.Kept, extraIDs []string) error {
	// Rule 9.5: skip certificates that don't meet the quorum of their round. The reconciler will shelve them.
	fails := func(kept store.Kept) bool { return !store.StillCounts(&t.Policy, kept.Certificate) }
	b := newBatch(t.Policy.Network, slices.DeleteFunc(slices.Clone(due), fails))
	entries, err := t.Prices.Read(ctx, b.rows, extraIDs)
	if err != nil {
		return err
	}
	t.canary.searchIn(entries)
	if len(extraIDs) > 0 {
		t.absentIDs = missingIDs(t.suspectIDs, entries)
	}
	found := t.matchRows(b, entries)
	missing := b.missingRows(t.inserts)
	written, rejected, insertErr := t.insertRows(ctx, missing)
	// A turn that neither finds nor inserts a row must not clear the failure.
	if len(missing) > 0 || len(found) > 0 {
		rejected = t.rejections.classifyRejections(found, written, rejected)
	}
	insertErr = cmp.Or(t.rejections.failure, insertErr)
	// A failed insert may still have written some rows.
	outcomes := slices.Concat(found, written, rejected)
	if len(outcomes) == 0 {
		return insertErr
	}
	markErr := t.Journal.Mark(ctx, t.Now(), outcomes)
	if len(found)+len(written) > 0 {
		now := t.Now()
		t.update(func(s *State) { s.Stored = now })
	}
	t.Stored(found, written)
	return errors.Join(insertErr, markErr)
}

// matchRows returns the due prices that are already stored. A price is stored if there is a valid row for its
// pair and round, from any certificate (rule 8.4). If there are several, the first one wins, as it does for
// readers.
func (t *turn) matchRows(b batch, entries []store.Found) []store.Outcome {
	found := make([]store.Outcome, 0, len(entries))
	for _, entry := range entries {
		if entry.Row == nil {
			t.verifier.reportPart(entry.ID, entry.Part, b.prices[slotOf(&entry.Part.Row)])
			continue
		}
		due := b.prices[slotOf(entry.Row)] // nil for a row requested through extraIDs
		verdict := t.verifier.verifyRow(entry.Row, due)
		if verdict == rowInvalid {
			t.verifier.reportInvalid(entry.ID)
		}
		if verdict == rowValid {
			t.rejections.noteStored(entry.Row.Round()) // restores storedRound after a restart
		}
		if verdict != rowValid || due == nil || due.stored {
			continue
		}
		due.stored = true
		outcome := store.Outcome{Round: entry.Row.Round(), Pair: entry.Row.Pair}
		if entry.Row.ID != due.row.ID {
			outcome.Row = entry.Row // the node serves this price instead of its own
		}
		found = append(found, outcome)
		t.canary.noteFound(entry.Row)
	}
	return found
}

// insertRows inserts rows and returns those that the database accepted and those that it rejected.
func (t *turn) insertRows(ctx context.Context, rows []consensus.Row) (written, rejected []store.Outcome, err error) {
	result, err := t.Prices.Insert(ctx, rows)
	added := make(map[signing.Digest]bool, len(result.New))
	for _, id := range result.New {
		added[id] = true
	}
	for i := range rows {
		row := &rows[i]
		outcome := store.Outcome{Round: row.Round(), Pair: row.Pair}
		switch {
		case added[row.ID]:
			written = append(written, outcome)
			t.canary.moveTo(row, result.Created) // the last row inserted is the newest, whatever the clocks say
		case result.Refused[row.ID] != "":
			outcome.Refused = result.Refused[row.ID]
			rejected = append(rejected, outcome)
		case err == nil && t.wasDropped(row):
			outcome.Refused = droppedReason
			rejected = append(rejected, outcome)
		case err == nil: // another node was faster, or an invalid row has this ID
			t.verifier.reportOccupied(row.ID.String())
		}
	}
	return written, rejected, err
}

// batch holds the due prices of one or more rounds.
type batch struct {
	rows   []consensus.Row // as this node would write them, newest rounds first
	due    []duePrice      // parallel to rows
	prices map[slot]*duePrice
}

// slot identifies a pair in a round. The database should have one row per slot.
type slot struct {
	round consensus.Round
	pair  price.Pair
}

// duePrice is a pending price that is due to be written.
type duePrice struct {
	certificate *store.Kept
	row         *consensus.Row // built from certificate
	stored      bool           // the database has a valid row for the slot
}

func newBatch(network string, due []store.Kept) batch {
	count := 0
	for i := range due {
		count += len(due[i].Waiting)
	}
	b := batch{
		rows:   make([]consensus.Row, count),
		due:    make([]duePrice, count),
		prices: make(map[slot]*duePrice, count),
	}
	next := 0
	for i := range due {
		for _, pair := range due[i].Waiting {
			b.rows[next] = due[i].Row(network, pair)
			b.due[next] = duePrice{certificate: &due[i], row: &b.rows[next]}
			b.prices[slotOf(&b.rows[next])] = &b.due[next]
			next++
		}
	}
	return b
}

// missingRows returns the rows that are not stored yet, from the certificates that wanted selects.
func (b batch) missingRows(wanted func(*store.Kept) bool) (missing []consensus.Row) {
	for i := range b.due {
		if !b.due[i].stored && wanted(b.due[i].certificate) {
			missing = append(missing, b.rows[i])
		}
	}
	return missing
}

func slotOf(row *consensus.Row) slot { return slot{round: row.Round(), pair: row.Pair} }

// Schedule decides which node writes first in each GP_FLUSHINTERVAL window (rule 8.2). stagger.Schedule implements
// it.
type Schedule interface {
	// Writes reports whether this node is the writer for the window containing now, among the nodes that use
	// the database with the ID store.
	Writes(now time.Time, store string, window time.Duration) bool
	// MayWrite reports whether this node may insert rows at all. It may not if its roster could be outdated.
	MayWrite(now time.Time) bool
	// WriteDelay returns how long this node waits before writing. The delay is less than spread.
	WriteDelay(now time.Time, window, spread time.Duration) time.Duration
}

const (
	// startDelay is how long a node waits after startup before it writes. By then it has learned about the
	// other nodes from their second status heartbeats.
	startDelay = 5 * time.Second
	// longestWait limits the sleep until the next window, so that the writer notices clock changes.
	longestWait = time.Minute
	// stopTimeout limits the final turn during shutdown.
	stopTimeout = 5 * time.Second
	// stopSpread limits the delay before the final turn.
	stopSpread = time.Second
)

// connect checks the database and reads its ID, unless the ID is already known. Any error clears the ID.
func (w *Writer) connect(ctx context.Context) error {
	if w.State().Store != "" {
		return nil
	}
	id, err := w.Prices.Check(ctx)
	w.update(func(s *State) { s.Store = id })
	return err
}

func (w *Writer) isWriter() bool { return w.Schedule.Writes(w.Now(), w.State().Store, w.FlushInterval) }

// currentWindow returns the index of the current flush window. Windows are a whole number of seconds long, and the
// first began one offset after the Unix epoch (rule 8.3).
func (w *Writer) currentWindow() int64 { return w.Now().Add(-w.offset()).Unix() / w.windowSeconds() }

func (w *Writer) windowStart() time.Time {
	return time.Unix(w.currentWindow()*w.windowSeconds(), 0).Add(w.offset())
}

func (w *Writer) windowSeconds() int64 { return int64(w.FlushInterval / time.Second) }

func (w *Writer) offset() time.Duration {
	return stagger.Offset(len(w.Policy.At(w.Now()).Members), w.FlushInterval)
}

// State is a snapshot of the writer's status.
type State struct {
	Store      string        // the database ID; empty until connected, and after an error
	Backlog    store.Backlog // the pending prices
	Err        error         // why the last turn failed, or nil
	False      []string      // IDs of known invalid rows, at most 100
	Unreadable []string      // IDs of known unreadable rows, at most 100
	Stored     time.Time     // when the node last saw a new row, even before a restart; zero if never
}

// State returns the writer's status. It never blocks on the disk or the database.
func (w *Writer) State() State {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

// recordResult records the result of a database operation and the current backlog. It logs when writes start
// failing and when they recover.
func (w *Writer) recordResult(ctx context.Context, err error) {
	backlog, backlogErr := w.Journal.Backlog(ctx)
	if ctx.Err() != nil {
		return // the node is shutting down
	}
	err = errors.Join(err, backlogErr)
	before := w.State()
	if backlogErr != nil {
		backlog = before.Backlog // the prices are still pending even if the journal can't count them
	} else {
		w.correctAge(&backlog)
	}
	if err != nil && before.Err == nil {
		w.Log.Warn("cannot store prices, keeping them in the journal", "waiting", backlog.Waiting, "err", err)
	}
	if err == nil && before.Err != nil {
		w.Log.Info("database writes recovered", "waiting", backlog.Waiting)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.Backlog = backlog
	w.state.Err = err
	if err != nil {
		w.state.Store = "" // the connection may come back to a different database
	}
}

// correctAge excludes the time before a price reached this node from the age of the backlog. A certificate
// fetched from a peer is dated by its attempt, so the database would otherwise look slow after every network
// partition.
func (w *Writer) correctAge(backlog *store.Backlog) {
	now := w.Now().UTC() // also strips the monotonic clock reading
	if backlog.Waiting == 0 {
		w.earliest = now
		return
	}
	if w.earliest.After(now) { // the clock moved backward
		w.earliest = time.Time{}
	}
	if backlog.Since.Before(w.earliest) {
		backlog.Since = w.earliest
	}
	w.earliest = backlog.Since
}

// update changes the writer's status.
func (w *Writer) update(change func(*State)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.state)
}
