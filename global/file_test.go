package global_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/gossip-price/gossip-price/global"
)

func TestReplaceFileOverwritesWhatACrashLeftBehind(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "state")
	err := errors.Join(
		os.WriteFile(path, []byte("old"), 0o600),
		os.WriteFile(path+".new", []byte("unfinished"), 0o600),
		global.ReplaceFile(path, ".new", []byte("new"), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "new" {
		t.Errorf("got %q, %v; want %q", got, err, "new")
	}
}

func TestReplaceFileCleansUpAfterAFailure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := global.ReplaceFile(dir, ".new", nil, 0o600); err == nil {
		t.Error("replaced a directory, want an error")
	}
	if _, err := os.Stat(dir + ".new"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("stat the temporary file: got %v, want %v", err, fs.ErrNotExist)
	}
}
