// Package conns limits an HTTP server's connections without locking out new clients. It may use net/http, but nothing
// that knows about the API's routes.
//
// A server that stops accepting connections at its limit fails its health probes and gets restarted. To
// prevent that, a potentially long request must Reserve its connection, and some capacity can never be
// reserved. When the server is full, it closes a stalled, unreserved connection to make room for the new one.
package conns

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// Grace periods before a full server closes an unreserved connection.
const (
	silentGrace = 250 * time.Millisecond // while waiting for a request; probes often time out after a second
	activeGrace = 2 * time.Second        // while handling a request
)

// Limit restricts server to maxReserved reserved connections plus spare additional ones. spare must be at
// least 1. Call Limit before starting the server. Once ctx is canceled, new connections don't wait for
// capacity.
func Limit(ctx context.Context, server *http.Server, maxReserved, spare int) {
	p := &pool{
		maxReserved: maxReserved,
		maxOpen:     maxReserved + spare,
		changed:     make(chan struct{}, 1),
		reserved:    map[net.Conn]bool{},
		closable:    map[net.Conn]time.Time{},
	}
	server.Handler = p.limitKeepAlive(server.Handler)
	server.ConnState = p.recordState
	server.ConnContext = func(base context.Context, conn net.Conn) context.Context {
		p.waitForRoom(ctx) // blocks the server's accept loop
		return context.WithValue(base, reserveKey{}, func() bool { return p.reserve(conn) })
	}
}

type reserveKey struct{}

// Reserve protects a request's connection from being closed until the response is sent. ctx must be the
// request's context. Reserve returns false if the server is full, in which case the handler must respond
// immediately. It is idempotent, and always succeeds on a server without Limit.
func Reserve(ctx context.Context) bool {
	reserve, limited := ctx.Value(reserveKey{}).(func() bool)
	return !limited || reserve()
}

// pool tracks a server's open connections. Each is in exactly one of the two maps.
type pool struct {
	maxReserved int
	maxOpen     int
	changed     chan struct{} // wakes waitForRoom

	mu       sync.Mutex // guards the fields below
	reserved map[net.Conn]bool
	closable map[net.Conn]time.Time // when each connection's grace period ends
}

// limitKeepAlive disables keep-alive while spare connections are in use. Otherwise, clients that send
// requests back to back could occupy all of them.
func (p *pool) limitKeepAlive(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.countOpen() > p.maxReserved {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r)
	})
}

func (p *pool) countOpen() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.reserved) + len(p.closable)
}

func (p *pool) waitForRoom(ctx context.Context) {
	for p.countOpen() >= p.maxOpen && ctx.Err() == nil {
		wait := p.closeOverdue()
		select {
		case <-time.After(wait):
		case <-p.changed:
		case <-ctx.Done():
		}
	}
}

// closeOverdue closes the connection whose grace period expired first. If none has expired, it returns how
// long to wait.
func (p *pool) closeOverdue() (wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var first net.Conn
	earliest := time.Now().Add(activeGrace)
	for conn, from := range p.closable {
		if from.Before(earliest) {
			first = conn
			earliest = from
		}
	}
	wait = time.Until(earliest)
	if first != nil && wait <= 0 {
		delete(p.closable, first)
		_ = first.Close() // fails only if already closed
	}
	return wait
}

func (p *pool) recordState(conn net.Conn, state http.ConnState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.reserved, conn)
	switch state {
	case http.StateNew, http.StateIdle:
		p.closable[conn] = time.Now().Add(silentGrace)
	case http.StateActive:
		p.closable[conn] = time.Now().Add(activeGrace)
	case http.StateClosed, http.StateHijacked:
		delete(p.closable, conn)
	}
	global.Notify(p.changed)
}

func (p *pool) reserve(conn net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.reserved) < p.maxReserved {
		p.reserved[conn] = true
		delete(p.closable, conn)
	}
	return p.reserved[conn]
}
