package api

import (
	"context"

	"golang.org/x/sync/semaphore"

	"github.com/gossip-price/gossip-price/node/api/internal/conns"
)

// Concurrency limits. Additional requests wait for a slot for up to requestTimeout.
const (
	storeSlots   = 3 // leaves one database connection for the writer
	journalSlots = 4 // the node's own writes queue behind these reads
	memorySlots  = 4 // a response may copy a few MiB
)

// queues limits concurrent expensive work. Each resource that can hang has its own queue, and a request joins
// a queue only just before it uses that resource. A request that does not need the database therefore never
// waits for it.
type queues struct {
	store   *semaphore.Weighted
	candles *semaphore.Weighted // precedes store; see readCandles
	journal *semaphore.Weighted
	memory  *semaphore.Weighted // slot holders must not do I/O
}

func newQueues() *queues {
	return &queues{
		store:   semaphore.NewWeighted(storeSlots),
		candles: semaphore.NewWeighted(candleSlots),
		journal: semaphore.NewWeighted(journalSlots),
		memory:  semaphore.NewWeighted(memorySlots),
	}
}

// request is the state of a request in progress. Only its handler's goroutine may use it.
type request struct {
	query
	queues *queues
	slot   *semaphore.Weighted // the queue in which the request holds a slot, or nil
}

// acquire waits for a slot in queue. It first releases any slot that the request already holds, so that one
// stalled queue can't block another.
func (r *request) acquire(ctx context.Context, queue *semaphore.Weighted) error {
	r.release()
	if !conns.Reserve(ctx) {
		return errFull
	}
	if err := queue.Acquire(ctx, 1); err != nil {
		return err
	}
	r.slot = queue
	return nil
}

// release frees the request's slot, if it holds one.
func (r *request) release() {
	if r.slot != nil {
		r.slot.Release(1)
		r.slot = nil
	}
}
