// Package faultlog keeps recurring faults from flooding the log. Throttle decides which repetitions get a
// line, and Log applies that to failed HTTP requests.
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

// Throttle decides which repetitions of a warning are logged. A warning with new text passes after a gap that
// doubles from MinGap to MaxGap while warnings keep coming. The same text passes again after MaxGap.
// It is not safe for concurrent use.
type Throttle struct {
	MinGap, MaxGap time.Duration

	words   string // of the last warning that passed
	passed  time.Time
	offered time.Time
	gap     time.Duration
}

// Allow reports whether to log a warning.
func (t *Throttle) Allow(text string, now time.Time) bool {
	if now.Sub(t.offered) >= t.MaxGap {
		t.gap = 0
	}
	t.offered = now
	words := withoutFigures(text)
	waited := now.Sub(t.passed)
	if waited < t.gap || words == t.words && waited < t.MaxGap {
		return false
	}
	t.words = words
	t.passed = now
	t.gap = min(max(2*t.gap, t.MinGap), t.MaxGap)
	return true
}

// Recovered says that the fault has ended, so the same words are news again. The gap stays.
func (t *Throttle) Recovered() { t.words = "" }

// withoutFigures drops the words with a digit: ages, amounts, hashes and the ids of requests.
func withoutFigures(text string) string {
	var kept []string
	for word := range strings.FieldsSeq(text) {
		if !strings.ContainsFunc(word, unicode.IsDigit) {
			kept = append(kept, word)
		}
	}
	return strings.Join(kept, " ")
}

// Clients decide how many requests fail, so both the rate and the length of lines are bounded.
const (
	requestGap = time.Minute // between two lines of one kind
	maxCause   = 4096        // characters; enough for the stack of a panic
)

// Log logs why HTTP requests failed, at most once a minute for each kind of fault. Clients don't get the
// causes, which name the operator's users, hosts and files. A Log travels in a request's context, so the API
// and the dashboard share it. It is safe for concurrent use.
type Log struct {
	log *slog.Logger

	mu    sync.Mutex // guards kinds
	kinds map[string]*failures
}

// failures is the state of one kind of fault.
type failures struct {
	throttle Throttle
	requests int // that failed since the last line
}

// New returns a Log that writes warnings to a logger.
func New(log *slog.Logger) *Log { return &Log{log: log, kinds: map[string]*failures{}} }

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
