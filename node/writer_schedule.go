package node

import (
	"context"
	"time"
)

// rota says whose turn it is: "In each window of GP_FLUSHINTERVAL one node writes". members.Members is one.
type rota interface {
	// Writes reports whether this node writes in the window of a time, if it uses the store with this id.
	Writes(now time.Time, store string, window time.Duration) bool
	// WriteDelay returns how long this node waits before it writes. That is less than spread.
	WriteDelay(now time.Time, window, spread time.Duration) time.Duration
}

const (
	// startDelay is when a node that starts may first write. It knows the others by their second heartbeats.
	startDelay = secondHeartbeat + 3*time.Second
	// stopTimeout bounds the turn of a node that stops.
	stopTimeout = 5 * time.Second
	// stopSpread bounds the delay before that turn.
	stopSpread = time.Second
)

// connect checks the store and asks for its id, unless all was well the last time.
func (w *writer) connect(ctx context.Context) error {
	if w.State().Store != "" {
		return nil
	}
	id, err := w.prices.Check(ctx)
	w.recordStoreID(id)
	return err
}

func (w *writer) hasTurn() bool { return w.rota.Writes(w.now(), w.State().Store, w.cfg.FlushInterval) }

// mustLookUp keeps the outbox of a node without turns from growing for ever: "a node that is no member looks
// its prices up when they are due for as many windows as there are members".
func (w *writer) mustLookUp() bool {
	oldest := w.State().Backlog.Since
	if w.isMember() || oldest.IsZero() {
		return false
	}
	windows := time.Duration(len(w.runningTerm().Members)) * w.cfg.FlushInterval
	return w.now().Sub(oldest) >= w.cfg.SettlePeriod+windows
}

// runningWindow returns the number of the flush window. Windows are whole seconds, counted from 1970.
func (w *writer) runningWindow() int64 { return w.now().Unix() / w.windowSeconds() }

func (w *writer) untilNextWindow() time.Duration {
	next := time.Unix((w.runningWindow()+1)*w.windowSeconds(), 0)
	return next.Sub(w.now())
}

func (w *writer) windowSeconds() int64 { return int64(w.cfg.FlushInterval / time.Second) }
