package atomicfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

func TestWriteReplacesContentAndPermissions(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "state")
	err := errors.Join(
		os.WriteFile(path, []byte("old"), 0o600),
		os.Chmod(path, 0o666),
		atomicfile.Write(path, []byte("new"), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "new" {
		t.Errorf("got %q, %v; want %q", got, err, "new")
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("got %v, %v; want mode 0600", info, err)
	}
}

func TestWriteCleansUpAfterAFailure(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	dir := filepath.Join(parent, "state")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Write(dir, nil, 0o600); err == nil {
		t.Error("replaced a directory, want an error")
	}
	if entries, err := os.ReadDir(parent); err != nil || len(entries) != 1 {
		t.Errorf("got the entries %v, %v; want only the directory", entries, err)
	}
}
