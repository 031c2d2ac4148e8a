// Package writer stores signed prices in the database.
//
// Every node keeps every certificate in its journal, where its prices wait until the node itself has seen their
// rows. Time is divided into flush windows, and in each window one member has the turn. It reads the rows of
// its due prices, verifies them, inserts those that are missing, and marks all of them as stored in the journal.
// A crash between any two steps loses nothing: the prices are still waiting, and the next turn finds the rows.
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
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/past"
)

// Config holds a Writer's dependencies. All of them are required.
type Config struct {
	Policy        consensus.Policy
	Self          signing.Address
	SettlePeriod  time.Duration // GP_SETTLEPERIOD
	FlushInterval time.Duration // GP_FLUSHINTERVAL, the length of a window
	Journal       *store.Journal
	Prices        store.Prices
	Schedule      Schedule
	Now           func() time.Time // the wall clock
	Log           *slog.Logger

	// Stored is called with the prices whose rows the writer found, and with those that it inserted.
	Stored func(found, written []store.Outcome)
}

// Writer stores the journal's prices in the database.
type Writer struct {
	Config

	// Only Run's goroutine uses these.
	suspectIDs   []string  // of rows that the next turn reads again; at most 3 * maxFalse
	canaryMissed int       // turns in a row in which the canary was gone
	earliest     time.Time // no waiting price reached this node before this time
	dueCutoff    time.Time // prices signed up to this time were due in the last turn; zero: no turn yet
	refusals     refusals

	mu    sync.Mutex // guards state
	state State
}

// writeBatch bounds the prices that a turn holds in memory. A round is never split.
const writeBatch = 4000

// New returns a Writer that does nothing until Run is called.
func New(c Config) *Writer { return &Writer{Config: c} }

