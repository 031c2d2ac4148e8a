package store

import (
	"log/slog"
	"path/filepath"
	"testing"
)

// The test makes two passes over slightly more data than the cache holds.
func TestSizedCacheStaysBoundedAndStillHits(t *testing.T) {
	t.Parallel()
	cache := newSizedCache[int, int](1000 << 20)
	hits := 0
	for i := range 2200 {
		if _, found := cache.get(i % 1100); found {
			hits++
		}
		cache.put(i%1100, i, 1<<20)
	}
	if len(cache.entries) != 999 || hits < 100 {
		t.Errorf("got %d entries and %d hits, want 999 and at least 100", len(cache.entries), hits)
	}
}

// A statement that fails to prepare still works, only slower, so no other test would notice.
func TestHotStatementsArePrepared(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "main.db")
	j, err := OpenJournal(t.Context(), path, "main", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	for _, text := range hotStatements {
		if j.prepared[text] == nil {
			t.Errorf("not prepared: %s", text)
		}
	}
}
