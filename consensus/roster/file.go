package roster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// pollPeriod is how often Watch reads the file, and how long a read may take before it is reported.
	pollPeriod = 5 * time.Second
	// MaxFileBytes is the maximum size of a roster file.
	MaxFileBytes = 1 << 20
)

// File is a roster file that is reloaded when it changes. It is safe for concurrent use.
type File struct {
	path   string
	quorum int

	current atomic.Pointer[Roster]
	err     atomic.Pointer[error] // why the file's latest content was rejected, or nil

	currentText string // the text of current; after Open, only Watch uses it
}

// Open reads a roster file and checks that nodes can use it: it must end with a newline and pass Check.
// quorum has the same meaning as in [Parse], also when the file is reloaded. A File does not need to be closed.
func Open(path string, quorum int, now time.Time) (*File, error) {
	f := &File{path: path, quorum: quorum}
	if err := f.adopt(readFile(path), now); err != nil {
		return nil, err
	}
	return f, nil
}

// Current returns the most recent valid roster. It returns nil for the nil File that a failed Open returns.
func (f *File) Current() *Roster {
	if f == nil {
		return nil
	}
	return f.current.Load()
}

// Err returns the reason why the file's latest content could not be loaded, or nil.
func (f *File) Err() error {
	if err := f.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Watch polls the file every 5 s until ctx is done. When new content is valid and identical in two
// consecutive reads, Watch makes it current and calls changed. now returns the wall clock time. Call Watch
// only once.
func (f *File) Watch(ctx context.Context, now func() time.Time, log *slog.Logger, changed func()) {
	last := readResult{text: f.currentText}
	for global.Wait(ctx, pollPeriod) {
		before := last
		last = f.readInterruptibly(ctx, log)
		if !last.equal(before) { // the file may be partially written
			continue
		}
		if last.err == nil && last.text == f.currentText {
			f.recordError(nil, log)
			continue
		}
		err := f.adopt(last, now())
		f.recordError(err, log)
		if err == nil {
			log.Info("roster reloaded", "file", f.path)
			changed()
		}
	}
}

// readInterruptibly reads the file in a goroutine, so that a hung disk is reported and does not block
// shutdown.
func (f *File) readInterruptibly(ctx context.Context, log *slog.Logger) readResult {
	done := make(chan readResult, 1)
	go func() { done <- readFile(f.path) }()
	tooLong := time.After(pollPeriod)
	for {
		select {
		case result := <-done:
			return result
		case <-tooLong:
			f.recordError(fmt.Errorf("read roster %s: the disk is not responding", f.path), log)
		case <-ctx.Done():
			return readResult{err: ctx.Err()}
		}
	}
}

// adopt makes the result of a read the current roster, if it is valid.
func (f *File) adopt(r readResult, now time.Time) error {
	if r.err != nil {
		return fmt.Errorf("read roster: %w", r.err)
	}
	parsed, err := parseFile(r.text, f.quorum, now)
	if err != nil {
		return fmt.Errorf("read roster %s: %w", f.path, err)
	}
	f.currentText = r.text
	f.current.Store(parsed)
	return nil
}

func parseFile(text string, quorum int, now time.Time) (*Roster, error) {
	parsed, err := Parse(strings.NewReader(text), quorum)
	if err != nil {
		return nil, err
	}
	// A line truncated just before its until= would still parse, and the member would never expire.
	if !strings.HasSuffix(text, "\n") {
		return nil, errors.New("missing final newline, so the file may be truncated: copy it again or add a newline")
	}
	if err := parsed.Check(now); err != nil {
		return nil, err
	}
	return parsed, nil
}

// recordError stores the file's current error, or nil, and logs each new error once.
func (f *File) recordError(err error, log *slog.Logger) {
	if err != nil && !sameError(err, f.Err()) {
		log.Warn("roster reload failed, keeping the last valid roster", "err", err)
	}
	f.err.Store(&err)
}

// readResult is the content of a file, or the error from reading it.
type readResult struct {
	text string
	err  error
}

func (r readResult) equal(other readResult) bool {
	return r.text == other.text && sameError(r.err, other.err)
}

func sameError(a, b error) bool { return fmt.Sprint(a) == fmt.Sprint(b) }

// readFile reopens the file by path every time, because editors and Kubernetes replace it instead of
// modifying it.
func readFile(path string) readResult {
	info, err := os.Stat(path)
	if err != nil {
		return readResult{err: err}
	}
	if !info.Mode().IsRegular() { // a pipe could be read only once
		return readResult{err: fmt.Errorf("%s is not a regular file", path)}
	}
	if info.Size() > MaxFileBytes {
		return readResult{err: fmt.Errorf("%s is larger than 1 MiB", path)}
	}
	// The text is UTF-8 with LF line endings, so the size and final newline checks work for every encoding.
	text, err := global.ReadFile(path, MaxFileBytes)
	return readResult{text: text, err: err}
}
