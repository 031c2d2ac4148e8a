package roster_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
)

const (
	oldText = "<1>\n<2>\n"
	newText = "<1> until=(3) # node1\nquorum=2\n<2>\n<3> from=(2)\n"
)

// watched is a roster file that is watched in virtual time.
type watched struct {
	*roster.File
	t        *testing.T
	changes  atomic.Int32
	warnings atomic.Int32
}

func watch(t *testing.T, path string) *watched {
	t.Helper()
	file, err := roster.Open(path, 1, time.Now())
	must(t, err)
	w := &watched{File: file, t: t}
	log := slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
	go file.Watch(t.Context(), time.Now, log, func() { w.changes.Add(1) })
	return w
}

// Write counts log lines.
func (w *watched) Write(line []byte) (int, error) {
	w.warnings.Add(1)
	return len(line), nil
}

// expectAfter waits for the given number of polls, then checks the current roster and the file's error.
func (w *watched) expectAfter(polls int, text, fault string) {
	w.t.Helper()
	global.Wait(w.t.Context(), time.Duration(polls)*5*time.Second)
	synctest.Wait()
	if !reflect.DeepEqual(w.Current().Periods(), parse(w.t, text).Periods()) {
		w.t.Fatalf("current roster = %v, want %q", w.Current().MemberLines(), text)
	}
	if (w.Err() == nil) != (fault == "") || !strings.Contains(fmt.Sprint(w.Err()), fault) {
		w.t.Fatalf("Err = %v, want %q", w.Err(), fault)
	}
}

func (w *watched) expectOneChange(warnings int32) {
	w.t.Helper()
	if w.changes.Load() != 1 || w.warnings.Load() != warnings {
		w.t.Errorf("%d changes, %d warnings, want 1 and %d", w.changes.Load(), w.warnings.Load(), warnings)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(path, text string) error { return os.WriteFile(path, []byte(expand(text)), 0o600) }

func newFile(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "roster.txt")
	must(t, write(path, text))
	return path
}

// A file that grows between two polls is neither loaded nor reported as an error.
func TestWatchWaitsForSlowCopyToFinish(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		path := newFile(t, oldText)
		w := watch(t, path)
		whole := expand(newText)
		for length := range len(whole) + 1 {
			must(t, write(path, whole[:length]))
			w.expectAfter(1, oldText, "")
		}
		w.expectAfter(1, newText, "")
		w.expectAfter(10, newText, "")
		w.expectOneChange(0)
	})
}

// No prefix of this file is valid, because its complete lines have too few members.
func TestWatchKeepsRosterAfterTruncatedCopy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		path := newFile(t, oldText)
		w := watch(t, path)
		whole := expand(newText)
		for length := range len(whole) {
			must(t, write(path, whole[:length]))
			w.expectAfter(2, oldText, path)
		}
		must(t, write(path, whole))
		w.expectAfter(2, newText, "")
	})
}

func TestWatchDetectsRenameWithSameSizeAndTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const sameSize = "<1>\n<3>\n"
		path := newFile(t, oldText)
		next := newFile(t, sameSize)
		must(t, os.Chtimes(path, day(1), day(1)))
		must(t, os.Chtimes(next, day(1), day(1)))
		w := watch(t, path)
		must(t, os.Rename(next, path))
		w.expectAfter(2, sameSize, "")
		w.expectOneChange(0)
	})
}

// Kubernetes links each file of a ConfigMap through ..data, and replaces that link.
func TestWatchFollowsSymlinkSwap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		mount := t.TempDir()
		data := filepath.Join(mount, "..data")
		path := filepath.Join(mount, "roster.txt")
		must(t, os.Symlink(filepath.Dir(newFile(t, oldText)), data))
		must(t, os.Symlink("..data/roster.txt", path))
		w := watch(t, path)
		must(t, os.Symlink(filepath.Dir(newFile(t, newText)), data+"_tmp"))
		must(t, os.Rename(data+"_tmp", data))
		w.expectAfter(2, newText, "")
		w.expectOneChange(0)
	})
}

// Open rejects an invalid file. Watch keeps the last valid roster, warns once, and recovers when the file is fixed.
func TestWatchSurvivesInvalidFile(t *testing.T) {
	t.Parallel()
	for fault, create := range map[string]func(path string) error{
		"no such file":             func(string) error { return nil },
		"not a regular file":       func(path string) error { return os.Mkdir(path, 0o700) },
		"larger than 1 MiB":        func(path string) error { return write(path, oldText+strings.Repeat("\n", 1<<20)) },
		"at most 1024 KiB of text": func(path string) error { return write(path, gzipped(strings.Repeat("\n", 2<<20))) },
		"has no addresses":         func(path string) error { return write(path, "") },
		"missing final newline":    func(path string) error { return write(path, "<1>") },
		"the quorum is 3":          func(path string) error { return write(path, oldText+"quorum=3\n") },
	} {
		synctest.Test(t, func(t *testing.T) {
			path := newFile(t, oldText)
			w := watch(t, path)
			for _, fixed := range []string{oldText, newText} {
				must(t, os.Remove(path))
				must(t, create(path))
				w.expectAfter(5, oldText, fault)
				_, err := roster.Open(path, 1, time.Now())
				if !strings.Contains(fmt.Sprint(err), fault) {
					t.Errorf("Open: %v, want %q", err, fault)
				}
				must(t, os.RemoveAll(path))
				must(t, write(path, fixed))
				w.expectAfter(2, fixed, "")
			}
			w.expectOneChange(2)
		})
	}
}

// A truncated file is rejected in every encoding, although many of its prefixes end in a valid name or time.
func TestOpenRejectsTruncatedLine(t *testing.T) {
	t.Parallel()
	path := newFile(t, "")
	text := expand("<1> node1 from=2000-01-23 17:40\r")
	for _, whole := range []string{text, inUTF16(text), gzipped(text)} {
		for length := range len(whole) + 1 {
			must(t, write(path, whole[:length]))
			_, err := roster.Open(path, 1, day(24))
			if (err == nil) != (length == len(whole)) {
				t.Errorf("%q: Open = %v, want accepted = %t", whole[:length], err, length == len(whole))
			}
		}
	}
}
