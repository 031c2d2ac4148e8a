package node

import (
	"context"
	"errors"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
)

// WriterState is how the writing of prices stands.
type WriterState struct {
	Store      string        // id of the price store; empty: it was not reached yet
	Backlog    store.Backlog // the prices that wait for it
	Err        error         // why the last turn failed, or nil
	False      []string      // ids of the false rows that are known, at most 100
	Unreadable []string      // ids of the entries that can't be read, at most 100

	// leftover is true if a price still waits that was due in this node's last turn.
	// A fetched certificate counts from about its arrival: see correctAge.
	leftover bool
}

// State returns how the writing stands. It waits for no disk and no database.
func (w *writer) State() WriterState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

// recordResult remembers how a use of the store ended and what still waits. It logs when a fault begins or
// ends.
func (w *writer) recordResult(ctx context.Context, err error) {
	backlog, backlogErr := w.journal.Backlog(ctx)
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
		w.log.Warn("prices wait for the price store", "waiting", backlog.Waiting, "err", err)
	}
	if err == nil && before.Err != nil {
		w.log.Info("the price store takes prices again", "waiting", backlog.Waiting)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.Backlog = backlog
	w.state.leftover = backlog.Waiting > 0 && !backlog.Since.After(w.dueCutoff)
	w.state.Err = err
	if err != nil {
		w.state.Store = "" // the store that comes back may be another one
	}
}

// correctAge leaves out the time before a price reached this node. A fetched certificate is dated by its
// attempt, so the database would seem to be late after each cut.
func (w *writer) correctAge(backlog *store.Backlog) {
	now := w.now().UTC() // without the monotonic reading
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

func (w *writer) recordStoreID(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.Store = id
}

func (w *writer) recordSuspectRows(falseIDs, unreadableIDs []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.False = falseIDs
	w.state.Unreadable = unreadableIDs
}
