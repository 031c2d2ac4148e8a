// Package keep writes each certificate to the journal before anyone can see it, reads the recent ones back at startup,
// and prunes the old ones. It may use the engine, the store and repair, but doesn't talk to peers.
package keep

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// Parts holds a Keeper's dependencies.
type Parts struct {
	environment.Env
	Journal      *store.Journal
	Attestations *finality.Record
	Engine       *consensus.Engine
	// Announce is called with the certificates that were written. This node saw those in witnessed being signed.
	Announce       func(kept, witnessed []*consensus.Certificate)
	WakeSigner     chan struct{} // it holds copies until their certificate is written (rule 5.3)
	WakeReconciler chan struct{}
}

// Keeper writes each certificate to the journal before announcing it, so a certificate is synced to disk
// before the log, the API or a peer can see it (rule 4.11). Its prices then stay pending in the journal until
// the writer stores them.
type Keeper struct {
	Parts
	wake chan struct{} // capacity 1; wakes Run

	batch []*consensus.Certificate // the batch being written; used only by KeepWaiting

	mu      sync.Mutex               // guards the fields below; never held during journal I/O
	waiting []*consensus.Certificate // the next batch; at most maxQueued
	writing bool                     // some of the signer's certificates await their first write
	fault   error                    // why the last write failed
}

const (
	// maxQueued limits the queue while journal writes are failing. Certificates that don't fit are dropped, and
	// later fetched from peers.
	maxQueued = 64
	// keepRetry is the delay before retrying a failed write.
	keepRetry = 5 * time.Second
)

// New returns a Keeper with an empty queue.
func New(parts Parts) *Keeper { return &Keeper{Parts: parts, wake: make(chan struct{}, 1)} }

// NoteAttested records the signer's attestations, which stay unsettled until their certificates are kept.
func (k *Keeper) NoteAttested(attested map[consensus.Round][]price.Pair) {
	for round, pairs := range attested {
		k.Attestations.Attested(round, pairs)
	}
}

// Enqueue queues the signer's certificates for Run. It doesn't block on the disk.
func (k *Keeper) Enqueue(list []*consensus.Certificate) {
	if len(list) == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	room := maxQueued - len(k.waiting)
	k.waiting = append(k.waiting, list[:min(len(list), room)]...)
	k.writing = true
	global.Notify(k.wake)
}

// Run writes queued certificates to the journal until ctx is canceled.
func (k *Keeper) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		}
		k.KeepWaiting(ctx)
		if k.Err() == nil {
			continue
		}
		// While the disk is hung, each try already blocks, so no delay is needed. Retrying immediately keeps the
		// keeper in the journal's queue, so it announces a late commit before the writer stores its prices.
		if k.Journal.Stalled() == nil {
			global.Wait(ctx, keepRetry)
		}
		global.Notify(k.wake)
	}
}

// KeepWaiting writes all queued certificates, even if ctx is canceled. It is called only by Run, and once
// more at shutdown, after Run has returned.
func (k *Keeper) KeepWaiting(ctx context.Context) {
	ctx = context.WithoutCancel(ctx)
	var err error
	// Retry a failed batch unchanged. A slow disk may have committed it late, in which case the retry needs no
	// fsync.
	if len(k.batch) > 0 {
		err = k.keepBatch(ctx)
	}
	if err == nil {
		k.batch = k.dequeueAll()
		err = k.keepBatch(ctx)
	}
	k.recordFault(err)
}

func (k *Keeper) dequeueAll() []*consensus.Certificate {
	k.mu.Lock()
	defer k.mu.Unlock()
	all := k.waiting
	k.waiting = nil
	return all
}

// keepBatch writes k.batch in one transaction, and announces it.
func (k *Keeper) keepBatch(ctx context.Context) error {
	kept, err := k.keepWithQuorum(ctx, k.batch)
	if err != nil {
		return err
	}
	k.closePairs(kept)
	k.Announce(kept, k.batch)
	k.reconcileIfNeeded(kept)
	k.batch = nil
	return nil
}

// KeepFetched writes fetched or restored certificates synchronously, and returns how many were new.
func (k *Keeper) KeepFetched(ctx context.Context, list []*consensus.Certificate) (int, error) {
	kept, err := k.keepWithQuorum(ctx, list)
	if err != nil {
		// A slow disk may still commit them. The next write then returns them, and Run announces them.
		global.Notify(k.wake)
		return 0, err
	}
	k.closePairs(kept)
	k.Announce(kept, nil)
	k.reconcileIfNeeded(kept)
	return len(kept), nil
}

// keepWithQuorum writes each certificate along with its round's term. It drops certificates that lost their
// quorum because the roster changed after they were completed.
func (k *Keeper) keepWithQuorum(
	ctx context.Context, list []*consensus.Certificate,
) ([]*consensus.Certificate, error) {
	members := k.Policy.Members() // the check and the recorded term must come from the same roster
	var withQuorum []*consensus.Certificate
	for _, c := range list {
		if consensus.HasQuorum(c.Attestations, members.At(c.Round.Start())) {
			withQuorum = append(withQuorum, c)
		} else {
			k.Engine.Forget(c)
		}
	}
	termOf := func(round consensus.Round) store.Term { return store.TermOf(members.At(round.Start())) }
	return k.Journal.KeepByRound(ctx, termOf, withQuorum)
}

// reconcileIfNeeded wakes the reconciler if the roster changed during the write, because it may have handled that
// change before the commit.
func (k *Keeper) reconcileIfNeeded(kept []*consensus.Certificate) {
	for _, c := range kept {
		if !store.StillCounts(&k.Policy, c) {
			global.Notify(k.WakeReconciler)
		}
	}
}

// closePairs tells the engine to stop working on the prices in these certificates, and settles the node's
// attestations to them.
func (k *Keeper) closePairs(kept []*consensus.Certificate) {
	for _, c := range kept {
		k.Engine.Certified(c)
		k.Attestations.Kept(c)
	}
}

// recordFault records the result of the last write, and logs when writes start failing or recover.
func (k *Keeper) recordFault(err error) {
	k.mu.Lock()
	before := k.fault
	k.fault, k.writing = err, len(k.waiting) > 0
	k.mu.Unlock()
	global.Notify(k.WakeSigner)

	if err != nil && before == nil {
		k.Log.Error("journal write failed, co-signing paused", "err", err)
	}
	if err == nil && before != nil {
		k.Log.Info("journal recovered, co-signing resumed")
	}
}

// Err returns why the journal isn't writable, or nil. It doesn't block on the disk.
func (k *Keeper) Err() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return cmp.Or(k.fault, k.Journal.Stalled())
}

// IsWriting reports whether a certificate from the signer hasn't been written yet. Err covers one that failed.
func (k *Keeper) IsWriting() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.writing
}

// Statement returns what the node can say about its own signing (rule 7.6).
func (k *Keeper) Statement() finality.Statement { return k.Attestations.Statement(k.Err()) }

// WitnessedByAll records that every member is a witness for some rounds, so the journal has all of their certificates.
func (k *Keeper) WitnessedByAll(rounds finality.Range) { k.Attestations.WitnessedByAll(rounds) }
