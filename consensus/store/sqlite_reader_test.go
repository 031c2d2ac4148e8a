package store_test

import (
	"crypto/sha256"
	"database/sql"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func noError(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// writtenFile is an SQLite database that a running node has open.
type writtenFile struct {
	store.Prices
	path  string
	count int
}

func newWrittenFile(tb testing.TB) *writtenFile {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "prices.db")
	prices, err := store.Open(tb.Context(), "sqlite:"+path)
	noError(tb, err)
	tb.Cleanup(func() { _ = prices.Close() })
	return &writtenFile{Prices: prices, path: path}
}

func (w *writtenFile) addPrice(t *testing.T) {
	t.Helper()
	certificate := storetest.NewNetwork(t, network, 1, 1).Certify(t, first+consensus.Round(w.count), 1)
	_, err := w.Insert(t.Context(), storetest.Rows(certificate, network))
	noError(t, err)
	w.count++
}

// holdSnapshot starts a read transaction and leaves it open, so that later rows stay in the WAL.
func (w *writtenFile) holdSnapshot(t *testing.T) *sql.Tx {
	t.Helper()
	db, err := sql.Open("sqlite", w.path)
	noError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	tx, err := db.BeginTx(t.Context(), nil)
	noError(t, err)
	noError(t, tx.QueryRowContext(t.Context(), "SELECT count(*) FROM prices").Scan(new(int)))
	return tx
}

// copyWith copies the database file, along with the sibling files that have the given suffixes.
func (w *writtenFile) copyWith(t *testing.T, suffixes ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "copy ?#%.db")
	for _, suffix := range append(suffixes, "") {
		content, err := os.ReadFile(w.path + suffix)
		noError(t, err)
		noError(t, os.WriteFile(path+suffix, content, 0o600))
	}
	return path
}

// describeDir returns the mode and hash of each file in the directory that contains path.
func describeDir(t *testing.T, path string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(path))
	noError(t, err)
	described := map[string]string{}
	for _, entry := range entries {
		info, err := entry.Info()
		noError(t, err)
		content, _ := os.ReadFile(filepath.Join(filepath.Dir(path), entry.Name())) // empty for a directory
		described[entry.Name()] = fmt.Sprintf("%s %.4x", info.Mode(), sha256.Sum256(content))
	}
	return described
}

// countAsReader counts the prices through OpenReader, and fails the test if that changes the directory.
func countAsReader(t *testing.T, path string) (int, error) {
	t.Helper()
	before := describeDir(t, path)
	defer func() {
		if after := describeDir(t, path); !maps.Equal(before, after) {
			t.Errorf("the reader changed the directory from %v to %v", before, after)
		}
	}()
	reader, err := store.OpenReader(t.Context(), "sqlite:"+path)
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	page, err := reader.List(t.Context(), store.Query{Network: network})
	return len(page.Rows), err
}

func expectPrices(t *testing.T, name, path string, want int) {
	t.Helper()
	if got, err := countAsReader(t, path); err != nil || got != want {
		t.Errorf("%s: got %d prices, want %d (error: %v)", name, got, want, err)
	}
}

func TestCopyWithoutWALHasAllPrices(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWrittenFile(t)
		expectPrices(t, "new", w.copyWith(t), 0)
		w.addPrice(t)
		expectPrices(t, "after an insert", w.copyWith(t), 1)
		reader := w.holdSnapshot(t)
		w.addPrice(t)
		global.Wait(t.Context(), 2500*time.Millisecond)
		noError(t, reader.Rollback())
		global.Wait(t.Context(), time.Second)
		expectPrices(t, "after a slow reader", w.copyWith(t), 2)
	})
}

func TestReaderSeesCommittedRowsInWAL(t *testing.T) {
	t.Parallel()
	w := newWrittenFile(t)
	w.addPrice(t)
	w.holdSnapshot(t)
	w.addPrice(t)
	expectPrices(t, "killed", w.copyWith(t, "-wal", "-shm"), 2)
	expectPrices(t, "without index", w.copyWith(t, "-wal"), 2)
	link := filepath.Join(t.TempDir(), "link.db")
	noError(t, os.Symlink(w.copyWith(t, "-wal"), link))
	expectPrices(t, "link", link, 2)
	for _, size := range []int64{0, 32, 5000} {
		for _, path := range []string{w.copyWith(t, "-wal"), w.copyWith(t, "-wal", "-shm")} {
			noError(t, os.Truncate(path+"-wal", size))
			expectPrices(t, fmt.Sprintf("killed after %d bytes of a commit", size), path, 1)
		}
	}
}

func TestReaderOpensStoppedNodesDatabase(t *testing.T) {
	t.Parallel()
	w := newWrittenFile(t)
	w.addPrice(t)
	noError(t, w.Close())
	expectPrices(t, "stopped", w.copyWith(t, "-wal", "-shm"), 1) // sqlite3 needs both files
	for name, change := range map[string]string{
		"first release": "DROP TABLE gossip_price_versions; PRAGMA user_version = 0",
		"without WAL":   "PRAGMA journal_mode = DELETE",
	} {
		path := w.copyWith(t)
		execSQLite(t, "sqlite:"+path, change)
		expectPrices(t, name, path, 1)
	}
	noError(t, os.Chmod(w.path, 0o400))
	expectPrices(t, "read-only", w.path, 1)
}

func TestReaderExplainsUnusableFiles(t *testing.T) {
	t.Parallel()
	w := newWrittenFile(t)
	run := func(statement string) func(string) {
		return func(path string) { execSQLite(t, "sqlite:"+path, statement) }
	}
	for want, corrupt := range map[string]func(path string){
		"no such file":       func(path string) { noError(t, os.Remove(path)) },
		"copy the -wal":      func(path string) { noError(t, os.Truncate(path, 0)) },
		"take a new one":     func(path string) { noError(t, os.Truncate(path, 8192)) },
		"a node's prices.db": func(path string) { noError(t, os.WriteFile(path, []byte("time,close\n"), 0o600)) },
		"no tables":          run("DROP TABLE prices; DROP TABLE price_store; DROP TABLE price_kinds; DROP TABLE gossip_price_versions"),
		"a node's journal":   run("PRAGMA application_id = 0x67506a32"),
		"another program":    run("PRAGMA application_id = 1"),
		"later version":      run("PRAGMA user_version = 99"),
		"is a directory": func(path string) {
			noError(t, os.Remove(path))
			noError(t, os.Mkdir(path, 0o700))
		},
	} {
		path := w.copyWith(t)
		corrupt(path)
		if _, err := countAsReader(t, path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func BenchmarkSQLiteInsert(b *testing.B) {
	for _, pairs := range []int{1, 100, 1000} {
		b.Run(fmt.Sprintf("%d rows", pairs), func(b *testing.B) {
			w := newWrittenFile(b)
			signers := storetest.NewNetwork(b, network, 4, 3)
			for round := first; b.Loop(); round++ {
				b.StopTimer()
				rows := storetest.Rows(signers.Certify(b, round, 1, storetest.Pairs(pairs)...), network)
				b.StartTimer()
				_, err := w.Insert(b.Context(), rows)
				noError(b, err)
			}
		})
	}
}
