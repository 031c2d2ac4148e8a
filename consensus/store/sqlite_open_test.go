package store_test

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/store"
)

// A large file must not delay the start. The schema version stays, so that every release can open the file.
func TestSQLiteGetsCandleIndexUnlessFileIsLarge(t *testing.T) {
	t.Parallel()
	for size, want := range map[int64]int{1 << 20: 1, 300 << 20: 0} {
		path := filepath.Join(t.TempDir(), "prices.db")
		openAsNode := func() *sql.DB {
			prices, err := store.Open(t.Context(), "sqlite:"+path)
			if err != nil {
				t.Fatal(err)
			}
			db, err := sql.Open("sqlite", path)
			if err := errors.Join(err, prices.Close()); err != nil {
				t.Fatal(err)
			}
			return db
		}
		db := openAsNode()
		_, err := db.ExecContext(t.Context(), "DROP INDEX prices_candles")
		if err := errors.Join(err, db.Close(), os.Truncate(path, size)); err != nil { // SQLite ignores the padding
			t.Fatal(err)
		}

		db = openAsNode()
		const query = "SELECT (SELECT count(*) FROM sqlite_schema WHERE name = 'prices_candles'), * FROM pragma_user_version"
		var indexes, version int
		err = errors.Join(db.QueryRowContext(t.Context(), query).Scan(&indexes, &version), db.Close())
		if err != nil || indexes != want || version != 2 {
			t.Errorf("%d bytes: got %d candle indexes and version %d (error: %v), want %d and 2", size, indexes, version, err, want)
		}
	}
}

func TestCorruptSQLiteFileNamesTheRemedy(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "prices.db")
	if err := os.WriteFile(path, []byte(strings.Repeat("garbage", 1000)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Open(t.Context(), "sqlite:"+path); !strings.Contains(fmt.Sprint(err), "restore a backup") {
		t.Errorf("Open = %v, want advice to restore a backup", err)
	}
}
