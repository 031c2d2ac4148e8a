package dashboard

import (
	"context"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// This file stands between the page and the price store. A store that is slow or away delays few readers,
// and many readers don't make it slow.

const (
	// maxStoredAge bounds how long an answer is cached, and is how long a store that failed is left alone.
	maxStoredAge = time.Minute
	// minStoredAge keeps readers from asking for the same thing without a pause.
	minStoredAge = time.Second
)

// storeCache reads from the price store, one thing at a time, and caches it. It is safe for concurrent use.
type storeCache[T any] struct {
	name    string        // of what it holds, for the log
	maxWait time.Duration // bounds the wait while other things are read
	timeout time.Duration // bounds the reading of one thing
	turn    chan struct{} // full while a request reads the store

	mu        sync.Mutex             // guards what follows; never held while the store is read
	entries   map[view]storeEntry[T] // at most maxViews
	awayUntil time.Time              // the store failed, and is not asked before this time
}

type storeEntry[T any] struct {
	value   *T
	expires time.Time
}

// storeReader reads a value from the price store, and says how long it stays true.
type storeReader[T any] func(ctx context.Context) (value *T, age time.Duration, err error)

func newStoreCache[T any](name string, maxWait, timeout time.Duration) *storeCache[T] {
	return &storeCache[T]{
		name:    name,
		maxWait: maxWait,
		timeout: timeout,
		turn:    make(chan struct{}, 1),
		entries: map[view]storeEntry[T]{},
	}
}

// fetch returns the value of a view, or nil if the store is away. It waits only if the value is not cached.
// All readers share the value, so nobody may change it.
func (c *storeCache[T]) fetch(ctx context.Context, v view, read storeReader[T]) *T {
	if value, known := c.cached(v); known {
		return value
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-time.After(c.maxWait):
		return nil
	}
	if value, known := c.cached(v); known { // by a request that had its turn earlier
		return value
	}
	// The value is for all readers, so it is finished even if this one goes away.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.timeout)
	defer cancel()
	value, age, err := read(ctx)
	if err != nil {
		faultlog.Record(ctx, "the page lacks its "+c.name, err)
		c.recordFailure()
		return nil
	}
	c.recordValue(v, value, min(max(minStoredAge, age), maxStoredAge))
	return value
}

// cached returns what is known of a view without asking the store: its value, or nil if the store is away.
func (c *storeCache[T]) cached(v view) (value *T, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if entry := c.entries[v]; time.Now().Before(entry.expires) {
		return entry.value, true
	}
	return nil, time.Now().Before(c.awayUntil)
}

func (c *storeCache[T]) recordFailure() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awayUntil = time.Now().Add(maxStoredAge)
}

func (c *storeCache[T]) recordValue(v view, value *T, age time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.entries) >= maxViews {
		clear(c.entries)
	}
	c.entries[v] = storeEntry[T]{value: value, expires: time.Now().Add(age)}
}

// untilRoundLeaves returns how long a range that moves with the clock keeps its first round.
func untilRoundLeaves(policy *consensus.Policy, since time.Time) time.Duration {
	return policy.RoundAt(since).Start().Add(policy.Interval).Sub(since)
}
