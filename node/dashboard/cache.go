package dashboard

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// maxViews bounds the entries of a cache.
const maxViews = 64

var errUnavailable = errors.New("cache is busy or backing off after a failed load")

// cache shares a value for each view between all readers. It loads one value at a time, so many readers
// can't overload the node or the database. Cached values never wait for a load. It is safe for concurrent use.
type cache[T any] struct {
	maxWait time.Duration // for the loads of other readers
	backoff time.Duration // after a failed load, nothing is loaded for this long
	loading chan struct{} // full during a load

	mu      sync.Mutex // guards what follows; never held during a load
	entries map[view]cacheEntry[T]
	retryAt time.Time
}

type cacheEntry[T any] struct {
	value   T
	expires time.Time
}

func newCache[T any](maxWait, backoff time.Duration) *cache[T] {
	return &cache[T]{
		maxWait: maxWait,
		backoff: backoff,
		loading: make(chan struct{}, 1),
		entries: map[view]cacheEntry[T]{},
	}
}

// get returns the cached value of a view, or loads it and caches it for the time that load returns. The value
// is shared, so callers must not change it.
func (c *cache[T]) get(v view, load func() (T, time.Duration, error)) (T, error) {
	var zero T
	if value, found, err := c.lookup(v); found || err != nil {
		return value, err
	}
	select {
	case c.loading <- struct{}{}:
		defer func() { <-c.loading }()
	case <-time.After(c.maxWait):
		return zero, errUnavailable
	}
	if value, found, err := c.lookup(v); found || err != nil { // another reader may have loaded it meanwhile
		return value, err
	}
	value, ttl, err := load()

	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.retryAt = time.Now().Add(c.backoff)
		return zero, err
	}
	if len(c.entries) >= maxViews {
		clear(c.entries)
	}
	c.entries[v] = cacheEntry[T]{value: value, expires: time.Now().Add(ttl)}
	return value, nil
}

// lookup returns the cached value of a view. Without one, it fails during the backoff.
func (c *cache[T]) lookup(v view) (value T, found bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if entry := c.entries[v]; now.Before(entry.expires) {
		return entry.value, true, nil
	}
	if now.Before(c.retryAt) {
		return value, false, errUnavailable
	}
	return value, false, nil
}

const (
	// A page is cached costFactor times as long as it took to render, so rendering takes a twentieth of a core
	// however many people read it. That time is kept between minPageAge and maxPageAge.
	costFactor = 20
	minPageAge = time.Second
	maxPageAge = 10 * time.Second
	// pageWait bounds the wait while other pages are rendered.
	pageWait = time.Minute
)

// cachedPage returns the page of a view. Readers of other pages may wait for render, so it must do no I/O.
func cachedPage(c *cache[content], v view, render func() (content, error)) (content, error) {
	return c.get(v, func() (content, time.Duration, error) {
		began := time.Now()
		page, err := render()
		return page, min(max(minPageAge, costFactor*time.Since(began)), maxPageAge), err
	})
}

const (
	// Results from the database are cached for a time between these bounds.
	minStoredAge = time.Second
	maxStoredAge = time.Minute
	// storeBackoff is how long the database is left alone after a failed query.
	storeBackoff = time.Minute
)

// storeQuery reads a part of the page from the database.
type storeQuery[T any] struct {
	name    string // of the part, for the log
	timeout time.Duration
	read    func(context.Context, api.SeriesNode, view) (value *T, validFor time.Duration, err error)
	cache   *cache[*T]
}

// get returns the result for a view, or nil if the database is unavailable.
func (q *storeQuery[T]) get(ctx context.Context, n api.SeriesNode, v view) *T {
	value, _ := q.cache.get(v, func() (*T, time.Duration, error) {
		// The result is for all readers, so the query goes on if this one disconnects.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), q.timeout)
		defer cancel()
		value, validFor, err := q.read(ctx, n, v)
		if err != nil {
			faultlog.Record(ctx, "status page: load "+q.name, err)
		}
		return value, min(max(minStoredAge, validFor), maxStoredAge), err
	})
	return value
}

// untilRoundLeaves returns how long a range that moves with the clock keeps its first round.
func untilRoundLeaves(policy *consensus.Policy, since time.Time) time.Duration {
	return policy.RoundAt(since).Start().Add(policy.Interval).Sub(since)
}
