package relay

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
)

func TestLoadKeyGeneratesOnlyIfNoneIsConfigured(t *testing.T) {
	t.Parallel()
	dir, keyFile := filepath.Join(t.TempDir(), "new"), filepath.Join(t.TempDir(), "key")
	load := func(keyFile, passwordFile string) (signing.Key, error) {
		settings := config.Relay{DataDir: dir, KeyFile: keyFile, KeyPasswordFile: passwordFile}
		return loadKey(t.Context(), &settings, slog.New(slog.DiscardHandler))
	}
	for _, paths := range [][2]string{{keyFile, ""}, {"", "password.txt"}} {
		_, err := load(paths[0], paths[1])
		if files, _ := os.ReadDir(dir); !errors.Is(err, fs.ErrNotExist) || len(files) > 0 {
			t.Fatalf("%q: got %v and the files %v, want no key to be generated", paths, err, files)
		}
	}
	supplied, _, _ := signing.LoadOrCreateKey(keyFile)
	if k, err := load(keyFile, ""); err != nil || k.Address() != supplied.Address() {
		t.Errorf("got %s, %v; want the key in GP_RELAYKEYFILE", k, err)
	}
	if _, err := os.Stat(dir); err != nil {
		t.Errorf("no directory for the spending file: %v", err)
	}
	if own, err := load("", ""); err != nil || own.Address() == supplied.Address() {
		t.Errorf("got %s, %v; want a generated key", own, err)
	}
}
