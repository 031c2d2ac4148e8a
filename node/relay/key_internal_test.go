package relay

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
)

func TestRelayChoosesItsKey(t *testing.T) {
	t.Parallel()
	var logged strings.Builder
	dir, keyFile := filepath.Join(t.TempDir(), "new"), filepath.Join(t.TempDir(), "key")
	load := func(keyFile, passwordFile string) (signing.Key, error) {
		settings := config.Relay{DataDir: dir, KeyFile: keyFile, KeyPasswordFile: passwordFile}
		return loadKey(t.Context(), &settings, slog.New(slog.NewTextHandler(&logged, nil)))
	}
	for _, paths := range [][2]string{{keyFile, ""}, {"", "password.txt"}} {
		_, err := load(paths[0], paths[1])
		if files, _ := os.ReadDir(dir); !errors.Is(err, fs.ErrNotExist) || len(files) > 0 {
			t.Fatalf("%q: got %v and the files %v, want no key to be generated", paths, err, files)
		}
	}
	supplied, _, _ := signing.LoadOrCreateKey(keyFile)
	if k, err := load(keyFile, ""); err != nil || k.Address() != supplied.Address() {
		t.Errorf("got %s, %v; want the key in GP_KEYFILE", k, err)
	}
	if _, err := os.Stat(dir); err != nil {
		t.Errorf("no directory for the spending file: %v", err)
	}
	own, _ := load("", "")
	k, err := load(keyFile, "")
	if err != nil || k.Address() != own.Address() || !strings.Contains(logged.String(), "GP_KEYFILE is ignored") {
		t.Errorf("got %s, %v; want the existing relay.key and a warning in:\n%s", k, err, &logged)
	}
}
