//go:build unix

package signing_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// A volume mount can make a key file group-accessible. Such a file is made private again, but a world-readable one is
// rejected.
func TestLoadOrCreateKeyRemovesGroupAccess(t *testing.T) {
	t.Parallel()
	for mode, want := range map[fs.FileMode]fs.FileMode{0o660: 0o600, 0o640: 0o600, 0o440: 0o400, 0o644: 0o644, 0o666: 0o666} {
		path := write(t, anvilSecret)
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		k, created, err := signing.LoadOrCreateKey(path)
		if good := mode&0o007 == 0; created || k.IsZero() == good || errors.Is(err, signing.ErrExposed) == good {
			t.Errorf("mode %04o: got key %s, created %t, %v; want loaded = %t, or else ErrExposed",
				mode, k, created, err, good)
		}
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("mode %04o became %04o, want %04o, %v", mode, info.Mode().Perm(), want, err)
		}
	}
}

// The mode of the target counts, not that of the link.
func TestLoadKeyFollowsLinks(t *testing.T) {
	t.Parallel()
	path := write(t, anvilSecret)
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	if k, err := signing.LoadKey(link); err != nil || k.Address().String() != anvilAddress {
		t.Errorf("LoadKey of a link = %s, %v; want %s", k, err, anvilAddress)
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := signing.LoadKey(link); !errors.Is(err, signing.ErrExposed) {
		t.Errorf("LoadKey of a link to an exposed file = %v, want ErrExposed", err)
	}
}

func TestLoadKeyRejectsDevicesAndDirectories(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/dev/null", "/dev/zero", t.TempDir()} {
		if k, err := signing.LoadKey(path); !errors.Is(err, global.ErrMalformed) || !k.IsZero() {
			t.Errorf("LoadKey(%s) = %s, %v; want ErrMalformed", path, k, err)
		}
	}
}

// The test loads mistyped keys from private and exposed files. No error may contain eight consecutive digits of the
// key.
func TestLoadKeyErrorsHideContent(t *testing.T) {
	t.Parallel()
	for _, content := range []string{
		anvilSecret + "0", anvilSecret[:63], "0Y" + anvilSecret, `"` + anvilSecret + `"`, "key=" + anvilSecret,
		anvilSecret + " " + anvilSecret, anvilSecret[:32] + "\n" + anvilSecret[32:], anvilSecret[:63] + "g",
	} {
		for _, mode := range []fs.FileMode{0o600, 0o644} {
			path := write(t, content)
			if err := os.Chmod(path, mode); err != nil {
				t.Fatal(err)
			}
			_, err := signing.LoadKey(path)
			if err == nil {
				t.Fatalf("LoadKey of %q succeeded, want an error", content)
			}
			for i := range len(anvilSecret) - 8 {
				if strings.Contains(err.Error(), anvilSecret[i:i+8]) {
					t.Errorf("the error leaks part of the key: %v", err)
				}
			}
		}
	}
}
