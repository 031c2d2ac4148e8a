//go:build slow

package docs_test

import (
	"context"
	"database/sql"
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The writer commits far more often than the file can be copied, as a node does to a file of many GB. A backup that
// starts over after each write never ends.
func TestSQLiteBackupRecipeFinishesOnABusyFile(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sqlite3"); err != nil {
		skip.Unavailablef(t, "sqlite3 is not installed")
	}
	recipe := regexp.MustCompile("`(sqlite3 [^`]*copy.db[^`]*)`").FindStringSubmatch(read(t, "docs/guides/database.md"))
	if recipe == nil {
		t.Fatal("the database guide has no sqlite3 command that writes copy.db")
	}
	dir := t.TempDir()
	rows := storetest.Rows(storetest.NewNetwork(t, "acme", 4, 3).Certify(t, 1_763_800_200, 3000, storetest.Pairs(20)...), "acme")
	insertRows(t, "sqlite:"+filepath.Join(dir, "prices.db"), rows)
	keepWriting(t, filepath.Join(dir, "prices.db"))

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	backup := exec.CommandContext(ctx, "sh", "-c", "exec "+recipe[1])
	backup.Dir = dir
	if out, err := backup.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", recipe[1], errors.Join(err, ctx.Err()), out)
	}

	restored, err := store.Open(t.Context(), "sqlite:"+filepath.Join(dir, "copy.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = restored.Close() }()
	if _, err := restored.Check(t.Context()); err != nil {
		t.Errorf("Check of the copy = %v, want nil", err)
	}
	if page, err := restored.List(t.Context(), store.Query{Network: "acme"}); err != nil || len(page.Rows) != len(rows) {
		t.Errorf("the copy has %d rows (error: %v), want %d", len(page.Rows), err, len(rows))
	}
}

// keepWriting grows a SQLite file by 100 MB, and then commits to it every millisecond until the test ends.
func keepWriting(t *testing.T, path string) {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+path+"?_pragma=synchronous(OFF)")
	if err != nil {
		t.Fatal(err)
	}
	var writer sync.WaitGroup
	t.Cleanup(func() {
		writer.Wait()
		_ = db.Close()
	})
	const grow = "CREATE TABLE ballast AS SELECT zeroblob(100000000); CREATE TABLE counter AS SELECT 0 AS n"
	if _, err := db.ExecContext(t.Context(), grow); err != nil {
		t.Fatal(err)
	}
	writer.Go(func() {
		for ; t.Context().Err() == nil; <-time.After(time.Millisecond) {
			if _, err := db.ExecContext(t.Context(), "UPDATE counter SET n = n + 1"); err != nil && t.Context().Err() == nil {
				t.Errorf("write during the backup: %v", err)
				return
			}
		}
	})
}
