package file

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// A node starts, writes and stops during a read that holds no locks.
func TestReadPricesRetriesIfNodeWroteMeanwhile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "prices.db")
	setID := func(id string) error {
		db, err := Open(t.Context(), path, Prices())
		if err != nil {
			return err
		}
		_, err = db.ExecContext(t.Context(), "UPDATE price_store SET id = ?", id)
		return errors.Join(err, db.Close(), os.Remove(path+walSuffix), os.Remove(path+shmSuffix))
	}
	if err := errors.Join(setID("old"), os.Chtimes(path, time.Time{}, time.Unix(1, 0))); err != nil {
		t.Fatal(err)
	}
	var id string
	err := ReadPrices(t.Context(), path, func(db *sql.DB) error {
		err := db.QueryRowContext(t.Context(), "SELECT id FROM price_store").Scan(&id)
		if id == "old" {
			return setID("new")
		}
		return err
	})
	if err != nil || id != "new" {
		t.Errorf("read ID %q, want \"new\" (error: %v)", id, err)
	}
}
