//go:build linux

package store

import (
	"context"
	"database/sql"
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

// breakReads has each read of a file that this process has open fail, until the file is opened again.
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

// journalWithPeers opens a journal that has "1" for its peers, and returns its path.
func journalWithPeers(t *testing.T, log *strings.Builder) (*Journal, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "main.db")
	for range 2 { // the second time SQLite has nothing of it in memory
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
	t.Fatal("the journal forgot the peers")
	return nil, ""
}

// TestOneFailedRead: the file is read again, and nothing is set aside.
func TestOneFailedRead(t *testing.T) { //nolint:paralleltest // it changes open files of the process
	log := new(strings.Builder)
	j, path := journalWithPeers(t, log)
	breakReads(t, path)
	if _, err := j.Backlog(t.Context()); err != nil {
		t.Errorf("after a failed read: %v", err)
	}
	peers, err := j.Peers(t.Context())
	if err != nil || string(peers) != "1" || log.Len() > 0 {
		t.Errorf("it has peers %s, %v; log %s", peers, err, log)
	}
}

// TestFailingDisk: a disk that can't read a part of the file for a minute has damaged it, though other parts
// are read.
func TestFailingDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := new(strings.Builder)
		j, path := journalWithPeers(t, log)
		fails := func(context.Context, *sql.Tx) error { return errCorrupt } // as SQLite says of a page that is not read
		ask := func() error {
			global.Wait(t.Context(), time.Second)
			peers, err := j.Peers(t.Context())
			if err != nil || string(peers) != "1" || log.Len() > 0 {
				t.Fatalf("peers %s, %v; log %s", peers, err, log)
			}
			return j.call(t.Context(), "ask", fails)
		}
		j.readAll = func(string) error { return syscall.EIO }
		for range 60 {
			if err := ask(); !errors.Is(err, errDisk) || !errors.Is(err, syscall.EIO) {
				t.Fatalf("ask = %v", err)
			}
		}
		global.Wait(t.Context(), time.Second)
		peers, err := j.Peers(t.Context())
		newPath, _ := filepath.Glob(path + ".damaged-*")
		if err != nil || peers != nil || len(newPath) != 1 {
			t.Errorf("a new journal has peers %s, %v; set aside: %q", peers, err, newPath)
		}
	})
}

// failOnce has the disk fail for one call.
func failOnce(t *testing.T, j *Journal) {
	t.Helper()
	j.readAll = func(string) error { return syscall.EIO }
	err := j.call(t.Context(), "ask", func(context.Context, *sql.Tx) error { return errCorrupt })
	j.readAll = readAll
	if !errors.Is(err, errDisk) {
		t.Errorf("with a disk that fails: %v", err)
	}
}

// TestShortFaults: faults of the disk that have passed don't add up to damage.
func TestShortFaults(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := new(strings.Builder)
		j, _ := journalWithPeers(t, log)
		for _, pause := range []time.Duration{time.Second, time.Minute, time.Hour, 720 * time.Hour, 0} {
			failOnce(t, j)
			global.Wait(t.Context(), pause)
			peers, err := j.Peers(t.Context())
			if err != nil || string(peers) != "1" || log.Len() > 0 {
				t.Fatalf("after %v: peers %s, %v; log %s", pause, peers, err, log)
			}
		}
	})
}

// TestCloseDuringFault: a journal that was closed does not take its file again.
func TestCloseDuringFault(t *testing.T) {
	t.Parallel()
	j, _ := journalWithPeers(t, new(strings.Builder))
	failOnce(t, j)
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := j.Peers(t.Context()); err == nil {
		t.Error("it reads after Close")
	}
}

// TestMalformedJSON: SQLite calls it an error in SQL, but no program wrote it.
func TestMalformedJSON(t *testing.T) {
	t.Parallel()
	log := new(strings.Builder)
	j, _ := journalWithPeers(t, log)
	run := func(statement string) error {
		return j.call(t.Context(), "run", func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, statement)
			return err
		})
	}
	err := errors.Join(run("UPDATE state SET value = '{'"), run("SELECT json_extract(value, '$.a') FROM state"))
	if err != nil || !strings.Contains(log.String(), "journal is corrupt") {
		t.Errorf("%v; log %s", err, log)
	}
}

// TestImpossibleRound: a round below zero can only come from a damaged file.
func TestImpossibleRound(t *testing.T) {
	t.Parallel()
	log := new(strings.Builder)
	j, _ := journalWithPeers(t, log)
	err := j.call(t.Context(), "read", func(ctx context.Context, tx *sql.Tx) error {
		var round consensus.Round
		return tx.QueryRowContext(ctx, "SELECT json_extract(value, '$') - 2 FROM state").Scan(&round)
	})
	if !strings.Contains(log.String(), "journal is corrupt") {
		t.Errorf("%v; log %s", err, log)
	}
}

// TestSQLErrorIsNoDamage has tables that are not those of the file's version.
func TestSQLErrorIsNoDamage(t *testing.T) {
	t.Parallel()
	log := new(strings.Builder)
	j, path := journalWithPeers(t, log)
	drop := func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "ALTER TABLE certificates RENAME COLUMN root TO boot")
		return err
	}
	if err := j.call(t.Context(), "change", drop); err != nil {
		t.Fatal(err)
	}
	_, err := j.Index(t.Context(), 0, 1)
	if !errors.Is(err, global.ErrSchema) || !strings.Contains(err.Error(), "no such column: root") {
		t.Errorf("Index = %v", err)
	}
	newPath, _ := filepath.Glob(path + ".damaged-*")
	if peers, err := j.Peers(t.Context()); string(peers) != "1" || err != nil || len(newPath) > 0 || log.Len() > 0 {
		t.Errorf("it has peers %s, %v; set aside: %q; log %s", peers, err, newPath, log)
	}
}
