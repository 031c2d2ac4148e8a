// Package transport owns the rules for outgoing connections: it keeps secrets off public networks, keeps long-running
// HTTP clients from getting stuck on a bad connection, and reads Retry-After. It may use only the standard library.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package transport

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

// stallTime is how long a request must have waited for its cancellation to count as a failure. A caller that gives
// up sooner may have been waiting for the dial, and should get to use that connection next time.
const stallTime = 2 * time.Second

// Renewing returns a RoundTripper that behaves like template, but switches to new connections after a failed
// request, on http.Client.CloseIdleConnections, and when the current ones have been in use for lifetime. A
// client that polls would otherwise reuse one connection forever, and never look up the server's address again.
// Requests in flight are not interrupted.
//
// template is cloned on use, and should have an IdleConnTimeout.
func Renewing(template *http.Transport, lifetime time.Duration) http.RoundTripper {
	return &renewing{template: template, lifetime: lifetime}
}

// renewing replaces the whole connection pool. Closing idle connections would not be enough, because an
// HTTP/2 connection with overlapping requests is never idle.
type renewing struct {
	template *http.Transport
	lifetime time.Duration

	mu       sync.Mutex // guards the fields below
	current  *http.Transport
	previous *http.Transport // may still have requests in flight
	expires  time.Time       // when current must be replaced
}

// RoundTrip implements http.RoundTripper.
func (r *renewing) RoundTrip(request *http.Request) (*http.Response, error) {
	pool := r.pool()
	began := time.Now()
	response, err := pool.RoundTrip(request)
	canceledEarly := errors.Is(request.Context().Err(), context.Canceled) && time.Since(began) < stallTime
	// Reconnecting doesn't help against a rate limit.
	failed := err != nil || (response.StatusCode >= 400 && response.StatusCode != http.StatusTooManyRequests)
	if failed && !canceledEarly {
		r.expire(pool)
	}
	return response, err
}

func (r *renewing) pool() *http.Transport {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !time.Now().Before(r.expires) {
		r.closeIdle()
		r.previous, r.current = r.current, r.template.Clone()
		r.expires = time.Now().Add(r.lifetime)
	}
	return r.current
}

func (r *renewing) expire(pool *http.Transport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if pool == r.current {
		r.expires = time.Time{}
	}
}

// CloseIdleConnections is called by the http.Client method of the same name.
func (r *renewing) CloseIdleConnections() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closeIdle()
	r.expires = time.Time{}
}

func (r *renewing) closeIdle() {
	for _, pool := range []*http.Transport{r.previous, r.current} {
		if pool != nil {
			pool.CloseIdleConnections()
		}
	}
}
