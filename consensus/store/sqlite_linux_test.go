package store_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
)

// The database file is a named pipe, so opening it blocks until the pipe has a writer.
func TestSQLiteOpenTimesOutOnHungDisk(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(context.Context, string) error{
		"CheckPriceFile": store.CheckPriceFile,
		"Open": func(ctx context.Context, path string) error {
			_, err := store.Open(ctx, "sqlite:"+path)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// t.TempDir would fail the test if the abandoned call created a file while the directory is being
			// removed.
			dir, err := os.MkdirTemp("", "pipe")
			if err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(dir)
			path := filepath.Join(dir, "prices.db")
			if err := syscall.Mkfifo(path, 0o600); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			if err := open(ctx, path); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want DeadlineExceeded", err)
			}
			writer, err := os.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			_ = os.Remove(path)
			_ = writer.Close()
		})
	}
}