// Run writes in this node's windows until ctx ends, and then once more if the window is its own.
func (w *Writer) Run(ctx context.Context) {
	err := w.connect(ctx) // heartbeats need the store's id
	w.recordResult(ctx, err)
	flushed := w.runningWindow()
	// Rule 8.2: a node writes nothing in its first 5 s. Otherwise nodes that start together would all write.
	if !global.Wait(ctx, startDelay) {
		return
	}
	for ctx.Err() == nil {
		if window := w.runningWindow(); window != flushed {
			flushed = window
			w.flush(ctx, w.FlushInterval/2)
		}
		global.Wait(ctx, min(w.untilNextWindow(), longestWait))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	w.flush(ctx, min(stopSpread, w.FlushInterval/2))
}

// flush does this node's work in the running window, and records how that went. spread bounds the delay that
// keeps the writers of a cut network apart.
func (w *Writer) flush(ctx context.Context, spread time.Duration) {
	err := w.connect(ctx)
	if err != nil {
		w.recordResult(ctx, err)
		return
	}
	switch {
	case w.hasTurn():
		round := w.runningRound()
		delay := w.Schedule.WriteDelay(w.Now(), w.FlushInterval, spread)
		if !global.Wait(ctx, delay) {
			return
		}
		if w.runningRound() != round && !w.hasTurn() { // a change of the roster may have begun
			break
		}
		err = w.runTurn(ctx, insertMissing)
	case w.mustLookUp(), w.refusals.failure != nil: // another node has stored rows, so the store works
		err = w.runTurn(ctx, leaveMissing)
	}
	w.recordResult(ctx, err)
}

// turn is the work of a writer in one flush window.
type turn struct {
	*Writer
	mode      turnMode
	below     consensus.Round // it stores only earlier rounds; 0: all
	verifier  *rowVerifier
	canary    *canary  // the newest row that the node has seen; if it is gone, the store has lost rows
	absentIDs []string // the suspectIDs that the store does not have
}

// turnMode says what a turn does with the prices that the store lacks.
type turnMode int

const (
	insertMissing turnMode = iota
	leaveMissing
)

// runTurn stores the prices that are due.
func (w *Writer) runTurn(ctx context.Context, mode turnMode) error {
	// Rule 9.5: a node with a file writes no round that has not begun by its own clock. It may be outvoted in
	// it.
	var below consensus.Round
	if w.Policy.Members().Dated() {
		below = w.runningRound() + 1
	}
	canary, err := w.loadCanary(ctx)
	if err != nil {
		return err
	}
	t := turn{Writer: w, mode: mode, below: below, verifier: newRowVerifier(&w.Policy), canary: canary}
	if err := t.storeDuePrices(ctx); err != nil {
		w.suspectIDs = addIDs(w.suspectIDs, t.verifier.suspectIDs()...)
		return err
	}
	w.suspectIDs = t.verifier.suspectIDs()
	w.recordSuspectRows(t.verifier.falseIDs, t.verifier.unreadableIDs)
	return w.checkSetBack(ctx, canary)
}

// storeDuePrices works through the due prices in batches, the newest rounds first, until the window ends.
func (t *turn) storeDuePrices(ctx context.Context) error {
	window := t.runningWindow()
	settled := t.Now().Add(-t.SettlePeriod) // a price is due GP_SETTLEPERIOD after its last attestation (rule 8.2).
	t.dueCutoff = settled
	due, err := t.Journal.DuePrices(ctx, settled, t.below, writeBatch)
	if err != nil {
		return err
	}
	if len(due) == 0 {
		t.refusals.failure = nil
	}
	if len(due) == 0 && len(t.suspectIDs) == 0 && t.canaryMissed == 0 {
		return nil // there is no reason to ask the store
	}
	// The first SELECT also asks whether the canary and the suspect rows of the last turn are still there.
	extraIDs := append([]string{t.canary.id}, t.suspectIDs...)
	for {
		if err := t.storeBatch(ctx, due, extraIDs); err != nil {
			return err
		}
		if len(due) == 0 || t.runningWindow() != window {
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

// storeBatch costs one SELECT and one INSERT (rule 8.4).
func (t *turn) storeBatch(ctx context.Context, due []store.Kept, extraIDs []string) error {
	// Rule 9.5: nobody writes a certificate that lacks the quorum of its round. The reviewer soon shelves it.
	fails := func(kept store.Kept) bool { return !past.StillCounts(&t.Policy, kept.Certificate) }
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
	var written, refused []store.Outcome
	var insertErr error
	if t.mode == insertMissing {
		written, refused, insertErr = t.insertRows(ctx, b.missingRows(len(found)))
	}
	// A turn that only reads, and finds no rows, must not clear the failure.
	if t.mode == insertMissing || len(found) > 0 {
		refused = t.refusals.classifyRefusals(found, written, refused)
	}
	insertErr = cmp.Or(t.refusals.failure, insertErr)
	// An insert that failed may have written some rows.
	outcomes := slices.Concat(found, written, refused)
	if len(outcomes) == 0 {
		return insertErr
	}
	markErr := t.Journal.Mark(ctx, t.Now(), outcomes)
	t.Stored(found, written)
	return errors.Join(insertErr, markErr)
}

// matchRows takes a price as stored if a row for its pair and round holds, of whatever certificate
// (rule 8.4). Of several such rows the first counts, as it does for readers.
func (t *turn) matchRows(b batch, entries []store.Found) []store.Outcome {
	found := make([]store.Outcome, 0, len(entries))
	for _, entry := range entries {
		if entry.Row == nil {
			t.verifier.reportPart(entry.ID, entry.Part, b.prices[slotOf(&entry.Part.Row)])
			continue
		}
		due := b.prices[slotOf(entry.Row)] // nil for a row of extraIDs
		verdict := t.verifier.verifyRow(entry.Row, due)
		if verdict == rowIsFalse {
			t.verifier.reportFalse(entry.ID)
		}
		if verdict == rowHolds {
			t.refusals.noteStored(entry.Row.Round()) // restores storedRound after a restart
		}
		if verdict != rowHolds || due == nil || due.stored {
			continue
		}
		due.stored = true
		outcome := store.Outcome{Round: entry.Row.Round(), Pair: entry.Row.Pair}
		if entry.Row.ID != due.row.ID {
			outcome.Row = entry.Row // the node shows this price instead of its own
		}
		found = append(found, outcome)
		t.canary.noteRow(entry.Row.ID, entry.Row.CreatedTime.Time)
	}
	return found
}

// insertRows adds rows to the store, and returns which it took and which it refused.
func (t *turn) insertRows(
	ctx context.Context, rows []consensus.Row,
) (written, refused []store.Outcome, err error) {
	result, err := t.Prices.Insert(ctx, rows)
	added := make(map[signing.Digest]bool, len(result.New))
	for _, id := range result.New {
		added[id] = true
		t.canary.noteRow(id, result.Created)
	}
	for i := range rows {
		row := &rows[i]
		outcome := store.Outcome{Round: row.Round(), Pair: row.Pair}
		switch {
		case added[row.ID]:
			written = append(written, outcome)
		case result.Refused[row.ID] != "":
			outcome.Refused = result.Refused[row.ID]
			refused = append(refused, outcome)
		case err == nil && t.wasDropped(row):
			outcome.Refused = droppedReason
			refused = append(refused, outcome)
		case err == nil: // another node was faster, or a false row has this id
			t.verifier.reportOccupied(row.ID.String())
		}
	}
	return written, refused, err
}

// batch is the due prices of some rounds.
type batch struct {
	rows   []consensus.Row // as this node would write them, the newest rounds first
	due    []duePrice      // in the order of rows
	prices map[slot]*duePrice
}

// slot is a pair in a round. The store should have one row for it.
type slot struct {
	round consensus.Round
	pair  price.Pair
}

// duePrice is a price that waits for the store.
type duePrice struct {
	certificate *store.Kept
	row         *consensus.Row // of that certificate
	stored      bool           // the store has a row that holds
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

// missingRows returns the rows of the prices that are not stored, given how many are.
func (b batch) missingRows(stored int) []consensus.Row {
	missing := make([]consensus.Row, 0, len(b.rows)-stored)
	for i := range b.due {
		if !b.due[i].stored {
			missing = append(missing, b.rows[i])
		}
	}
	return missing
}

func slotOf(row *consensus.Row) slot { return slot{round: row.Round(), pair: row.Pair} }

// Schedule says whose turn it is: in each window of GP_FLUSHINTERVAL one node writes (rule 8.2).
// members.Members is one.
type Schedule interface {
	// Writes reports whether this node writes in the window of a time, if it uses the store with this id.
	Writes(now time.Time, store string, window time.Duration) bool
	// WriteDelay returns how long this node waits before it writes. That is less than spread.
	WriteDelay(now time.Time, window, spread time.Duration) time.Duration
}

const (
	// startDelay is when a node that starts may first write. It knows the others by their second heartbeats.
	startDelay = 5 * time.Second
	// longestWait bounds the wait for the next window, so that the writer notices when the clock is set.
	longestWait = time.Minute
	// stopTimeout bounds the turn of a node that stops.
	stopTimeout = 5 * time.Second
	// stopSpread bounds the delay before that turn.
	stopSpread = time.Second
)

// connect checks the store and asks for its id, unless all was well the last time.
func (w *Writer) connect(ctx context.Context) error {
	if w.State().Store != "" {
		return nil
	}
	id, err := w.Prices.Check(ctx)
	w.recordStoreID(id)
	return err
}

func (w *Writer) hasTurn() bool { return w.Schedule.Writes(w.Now(), w.State().Store, w.FlushInterval) }

// mustLookUp keeps the outbox of a node without turns from growing for ever: a node that is no member looks
// its prices up when they are due for as many windows as there are members (rule 8.4).
func (w *Writer) mustLookUp() bool {
	oldest := w.State().Backlog.Since
	term := w.Policy.At(w.Now())
	if term.Has(w.Self) || oldest.IsZero() {
		return false
	}
	windows := time.Duration(len(term.Members)) * w.FlushInterval
	return w.Now().Sub(oldest) >= w.SettlePeriod+windows
}

func (w *Writer) runningRound() consensus.Round { return w.Policy.RoundAt(w.Now()) }

// runningWindow returns the number of the flush window. Windows are whole seconds, counted from 1970.
func (w *Writer) runningWindow() int64 { return w.Now().Unix() / w.windowSeconds() }

func (w *Writer) untilNextWindow() time.Duration {
	next := time.Unix((w.runningWindow()+1)*w.windowSeconds(), 0)
	return next.Sub(w.Now())
}

func (w *Writer) windowSeconds() int64 { return int64(w.FlushInterval / time.Second) }

// State is how the writing of prices stands.
type State struct {
	Store      string        // id of the price store; empty: it was not reached yet
	Backlog    store.Backlog // the prices that wait for it
	Err        error         // why the last turn failed, or nil
	False      []string      // ids of the false rows that are known, at most 100
	Unreadable []string      // ids of the entries that can't be read, at most 100

	// Leftover is true if a price still waits that was due in this node's last turn.
	// A fetched certificate counts from about its arrival: see correctAge.
	Leftover bool
}

// State returns how the writing stands. It waits for no disk and no database.
func (w *Writer) State() State {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

// recordResult remembers how a use of the store ended and what still waits. It logs when a fault begins or
// ends.
func (w *Writer) recordResult(ctx context.Context, err error) {
	backlog, backlogErr := w.Journal.Backlog(ctx)
	if ctx.Err() != nil {
		return // the node stops
	}
	err = errors.Join(err, backlogErr)
	before := w.State()
	if backlogErr != nil {
		backlog = before.Backlog // those prices wait even if the journal can't count them
	} else {
		w.correctAge(&backlog)
	}
	if err != nil && before.Err == nil {
		w.Log.Warn("prices wait for the price store", "waiting", backlog.Waiting, "err", err)
	}
	if err == nil && before.Err != nil {
		w.Log.Info("the price store takes prices again", "waiting", backlog.Waiting)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.Backlog = backlog
	w.state.Leftover = backlog.Waiting > 0 && !backlog.Since.After(w.dueCutoff)
	w.state.Err = err
	if err != nil {
		w.state.Store = "" // the store that comes back may be another one
	}
}

// correctAge leaves out the time before a price reached this node. A fetched certificate is dated by its
// attempt, so the database would seem to be late after each cut.
func (w *Writer) correctAge(backlog *store.Backlog) {
	now := w.Now().UTC() // without the monotonic reading
	if backlog.Waiting == 0 {
		w.earliest = now
		return
	}
	if w.earliest.After(now) { // the clock was set back
		w.earliest = time.Time{}
	}
	if backlog.Since.Before(w.earliest) {
		backlog.Since = w.earliest
	}
	w.earliest = backlog.Since
}

func (w *Writer) recordStoreID(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.Store = id
}

func (w *Writer) recordSuspectRows(falseIDs, unreadableIDs []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.False = falseIDs
	w.state.Unreadable = unreadableIDs
}
