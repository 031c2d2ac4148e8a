package cli

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/node"
)

// maxLines bounds the lines that wait in a queue.
const maxLines = 1024

// Queue passes lines on to a file without ever blocking a writer: a node must go on when the reader of its log stands
// still. What comes while maxLines wait is dropped and counted.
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
	_, _ = q.file.Write(line) // a closed pipe: the node goes on without logs
	if len(q.lines) > 0 {
		return
	}
	if n := q.dropped.Swap(0); n > 0 {
		fmt.Fprintf(q.file, "gossip-price: %d lines dropped, because nobody read them\n", n)
	}
}

// Close waits until all lines are written, at most a second: their reader may stand still.
func (q *Queue) Close() {
	close(q.stop)
	select {
	case <-q.stopped:
	case <-time.After(time.Second):
	}
}

// Logger writes to stderr: text, JSON, or with auto whichever suits its reader.
func (e *Env) Logger(level slog.Level, format string) *slog.Logger {
	options := &slog.HandlerOptions{Level: level, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Value.Kind() == slog.KindDuration { // as text has it, not as a number of nanoseconds
			a.Value = slog.StringValue(a.Value.Duration().String())
		}
		if a.Value.Kind() == slog.KindTime {
			a.Value = slog.TimeValue(a.Value.Time().UTC())
		}
		if id, is := a.Value.Any().(peer.ID); is { // a node has one name everywhere: its address
			if address, err := node.PeerAddress(id); err == nil {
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

// Plain writes text that people may read at a terminal. It escapes control characters, because prices, proofs and
// errors have the words of nodes that nobody need trust. Each call must have whole characters.
type Plain struct{ io.Writer }

// Write implements io.Writer.
func (p Plain) Write(b []byte) (int, error) {
	if _, err := io.WriteString(p.Writer, printable(string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// printable escapes what moves a cursor, colours a screen or turns the direction of writing. It escapes as JSON does,
// so that JSON keeps its meaning.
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
