package cli

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/libp2p/go-libp2p/core/peer"

	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// maxLines is the capacity of a Queue.
const maxLines = 1024

// Queue forwards lines to a writer without ever blocking the caller, so a node keeps running when its log
// consumer stalls. Lines written while the queue is full are dropped and counted.
type Queue struct {
	file    io.Writer
	lines   chan []byte
	dropped atomic.Int64
	stop    chan struct{}
	stopped chan struct{}
}

// NewQueue starts a queue that writes to file. The caller must close it.
func NewQueue(file io.Writer) *Queue {
	q := &Queue{file: file, lines: make(chan []byte, maxLines), stop: make(chan struct{}), stopped: make(chan struct{})}
	go q.run()
	return q
}

// Write implements io.Writer. It never fails.
func (q *Queue) Write(line []byte) (int, error) {
	select {
	case q.lines <- bytes.Clone(line):
	default:
		q.dropped.Add(1)
	}
	return len(line), nil
}

func (q *Queue) run() {
	defer close(q.stopped)
	for {
		select {
		case line := <-q.lines:
			q.write(line)
		case <-q.stop:
			for len(q.lines) > 0 {
				q.write(<-q.lines)
			}
			return
		}
	}
}

func (q *Queue) write(line []byte) {
	_, _ = q.file.Write(line) // if the pipe is closed, the node keeps running without logs
	if len(q.lines) > 0 {
		return
	}
	if n := q.dropped.Swap(0); n > 0 {
		fmt.Fprintf(q.file, "gossip-price: dropped %d lines because the output was blocked\n", n)
	}
}

// Close flushes the queue. It waits at most one second, in case the consumer has stalled.
func (q *Queue) Close() {
	close(q.stop)
	select {
	case <-q.stopped:
	case <-time.After(time.Second):
	}
}

// Logger returns a logger that writes to stderr. format is "text", "json" or "auto", which selects text on a
// terminal and JSON otherwise.
func (e *Env) Logger(level slog.Level, format string) *slog.Logger {
	options := &slog.HandlerOptions{Level: level, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Value.Kind() == slog.KindDuration { // "1m0s" rather than nanoseconds, as in the text format
			a.Value = slog.StringValue(a.Value.Duration().String())
		}
		if a.Value.Kind() == slog.KindTime {
			a.Value = slog.TimeValue(a.Value.Time().UTC())
		}
		if id, ok := a.Value.Any().(peer.ID); ok { // identify nodes by address, as everywhere else
			if address, err := nodekey.PeerAddress(id); err == nil {
				a.Value = slog.StringValue(address.Short())
			}
		}
		return a
	}}
	handler := slog.Handler(slog.NewJSONHandler(e.Stderr, options))
	if format == "text" || (format == "auto" && e.LogTerminal) {
		handler = slog.NewTextHandler(e.Stderr, options)
	}
	return slog.New(handler)
}

// Plain is a writer that escapes control characters. Prices, proofs and errors can contain text from
// untrusted nodes, which must not control the user's terminal. A write must not split a UTF-8 sequence.
type Plain struct{ io.Writer }

// Write implements io.Writer.
func (p Plain) Write(b []byte) (int, error) {
	text := b
	if slices.ContainsFunc(b, func(c byte) bool { return c < ' ' && c != '\n' || c > '~' }) {
		text = []byte(printable(string(b)))
	}
	if _, err := p.Writer.Write(text); err != nil {
		return 0, err
	}
	return len(b), nil
}

// printable escapes characters that could move the cursor, change colors or reverse the text direction. It
// uses JSON escapes, so JSON output keeps its meaning.
func printable(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) || r == '\n' || r == '\t' {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.Encode([]rune{r}) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}
