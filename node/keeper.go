package node

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// keeper writes each certificate to the journal before announcing it, so a certificate is synced to disk
// before the log, the API or a peer can see it (rule 4.11). Its prices then stay pending in the journal until
// the writer stores them.
type keeper struct {
	journal       *store.Journal
	attestations  *finality.Record
	renewal       *finality.Renewal
	policy        consensus.Policy
	engine        *consensus.Engine
	announcer     *announcer
	log           *slog.Logger
	rosterChanged chan struct{} // wakes the reconciler
	wakeSigner    chan struct{} // it holds copies until their certificate is written (rule 5.3)
	wake          chan struct{} // capacity 1; wakes Run

	batch []*consensus.Certificate // the batch being written; used only by keepWaiting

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

func newKeeper(env environment, m memory, s stores, a *announcer) *keeper {
	return &keeper{
		journal:       s.journal,
		attestations:  s.attestations,
		renewal:       m.renewal,
		policy:        env.policy,
		rosterChanged: m.rosterChanged,
		wakeSigner:    m.engineChanged,
		engine:        m.engine,
		announcer:     a,
		log:           env.log,
		wake:          make(chan struct{}, 1),
	}
}

// noteAttested records the signer's attestations, which stay unsettled until their certificates are kept.
func (k *keeper) noteAttested(attested map[consensus.Round][]price.Pair) {
	for round, pairs := range attested {
		k.attestations.Attested(round, pairs)
	}
}

// enqueue queues the signer's certificates for Run. It doesn't block on the disk.
func (k *keeper) enqueue(list []*consensus.Certificate) {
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
func (k *keeper) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		}
		k.keepWaiting(ctx)
		if k.Err() == nil {
			continue
		}
		// While the disk is hung, each try already blocks, so no delay is needed. Retrying immediately keeps the
		// keeper in the journal's queue, so it announces a late commit before the writer stores its prices.
		if k.journal.Stalled() == nil {
			global.Wait(ctx, keepRetry)
		}
		global.Notify(k.wake)
	}
}

// keepWaiting writes all queued certificates, even if ctx is canceled. It is called only by Run, and once
// more by shutDown after Run has returned.
func (k *keeper) keepWaiting(ctx context.Context) {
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

func (k *keeper) dequeueAll() []*consensus.Certificate {
	k.mu.Lock()
	defer k.mu.Unlock()
	all := k.waiting
	k.waiting = nil
	return all
}

// keepBatch writes k.batch in one transaction, and announces it.
func (k *keeper) keepBatch(ctx context.Context) error {
	kept, err := k.keepWithQuorum(ctx, k.batch)
	if err != nil {
		return err
	}
	k.closePairs(kept)
	k.announcer.announceSigned(kept, k.batch)
	k.reconcileIfNeeded(kept)
	k.batch = nil
	return nil
}

// KeepFetched writes fetched or restored certificates synchronously, and returns how many were new.
func (k *keeper) KeepFetched(ctx context.Context, list []*consensus.Certificate) (int, error) {
	kept, err := k.keepWithQuorum(ctx, list)
	if err != nil {
		// A slow disk may still commit them. The next write then returns them, and Run announces them.
		global.Notify(k.wake)
		return 0, err
	}
	k.closePairs(kept)
	k.announcer.announceFetched(kept)
	k.reconcileIfNeeded(kept)
	return len(kept), nil
}

// keepWithQuorum writes each certificate along with its round's term. It drops certificates that lost their
// quorum because the roster changed after they were completed.
func (k *keeper) keepWithQuorum(
	ctx context.Context, list []*consensus.Certificate,
) ([]*consensus.Certificate, error) {
	members := k.policy.Members() // the check and the recorded term must come from the same roster
	var withQuorum []*consensus.Certificate
	for _, c := range list {
		if consensus.HasQuorum(c.Attestations, members.At(c.Round.Start())) {
			withQuorum = append(withQuorum, c)
		} else {
			k.engine.Forget(c)
		}
	}
	termOf := func(round consensus.Round) store.Term { return store.TermOf(members.At(round.Start())) }
	return k.journal.KeepByRound(ctx, termOf, withQuorum)
}

// reconcileIfNeeded wakes the reconciler if the roster changed during the write, because it may have handled that
// change before the commit.
func (k *keeper) reconcileIfNeeded(kept []*consensus.Certificate) {
	for _, c := range kept {
		if !store.StillCounts(&k.policy, c) {
			global.Notify(k.rosterChanged)
		}
	}
}

// closePairs tells the engine to stop working on the prices in these certificates, and settles the node's
// attestations to them.
func (k *keeper) closePairs(kept []*consensus.Certificate) {
	for _, c := range kept {
		k.engine.Certified(c)
		k.attestations.Kept(c)
	}
	k.renewal.Kept(kept)
}

// recordFault records the result of the last write, and logs when writes start failing or recover.
func (k *keeper) recordFault(err error) {
	k.mu.Lock()
	before := k.fault
	k.fault, k.writing = err, len(k.waiting) > 0
	k.mu.Unlock()
	global.Notify(k.wakeSigner)

	if err != nil && before == nil {
		k.log.Error("journal write failed, co-signing paused", "err", err)
	}
	if err == nil && before != nil {
		k.log.Info("journal recovered, co-signing resumed")
	}
}

// Err returns why the journal isn't writable, or nil. It doesn't block on the disk.
func (k *keeper) Err() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return cmp.Or(k.fault, k.journal.Stalled())
}

// isWriting reports whether a certificate from the signer hasn't been written yet. Err covers one that failed.
func (k *keeper) isWriting() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.writing
}

// Statement returns what the node can say about its own signing (rule 7.6).
func (k *keeper) Statement() finality.Statement { return k.attestations.Statement(k.Err()) }

// WitnessedByAll records that every member is a witness for some rounds, so the journal has all of their certificates.
func (k *keeper) WitnessedByAll(rounds finality.Range) { k.attestations.WitnessedByAll(rounds) }
