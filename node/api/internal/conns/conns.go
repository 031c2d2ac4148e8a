// Package conns bounds the connections of an HTTP server without shutting new readers out.
//
// A server that stops accepting when it is full fails its health probes, and is restarted. So a request that
// may last long must Reserve its connection, and some connections can't be reserved. When all are in use, an
// unreserved connection that makes no progress is closed for the new one.
package conns

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// How long a full server leaves an unreserved connection open.
const (
	silentGrace = 250 * time.Millisecond // without a request; probes often give up after a second
	activeGrace = 2 * time.Second        // for an answer
)

// Limit gives a server room for maxReserved connections that are reserved, and for spare further ones, at
// least one. Call it before the server starts. When ctx has ended, new connections don't wait for room.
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
		p.waitForRoom(ctx) // the server accepts no further connection during this call
		return context.WithValue(base, reserveKey{}, func() bool { return p.reserve(conn) })
	}
}

type reserveKey struct{}

// Reserve keeps the connection of a request open until its answer is sent. ctx is the request's. Reserve
// returns false if the server is full: the request must then be answered at once. A request may call it
// repeatedly. Without Limit it always succeeds.
func Reserve(ctx context.Context) bool {
	reserve, limited := ctx.Value(reserveKey{}).(func() bool)
	return !limited || reserve()
}

// pool knows the open connections of a server. Each is in one of the two maps.
type pool struct {
	maxReserved int
	maxOpen     int
	changed     chan struct{} // wakes waitForRoom

	mu       sync.Mutex // guards what follows
	reserved map[net.Conn]bool
	closable map[net.Conn]time.Time // the time from which each may be closed
}

// limitKeepAlive ends connections after their answer while spare ones are in use. Otherwise readers that
// never pause would keep them all.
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

// closeOverdue closes the connection whose grace ended first. If none has ended, it returns how long to wait.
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
		_ = first.Close() // fails only if it is closed already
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
