package api

import (
	"context"

	"golang.org/x/sync/semaphore"

	"github.com/gossip-price/gossip-price/node/api/internal/conns"
)

// How many requests may work at once. The others wait for a place, up to answerTimeout.
const (
	storePlaces   = 3 // one connection to the price store is left to the writer
	journalPlaces = 4 // the node's own writes wait behind these reads
	memoryPlaces  = 4 // an answer may copy a few MiB
)

// queues bound the costly work of all requests. Each thing that can hang has a queue of its own, and a
// request joins a queue only right before it needs that thing. So a request that needs no database never
// waits for one.
type queues struct {
	store   *semaphore.Weighted
	journal *semaphore.Weighted
	memory  *semaphore.Weighted // no I/O is done with a place of this queue
}

func newQueues() *queues {
	return &queues{
		store:   semaphore.NewWeighted(storePlaces),
		journal: semaphore.NewWeighted(journalPlaces),
		memory:  semaphore.NewWeighted(memoryPlaces),
	}
}

// request is a query that is being answered. It belongs to the goroutine of its handler.
type request struct {
	query
	queues *queues
	place  *semaphore.Weighted // the queue in which it holds a place; nil: none
}

// waitFor waits for a place in a queue. It first gives up the place that the request holds, so one queue
// can't block another.
func (r *request) waitFor(ctx context.Context, queue *semaphore.Weighted) error {
	r.leaveQueue()
	if !conns.Reserve(ctx) {
		return errFull
	}
	if err := queue.Acquire(ctx, 1); err != nil {
		return err
	}
	r.place = queue
	return nil
}

// leaveQueue gives up the request's place, if it holds one.
func (r *request) leaveQueue() {
	if r.place != nil {
		r.place.Release(1)
		r.place = nil
	}
}
