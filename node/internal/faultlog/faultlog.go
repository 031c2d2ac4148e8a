// Package faultlog keeps recurring errors from flooding the log: Throttle decides which repetitions to log, and Log
// applies a Throttle to failed HTTP requests. It may use only the standard library.
package faultlog

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
	"unicode"
)

// Throttle rate-limits a recurring warning. A warning whose text keeps changing is logged with exponential
// backoff from MinGap to MaxGap. A warning with unchanged text is logged once per MaxGap. Words that contain
// digits are ignored when comparing text. A Throttle is not safe for concurrent use.
type Throttle struct {
	MinGap, MaxGap time.Duration

	lastText   string // the last logged warning, without numbers
	lastLogged time.Time
	lastSeen   time.Time
	gap        time.Duration
}

// Allow reports whether to log a warning.
func (t *Throttle) Allow(text string, now time.Time) bool {
	if now.Sub(t.lastSeen) >= t.MaxGap {
		t.gap = 0
	}
	t.lastSeen = now
	normalized := withoutNumbers(text)
	waited := now.Sub(t.lastLogged)
	if waited < t.gap || normalized == t.lastText && waited < t.MaxGap {
		return false
	}
	t.lastText = normalized
	t.lastLogged = now
	t.gap = min(max(2*t.gap, t.MinGap), t.MaxGap)
	return true
}

// Recovered records that the problem has cleared, so the same text is treated as new if it recurs. It does
// not reset the backoff.
func (t *Throttle) Recovered() { t.lastText = "" }

// withoutNumbers removes words that contain a digit, such as durations, amounts, hashes and request IDs.
func withoutNumbers(text string) string {
	var kept []string
	for word := range strings.FieldsSeq(text) {
		if !strings.ContainsFunc(word, unicode.IsDigit) {
			kept = append(kept, word)
		}
	}
	return strings.Join(kept, " ")
}

// Clients control how many requests fail, so both the rate and the length of log lines are limited.
const (
	requestGap = time.Minute // minimum interval between lines of the same kind
	maxCause   = 4096        // characters; enough for a panic's stack trace
)

// Log logs the causes of failed HTTP requests, at most once a minute for each kind of failure. Causes are not
// sent to clients, because they can reveal the operator's usernames, hosts and file paths. A Log is carried
// in the request context, so the API and the status page share it. It is safe for concurrent use.
type Log struct {
	log *slog.Logger

	mu    sync.Mutex // guards kinds
	kinds map[string]*failures
}

// failures is the state for one kind of failure.
type failures struct {
	throttle Throttle
	requests int // failed requests since the last log line
}

// New returns a Log that writes warnings to a logger.
func New(log *slog.Logger) *Log { return &Log{log: log, kinds: map[string]*failures{}} }

type key struct{}

// Attach returns a context that makes Record write to this Log.
func (l *Log) Attach(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, l) }

// Record logs the cause of a failure if a Log is attached to ctx. Kinds are never evicted, so kind must not
// contain client-supplied text.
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

// count records a failed request and reports whether to log it.
func (l *Log) count(kind string) (requests int, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.kinds[kind]
	if f == nil {
		f = &failures{throttle: Throttle{MinGap: requestGap, MaxGap: requestGap}}
		l.kinds[kind] = f
	}
	f.requests++
	requests = f.requests
	due = f.throttle.Allow(kind, time.Now())
	if due {
		f.requests = 0
	}
	return requests, due
}
