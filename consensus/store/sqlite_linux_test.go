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

// TestPriceDiskHangsAtOpen has a named pipe in the file's place: opening it blocks until it has a writer.
func TestPriceDiskHangsAtOpen(t *testing.T) {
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
			// Not t.TempDir: it fails the test if the abandoned call makes a file while the folder is removed.
			folder, err := os.MkdirTemp("", "pipe")
			if err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(folder)
			path := filepath.Join(folder, "prices.db")
			if err := syscall.Mkfifo(path, 0o600); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			if err := open(ctx, path); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("error %v, want that of the context", err)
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
