// Package faultlog logs why HTTP requests failed. Readers don't get the causes, which name the users, hosts
// and files of the operator. The log travels in a request's context, so the API and the page share it.
package faultlog

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// Readers decide how many requests fail, so the log is bounded.
const (
	pause    = time.Minute // between two lines of one kind
	maxCause = 4096        // characters; enough for the stack of a panic
)

// Log writes at most one line a minute for each kind of fault. It is safe for concurrent use.
type Log struct {
	log *slog.Logger

	mu    sync.Mutex // guards kinds
	kinds map[string]tally
}

// tally is the state of one kind of fault.
type tally struct {
	quietUntil time.Time
	requests   int // that failed since the last line
}

// New returns a Log that writes warnings to a logger.
func New(log *slog.Logger) *Log { return &Log{log: log, kinds: map[string]tally{}} }

type key struct{}

// Attach returns a context in which Record writes to this log.
func (l *Log) Attach(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, l) }

// Record logs the cause of a fault, if ctx has a Log. Kinds are remembered for ever, so a kind must not
// contain any text of a reader.
func Record(ctx context.Context, kind string, cause error) {
	l, attached := ctx.Value(key{}).(*Log)
	if !attached {
		return
	}
	requests, due := l.count(kind)
	if due {
		text := fmt.Sprintf("%.*s", maxCause, cause)
		l.log.Warn("HTTP request failed", "fault", kind, "error", text, "requests", requests)
	}
}

// count adds a failed request, and reports whether a line is due.
func (l *Log) count(kind string) (requests int, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.kinds[kind]
	t.requests++
	if time.Now().Before(t.quietUntil) {
		l.kinds[kind] = t
		return t.requests, false
	}
	l.kinds[kind] = tally{quietUntil: time.Now().Add(pause)}
	return t.requests, true
}
