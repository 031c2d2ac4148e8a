package dashboard

import (
	"context"
	"errors"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// maxViews is the maximum number of entries in a cache.
const maxViews = 64

var errUnavailable = errors.New("cache is busy or backing off after a failed load")

// cache stores one value per view, shared by all clients. It runs one load at a time, so traffic can't
// overload the node or the database. Cache hits never wait for a load. It is safe for concurrent use.
type cache[T any] struct {
	maxWait time.Duration // how long to wait for other loads to finish
	entries *lru.Cache[view, cacheEntry[T]]
	loading chan struct{} // semaphore held during a load; guards retryAt
	retryAt time.Time
}

type cacheEntry[T any] struct {
	value   T
	expires time.Time
}

func newCache[T any](maxWait time.Duration) *cache[T] {
	entries, _ := lru.New[view, cacheEntry[T]](maxViews) // fails only for a size below 1
	return &cache[T]{maxWait: maxWait, entries: entries, loading: make(chan struct{}, 1)}
}

// get returns the cached value for v. On a miss, it calls load and caches the result for the TTL that load
// returns. The value is shared, so callers must not modify it.
func (c *cache[T]) get(v view, load func() (T, time.Duration, error)) (T, error) {
	var zero T
	if entry, _ := c.entries.Get(v); time.Now().Before(entry.expires) {
		return entry.value, nil
	}
	select {
	case c.loading <- struct{}{}:
		defer func() { <-c.loading }()
	case <-time.After(c.maxWait):
		return zero, errUnavailable
	}
	if entry, _ := c.entries.Get(v); time.Now().Before(entry.expires) { // another request may have loaded it
		return entry.value, nil
	}
	if time.Now().Before(c.retryAt) {
		return zero, errUnavailable
	}
	start := time.Now()
	value, ttl, err := load()
	if err != nil { // spare a slow database, but let the page recover as soon as the headline does
		c.retryAt = time.Now().Add(max(time.Second, 2*time.Since(start)))
		return zero, err
	}
	c.entries.Add(v, cacheEntry[T]{value: value, expires: time.Now().Add(ttl)})
	return value, nil
}

const (
	// A page is cached for costFactor times its render time, clamped between minPageAge and maxPageAge. This
	// limits rendering a view to about 5% of a core, regardless of traffic.
	costFactor = 20
	minPageAge = time.Second
	maxPageAge = 10 * time.Second
	// pageWait is how long a request waits for other pages to render.
	pageWait = time.Minute
)

// cachedPage returns the page for v. Requests for other pages may block on render, so it must not do I/O.
func cachedPage(c *cache[content], v view, render func() (content, error)) (content, error) {
	return c.get(v, func() (content, time.Duration, error) {
		start := time.Now()
		page, err := render()
		return page, min(max(minPageAge, costFactor*time.Since(start)), maxPageAge), err
	})
}

const (
	// The TTL of database results is clamped to this range.
	minStoredAge = time.Second
	maxStoredAge = time.Minute
)

// storeQuery is a cached database query for one section of the page.
type storeQuery[T any] struct {
	name    string // section name, for the log
	timeout time.Duration
	read    func(context.Context, api.Node, view) (value *T, validFor time.Duration, err error)
	cache   *cache[*T]
}

// get returns the result for a view, or nil if the database is unavailable.
func (q *storeQuery[T]) get(ctx context.Context, n api.Node, v view) *T {
	value, _ := q.cache.get(v, func() (*T, time.Duration, error) {
		// The result is shared through the cache, so finish the query even if this client disconnects.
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

// untilWindowShifts returns the time until a sliding window that starts at since moves past the next round
// boundary, which is when its oldest round can drop out.
func untilWindowShifts(policy *consensus.Policy, since time.Time) time.Duration {
	return policy.RoundAt(since).Start().Add(policy.Interval).Sub(since)
}
