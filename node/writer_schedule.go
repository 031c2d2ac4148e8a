package node

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// rota says whose turn it is: "In each window of GP_FLUSHINTERVAL one node writes". members.Members is one.
type rota interface {
	// Writes reports whether this node writes in the window of a time, if it uses the store with this id.
	Writes(now time.Time, store string, window time.Duration) bool
	// WriteDelay returns how long this node waits before it writes. That is less than spread.
	WriteDelay(now time.Time, window, spread time.Duration) time.Duration
}

const (
	// firstTurn is how long after its start a node may write. It knows the others by their second heartbeats.
	firstTurn = secondHeartbeat + 3*time.Second
	// lastTurn bounds the turn of a node that stops.
	lastTurn = 5 * time.Second
	// lastSpread bounds the delay before that turn.
	lastSpread = time.Second
)

// Run writes in this node's windows until ctx ends, and then once more if the window is its own.
func (w *writer) Run(ctx context.Context) {
	err := w.connect(ctx) // heartbeats need the store's id
	w.recordResult(ctx, err)
	flushed := w.runningWindow()
	// "A node writes nothing in its first 5 s". Otherwise nodes that start together would all write.
	if !global.Wait(ctx, firstTurn) {
		return
	}
	for ctx.Err() == nil {
		if window := w.runningWindow(); window != flushed {
			flushed = window
			w.flush(ctx, w.cfg.FlushInterval/2)
		}
		global.Wait(ctx, min(w.untilNextWindow(), longestWait))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastTurn)
	defer cancel()
	w.flush(ctx, min(lastSpread, w.cfg.FlushInterval/2))
}

// flush does this node's work in the running window, and records how that went. spread bounds the delay that
// keeps the writers of a cut network apart.
func (w *writer) flush(ctx context.Context, spread time.Duration) {
	err := w.connect(ctx)
	switch {
	case err != nil:
	case w.rota.Writes(w.now(), w.State().Store, w.cfg.FlushInterval):
		delay := w.rota.WriteDelay(w.now(), w.cfg.FlushInterval, spread)
		if !global.Wait(ctx, delay) {
			return
		}
		err = w.runTurn(ctx, insertMissing)
	case w.mustLookUp():
		err = w.runTurn(ctx, leaveMissing)
	}
	w.recordResult(ctx, err)
}

// connect checks the store and asks for its id, unless all was well the last time.
func (w *writer) connect(ctx context.Context) error {
	if w.State().Store != "" {
		return nil
	}
	id, err := w.prices.Check(ctx)
	w.recordStoreID(id)
	return err
}

// mustLookUp keeps the outbox of a node without turns from growing for ever: "a node that is no member looks
// its prices up when they are due for as many windows as there are members".
func (w *writer) mustLookUp() bool {
	oldest := w.State().Backlog.Since
	if w.isMember() || oldest.IsZero() {
		return false
	}
	windows := time.Duration(len(w.policy.Roster)) * w.cfg.FlushInterval
	return w.now().Sub(oldest) >= w.cfg.SettlePeriod+windows
}

// runningWindow returns the number of the flush window. Windows are whole seconds, counted from 1970.
func (w *writer) runningWindow() int64 { return w.now().Unix() / w.windowSeconds() }

func (w *writer) untilNextWindow() time.Duration {
	next := time.Unix((w.runningWindow()+1)*w.windowSeconds(), 0)
	return next.Sub(w.now())
}

func (w *writer) windowSeconds() int64 { return int64(w.cfg.FlushInterval / time.Second) }
