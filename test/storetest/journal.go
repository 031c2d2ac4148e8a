package storetest

import (
	"database/sql"
	"log/slog"
	"path/filepath"
	"reflect"
	"sync"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/store"
)

// Journal opens an empty journal, and closes it when the test ends.
func Journal(t testing.TB, network string) *store.Journal {
	t.Helper()
	journal, err := store.OpenJournal(t.Context(), filepath.Join(t.TempDir(), "j.db"), network, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = journal.Close() })
	return journal
}

// HangDisk blocks every commit of a journal until free is called.
func HangDisk(journal *store.Journal) (free func()) {
	freed := make(chan struct{})
	ReplaceCommit(journal, func(tx *sql.Tx) error {
		<-freed
		return tx.Commit()
	})
	return sync.OnceFunc(func() { close(freed) })
}

// ReplaceCommit sets the journal's private commit field by reflection, because a test hook would become public
// API.
func ReplaceCommit(journal *store.Journal, commit func(*sql.Tx) error) {
	fields := reflect.ValueOf(journal).Elem()
	lock := (*sync.Mutex)(fields.FieldByName("mu").Addr().UnsafePointer())
	lock.Lock()
	defer lock.Unlock()
	*(*func(*sql.Tx) error)(fields.FieldByName("commit").Addr().UnsafePointer()) = commit
}
