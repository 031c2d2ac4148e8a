package file

import (
	"path/filepath"
	"testing"
)

// A commit survives a power failure only with both settings. fullfsync also covers checkpoints.
func TestOpenSyncsCommits(t *testing.T) {
	t.Parallel()
	for _, kind := range []Kind{Prices(), Journal()} {
		db, err := Open(t.Context(), filepath.Join(t.TempDir(), "file.db"), kind)
		if err != nil {
			t.Fatal(err)
		}
		for pragma, want := range map[string]int{"synchronous": 2, "fullfsync": 1} {
			var got int
			if err := db.QueryRowContext(t.Context(), "PRAGMA "+pragma).Scan(&got); err != nil || got != want {
				t.Errorf("%s is %d, want %d: %v", pragma, got, want, err)
			}
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}
}
