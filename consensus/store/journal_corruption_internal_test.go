//go:build linux

package store

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
)

// breakReads makes every read from a file that this process has open fail, until the file is reopened.
func breakReads(t *testing.T, path string) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	copied := filepath.Join(t.TempDir(), "copy")
	if err := os.WriteFile(copied, data, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(copied, os.O_WRONLY, 0) // reading it is an error
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	open, err := filepath.Glob("/proc/self/fd/*")
	if err != nil {
		t.Fatal(err)
	}
	broken := 0
	for _, name := range open {
		if target, _ := os.Readlink(name); target != path {
			continue
		}
		number, _ := strconv.Atoi(filepath.Base(name))
		if err := syscall.Dup3(int(file.Fd()), number, 0); err != nil {
			t.Fatal(err)
		}
		broken++
	}
	if broken == 0 {
		t.Fatalf("%s is not open", path)
	}
}

// journalWithPeers opens a journal whose stored peers are "1", and returns it with its path.
func journalWithPeers(t *testing.T, log *strings.Builder) (*Journal, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "main.db")
	for range 2 { // reopen it, so that SQLite has nothing cached
		j, err := OpenJournal(t.Context(), path, "main", slog.New(slog.NewTextHandler(log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = j.Close() })
		if saved, _ := j.Peers(t.Context()); saved != nil {
			return j, path
		}
		if err := errors.Join(j.SavePeers(t.Context(), []byte("1")), j.Close()); err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("the journal has no peers after reopening, want 1")
	return nil, ""
}

// The journal retries the read, and doesn't move the file aside.
func TestJournalSurvivesOneFailedRead(t *testing.T) { //nolint:paralleltest // it changes open files of the process
	log := new(strings.Builder)
	j, path := journalWithPeers(t, log)
	breakReads(t, path)
	if _, err := j.Backlog(t.Context()); err != nil {
		t.Errorf("Backlog after a failed read = %v, want nil", err)
	}
	peers, err := j.Peers(t.Context())
	if err != nil || string(peers) != "1" || log.Len() > 0 {
		t.Errorf("Peers = %s, %v with log %q; want 1 and no log", peers, err, log)
	}
}

// If part of the file stays unreadable for a minute, the file counts as corrupt even though other parts can be read.
func TestJournalIsReplacedAfterAMinuteOfReadErrors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := new(strings.Builder)
		j, path := journalWithPeers(t, log)
		fails := func(tx *transaction) { tx.fail(errCorrupt) } // how SQLite reports an unreadable page
		query := func() error {
			global.Wait(t.Context(), time.Second)
			peers, err := j.Peers(t.Context())
			if err != nil || string(peers) != "1" || log.Len() > 0 {
				t.Fatalf("Peers = %s, %v with log %q; want 1 and no log", peers, err, log)
			}
			return j.call(t.Context(), callLimit, "ask", fails)
		}
		j.readAll = func(string) error { return syscall.EIO }
		for range 60 {
			if err := query(); !errors.Is(err, errDisk) || !errors.Is(err, syscall.EIO) {
				t.Fatalf("got %v, want errDisk and EIO", err)
			}
		}
		global.Wait(t.Context(), time.Second)
		peers, err := j.Peers(t.Context())
		movedAside, _ := filepath.Glob(path + ".damaged-*")
		if err != nil || peers != nil || len(movedAside) != 1 {
			t.Errorf("Peers = %s, %v with files moved aside %q; want no peers and one file", peers, err, movedAside)
		}
	})
}

// failOnce makes the disk fail for one call.
func failOnce(t *testing.T, j *Journal) {
	t.Helper()
	j.readAll = func(string) error { return syscall.EIO }
	err := j.call(t.Context(), callLimit, "ask", func(tx *transaction) { tx.fail(errCorrupt) })
	j.readAll = readAll
	if !errors.Is(err, errDisk) {
		t.Errorf("call on a failing disk = %v, want errDisk", err)
	}
}

func TestTransientDiskErrorsDoNotAddUpToCorruption(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := new(strings.Builder)
		j, _ := journalWithPeers(t, log)
		for _, pause := range []time.Duration{time.Second, time.Minute, time.Hour, 720 * time.Hour, 0} {
			failOnce(t, j)
			global.Wait(t.Context(), pause)
			peers, err := j.Peers(t.Context())
			if err != nil || string(peers) != "1" || log.Len() > 0 {
				t.Fatalf("after %v: Peers = %s, %v with log %q; want 1 and no log", pause, peers, err, log)
			}
		}
	})
}

func TestClosedJournalDoesNotReopenAfterDiskError(t *testing.T) {
	t.Parallel()
	j, _ := journalWithPeers(t, new(strings.Builder))
	failOnce(t, j)
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := j.Peers(t.Context()); err == nil {
		t.Error("Peers succeeded after Close, want an error")
	}
}

// SQLite reports malformed JSON as an SQL error, but the node never writes any.
func TestMalformedJSONCountsAsCorruption(t *testing.T) {
	t.Parallel()
	log := new(strings.Builder)
	j, _ := journalWithPeers(t, log)
	run := func(statement string) error {
		return j.call(t.Context(), callLimit, "run", func(tx *transaction) { tx.exec(statement) })
	}
	err := errors.Join(run("UPDATE state SET value = '{'"), run("SELECT json_extract(value, '$.a') FROM state"))
	if err != nil || !strings.Contains(log.String(), "journal is corrupt") {
		t.Errorf("got %v with log %q, want no error and a corruption warning", err, log)
	}
}

// A negative round can only come from a corrupt file.
func TestNegativeRoundCountsAsCorruption(t *testing.T) {
	t.Parallel()
	log := new(strings.Builder)
	j, _ := journalWithPeers(t, log)
	err := j.call(t.Context(), callLimit, "read", func(tx *transaction) {
		var round consensus.Round
		tx.scan([]any{&round}, "SELECT json_extract(value, '$') - 2 FROM state")
	})
	if !strings.Contains(log.String(), "journal is corrupt") {
		t.Errorf("got %v with log %q, want a corruption warning", err, log)
	}
}

// The tables don't match the file's schema version. The journal must report that and keep the file.
func TestSchemaMismatchIsNotCorruption(t *testing.T) {
	t.Parallel()
	log := new(strings.Builder)
	j, path := journalWithPeers(t, log)
	drop := func(tx *transaction) { tx.exec("ALTER TABLE certificates RENAME COLUMN root TO boot") }
	if err := j.call(t.Context(), callLimit, "change", drop); err != nil {
		t.Fatal(err)
	}
	_, err := j.Index(t.Context(), 0, 1)
	if !errors.Is(err, global.ErrSchema) || !strings.Contains(err.Error(), "no such column: root") {
		t.Errorf("Index = %v, want ErrSchema about the column root", err)
	}
	movedAside, _ := filepath.Glob(path + ".damaged-*")
	if peers, err := j.Peers(t.Context()); string(peers) != "1" || err != nil || len(movedAside) > 0 || log.Len() > 0 {
		t.Errorf("Peers = %s, %v with files moved aside %q and log %q; want 1, no files and no log",
			peers, err, movedAside, log)
	}
}
