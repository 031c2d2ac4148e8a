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

// nodeOf returns today's program with the settings and folder of a recorded node, and a store in a file. It
// is alone, and waits as long as nodes do by default.
func nodeOf(t *testing.T, folder, prices string) *exec.Cmd {
	t.Helper()
	command := exec.CommandContext(context.WithoutCancel(t.Context()), todaysProgram(t))
	command.Dir = folder
	command.Env = slices.DeleteFunc(environment(t, folder, "node.env"), func(line string) bool {
		return strings.HasPrefix(line, "GP_SETTLEPERIOD=") || strings.HasPrefix(line, "GP_FLUSHINTERVAL=")
	})
	command.Env = append(command.Env, "HOME="+folder, "GP_DATADIR="+folder, "GP_DATABASEURL=sqlite:"+prices,
		"GP_APIADDR=127.0.0.1:0", "GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/0", "GP_PRICEURL=http://"+closedAddress(t))
	return command
}

// TestWaitingPrices starts today's program on the journals of each release. It soon stores each price that
// waits there, once.
func TestWaitingPrices(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r release) {
		var running sync.WaitGroup
		for name := range r.journals() {
			running.Go(func() { t.Run(name, func(t *testing.T) { storeWaitingPrices(t, r, name) }) })
		}
		running.Wait()
	})
}

func storeWaitingPrices(t *testing.T, r release, name string) {
	due := waitingRounds(t, r, name)
	folder, prices := r.copyOf(t, name), filepath.Join(r.copyOf(t, "."), "prices.db")
	command, log := nodeOf(t, folder, prices), new(strings.Builder)
	command.Stderr = log
	began := time.Now()
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = command.Process.Signal(syscall.SIGTERM)
		if err := command.Wait(); err != nil || t.Failed() {
			t.Errorf("the node: %v\n%s", err, log)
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

// rowsIn counts the rows of each round in a price file.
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

// TestLaterJournal starts today's program on a journal of a version that is not written yet. It refuses the
// file with one sentence, and leaves it as it is.
func TestLaterJournal(t *testing.T) {
	t.Parallel()
	folder := releases[len(releases)-1].copyOf(t, "stopped")
	path := filepath.Join(folder, cluster.Network+".db")
	db, err := sql.Open("sqlite", path)
	if err == nil {
		_, err = db.ExecContext(t.Context(), "PRAGMA user_version = 99")
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = db.Close()
	before := files(t, folder)
	out, err := nodeOf(t, folder, filepath.Join(t.TempDir(), "prices.db")).CombinedOutput()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	last := lines[len(lines)-1]
	if err == nil || !strings.Contains(last, "version") || !strings.Contains(last, "99") {
		t.Errorf("it ended with %v, and said\n%s", err, out)
	}
	if !maps.EqualFunc(before, files(t, folder), bytes.Equal) {
		t.Error("the folder has changed")
	}
	t.Log(last)
}

// files returns the content of a folder.
func files(t *testing.T, folder string) map[string][]byte {
	t.Helper()
	content := map[string][]byte{}
	entries, err := os.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if content[entry.Name()], err = os.ReadFile(filepath.Join(folder, entry.Name())); err != nil {
			t.Fatal(err)
		}
	}
	return content
}
