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
	"github.com/gossip-price/gossip-price/node/internal/past"
)

// keeper puts each certificate into the journal, and only then announces it: it is on disk, synced, before
// log, API or sync tell of it (rule 4.11). In the journal its prices wait for the writer.
type keeper struct {
	journal    *store.Journal
	policy     consensus.Policy
	engine     *consensus.Engine
	announcer  *announcer
	log        *slog.Logger
	mustReview chan struct{} // wakes the reviewer
	wake       chan struct{} // of capacity 1: Run has work

	batch []*consensus.Certificate // being written; only keepWaiting uses it

	mu      sync.Mutex               // guards what follows; never held while the journal works
	waiting []*consensus.Certificate // for the next batch; at most maxUnkept
	fault   error                    // why the journal did not take the last batch
}

const (
	// maxUnkept bounds the certificates that wait while the journal takes none. Dropped certificates are
	// fetched again from peers.
	maxUnkept = 64
	// keepRetry is the pause after the journal took nothing.
	keepRetry = 5 * time.Second
)

func newKeeper(self identity, m memory, journal *store.Journal, a *announcer) *keeper {
	return &keeper{
		journal:    journal,
		policy:     self.policy,
		mustReview: m.mustReview,
		engine:     m.engine,
		announcer:  a,
		log:        self.log,
		wake:       make(chan struct{}, 1),
	}
}

// enqueue hands the signer's certificates to Run. It does not wait for the disk.
func (k *keeper) enqueue(list []*consensus.Certificate) {
	if len(list) == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	room := maxUnkept - len(k.waiting)
	k.waiting = append(k.waiting, list[:min(len(list), room)]...)
	global.Notify(k.wake)
}

// Run keeps the enqueued certificates until ctx ends.
func (k *keeper) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		}
		k.keepWaiting(ctx)
		if k.err() == nil {
			continue
		}
		// While the disk hangs, each try waits by itself. The keeper stays in the journal's queue, so it
		// announces a late commit before the writer stores its prices.
		if k.journal.Stalled() == nil {
			global.Wait(ctx, keepRetry)
		}
		global.Notify(k.wake)
	}
}

// keepWaiting writes all waiting certificates, even if ctx has ended. Only Run calls it, and the node once
// more after Run has returned.
func (k *keeper) keepWaiting(ctx context.Context) {
	ctx = context.WithoutCancel(ctx)
	var err error
	// A batch that failed is repeated as it is. A slow disk may have committed it late, and then needs no sync.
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
	k.reviewIfNeeded(kept)
	k.batch = nil
	return nil
}

// keepFetched writes the syncer's certificates at once, and returns how many of them brought something new.
func (k *keeper) keepFetched(ctx context.Context, list []*consensus.Certificate) (int, error) {
	kept, err := k.keepWithQuorum(ctx, list)
	if err != nil {
		// A slow disk may still commit them. Then the next Keep returns them, and Run announces them.
		global.Notify(k.wake)
		return 0, err
	}
	k.closePairs(kept)
	k.announcer.announceFetched(kept)
	k.reviewIfNeeded(kept)
	return len(kept), nil
}

// keepWithQuorum writes each certificate with the term of its round. It leaves out those that lack their
// quorum, because a new roster came after they were completed.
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
	termOf := func(round consensus.Round) store.Term { return past.ToJournal(members.At(round.Start())) }
	return k.journal.KeepByRound(ctx, termOf, withQuorum)
}

// reviewIfNeeded wakes the reviewer if a new roster came during the write. The review of that roster may have
// run before the commit.
func (k *keeper) reviewIfNeeded(kept []*consensus.Certificate) {
	for _, c := range kept {
		if !past.StillCounts(&k.policy, c) {
			global.Notify(k.mustReview)
		}
	}
}

// closePairs stops the engine's work on the prices that these certificates have.
func (k *keeper) closePairs(kept []*consensus.Certificate) {
	for _, c := range kept {
		k.engine.Certified(c)
	}
}

// recordFault remembers how the last write ended, and logs when a fault begins or ends.
func (k *keeper) recordFault(err error) {
	k.mu.Lock()
	before := k.fault
	k.fault = err
	k.mu.Unlock()

	if err != nil && before == nil {
		k.log.Error("the journal takes no certificates; this node co-signs nothing until it does", "err", err)
	}
	if err == nil && before != nil {
		k.log.Info("the journal takes certificates again")
	}
}

// err returns why the journal takes no certificates, or nil. It does not wait for the disk.
func (k *keeper) err() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return cmp.Or(k.fault, k.journal.Stalled())
}
