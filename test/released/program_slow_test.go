//go:build slow

package released_test

import (
	"bytes"
	"context"
	"database/sql"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// nodeCommand returns a command that runs the current program with a recorded node's settings and directory, and a
// SQLite database. The node has no peers, and uses the default settle period and flush interval.
func nodeCommand(t *testing.T, dir, prices string) *exec.Cmd {
	t.Helper()
	command := exec.CommandContext(context.WithoutCancel(t.Context()), currentProgram(t))
	command.Dir = dir
	command.Env = slices.DeleteFunc(environment(t, dir, "node.env"), func(line string) bool {
		return strings.HasPrefix(line, "GP_SETTLEPERIOD=") || strings.HasPrefix(line, "GP_FLUSHINTERVAL=")
	})
	command.Env = append(command.Env, "HOME="+dir, "GP_DATADIR="+dir, "GP_DATABASEURL=sqlite:"+prices,
		"GP_APIADDR=127.0.0.1:0", "GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/0", "GP_PRICEURL=http://"+closedAddress(t),
		// The journal remembers its peers' ports, where other tests now run nodes with the same keys.
		"GP_NETWORKKEY="+strings.Repeat("5a", 32))
	return command
}

// The current program starts on each release's journals, and must store every pending price exactly once.
func TestNodeStoresPendingPricesOfReleasedJournal(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r release) {
		var running sync.WaitGroup
		for name := range r.journals() {
			running.Go(func() { t.Run(name, func(t *testing.T) { storePendingPrices(t, r, name) }) })
		}
		running.Wait()
	})
}

func storePendingPrices(t *testing.T, r release, name string) {
	due := pendingRounds(t, r, name)
	dir, prices := r.copyOf(t, name), filepath.Join(r.copyOf(t, "."), "prices.db")
	command, log := nodeCommand(t, dir, prices), new(strings.Builder)
	command.Stderr = log
	began := time.Now()
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = command.Process.Signal(syscall.SIGTERM)
		if err := command.Wait(); err != nil || t.Failed() {
			t.Errorf("the node exited with error %v; its log:\n%s", err, log)
		}
	}()
	limit := time.Minute
	if name == "shelved" {
		limit += 30 * time.Second // with a dated roster, a node first waits for two heartbeats of its peers
	}
	cluster.Eventually(t, limit, "all prices are stored", func() bool {
		rows := rowsIn(t, prices)
		return !slices.ContainsFunc(due, func(round consensus.Round) bool { return rows[round] != 1 })
	})
	t.Logf("%d prices were stored %v after the start", len(due), time.Since(began).Round(time.Second))
}

// rowsIn counts the rows of each round in a SQLite database.
func rowsIn(t *testing.T, path string) map[consensus.Round]int {
	t.Helper()
	prices, err := store.Open(t.Context(), "sqlite:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	page, err := prices.List(t.Context(), store.Query{Network: cluster.Network})
	if err != nil {
		t.Fatal(err)
	}
	rows := map[consensus.Round]int{}
	for i := range page.Rows {
		rows[page.Rows[i].Round()]++
	}
	return rows
}

// The journal has a version from the future. The node must exit with an error that names the version, and leave the
// file unchanged.
func TestNodeRejectsNewerJournalVersion(t *testing.T) {
	t.Parallel()
	dir := latest.copyOf(t, "stopped")
	path := filepath.Join(dir, cluster.Network+".db")
	db, err := sql.Open("sqlite", path)
	if err == nil {
		_, err = db.ExecContext(t.Context(), "PRAGMA user_version = 99")
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = db.Close()
	before := files(t, dir)
	out, err := nodeCommand(t, dir, filepath.Join(t.TempDir(), "prices.db")).CombinedOutput()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	last := lines[len(lines)-1]
	if err == nil || !strings.Contains(last, "version") || !strings.Contains(last, "99") {
		t.Errorf("the node exited with %v, want an error about version 99 in the last line:\n%s", err, out)
	}
	if !maps.EqualFunc(before, files(t, dir), bytes.Equal) {
		t.Error("the node modified its data directory, want it unchanged")
	}
	t.Log(last)
}

// files returns the content of each file in a directory.
func files(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	content := map[string][]byte{}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if content[entry.Name()], err = os.ReadFile(filepath.Join(dir, entry.Name())); err != nil {
			t.Fatal(err)
		}
	}
	return content
}
