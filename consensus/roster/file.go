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
	// pollPeriod is how often Watch reads the file, and how long it waits for the disk.
	pollPeriod = 5 * time.Second
	// maxFileBytes bounds the file.
	maxFileBytes = 1 << 20
)

// File is the roster in a file that may be replaced while a program runs. It is safe for concurrent use.
type File struct {
	path   string
	quorum int

	current atomic.Pointer[Roster]
	fault   atomic.Pointer[error] // why the file's content is not in force; nil: it is

	inForce string // the text of current; after Open only Watch uses it
}

// Open reads a file that nodes can run by: it ends with a line break, and passes Check. quorum holds for all
// rounds unless a line names one. Nothing needs to be closed.
func Open(path string, quorum int, now time.Time) (*File, error) {
	f := &File{path: path, quorum: quorum}
	if err := f.adopt(readFile(path), now); err != nil {
		return nil, err
	}
	return f, nil
}

// Current returns the last valid roster of the file.
func (f *File) Current() *Roster { return f.current.Load() }

// Err returns why the file's present content is not in force, or nil.
func (f *File) Err() error {
	if fault := f.fault.Load(); fault != nil {
		return *fault
	}
	return nil
}

// Watch reads the file every 5 s until ctx ends. It adopts a content that is valid and was the same twice,
// and then calls changed. now is the wall clock. Call Watch once.
func (f *File) Watch(ctx context.Context, now func() time.Time, log *slog.Logger, changed func()) {
	last := reading{text: f.inForce}
	for global.Wait(ctx, pollPeriod) {
		before := last
		last = f.readInterruptibly(ctx, log)
		if !last.equal(before) { // the file may be half written
			continue
		}
		if last.err == nil && last.text == f.inForce {
			f.recordFault(nil, log)
			continue
		}
		err := f.adopt(last, now())
		f.recordFault(err, log)
		if err == nil {
			log.Info("new roster in force", "file", f.path)
			changed()
		}
	}
}

// readInterruptibly reads the file. A disk that hangs is reported, and does not keep the program from
// stopping.
func (f *File) readInterruptibly(ctx context.Context, log *slog.Logger) reading {
	done := make(chan reading, 1)
	go func() { done <- readFile(f.path) }()
	tooLong := time.After(pollPeriod)
	for {
		select {
		case result := <-done:
			return result
		case <-tooLong:
			f.recordFault(fmt.Errorf("read roster %s: the disk does not answer", f.path), log)
		case <-ctx.Done():
			return reading{err: ctx.Err()}
		}
	}
}

// adopt puts a reading in force, unless something is wrong with it.
func (f *File) adopt(r reading, now time.Time) error {
	if r.err != nil {
		return fmt.Errorf("read roster: %w", r.err)
	}
	parsed, err := parseWhole(r.text, f.quorum, now)
	if err != nil {
		return fmt.Errorf("read roster %s: %w", f.path, err)
	}
	f.inForce = r.text
	f.current.Store(parsed)
	return nil
}

func parseWhole(text string, quorum int, now time.Time) (*Roster, error) {
	parsed, err := Parse(strings.NewReader(text), quorum)
	if err != nil {
		return nil, err
	}
	// A line that is cut off before its until= would be valid, and count for ever.
	if !strings.HasSuffix(text, "\n") {
		return nil, errors.New("its last line has no line break, so it may be cut off: copy it again, or add one")
	}
	if err := parsed.Check(now); err != nil {
		return nil, err
	}
	return parsed, nil
}

// recordFault remembers what is wrong with the file, and logs each new fault once.
func (f *File) recordFault(err error, log *slog.Logger) {
	if err != nil && !sameError(err, f.Err()) {
		log.Warn("the last valid roster stays in force", "err", err)
	}
	f.fault.Store(&err)
}

// reading is the text of a file, or why there is none.
type reading struct {
	text string
	err  error
}

func (r reading) equal(other reading) bool {
	return r.text == other.text && sameError(r.err, other.err)
}

func sameError(a, b error) bool { return fmt.Sprint(a) == fmt.Sprint(b) }

// readFile opens the file by its path each time, because editors and Kubernetes replace it by another one.
func readFile(path string) reading {
	info, err := os.Stat(path)
	if err != nil {
		return reading{err: err}
	}
	if !info.Mode().IsRegular() || info.Size() > maxFileBytes { // a pipe could be read only once
		return reading{err: fmt.Errorf("%s: want a plain file of at most 1 MiB", path)}
	}
	text, err := readText(path)
	return reading{text: text, err: err}
}

// readText returns a file in UTF-8 with LF, so that the checks of its size and its end always hold.
func readText(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	text, err := global.ReadText(file, maxFileBytes)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}
