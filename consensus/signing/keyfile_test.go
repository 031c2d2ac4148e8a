package signing_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

func TestLoadOrCreateKeyCreatesPrivateFileOnce(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "new", "folder", "node.key")
	if _, err := signing.LoadKey(path); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("LoadKey of a missing file = %v, want ErrNotExist", err)
	}
	generated, created, err := signing.LoadOrCreateKey(path)
	if err != nil || !created {
		t.Fatalf("LoadOrCreateKey: created = %t, %v; want a new key", created, err)
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode() != 0o600 {
		t.Fatalf("file mode = %v, %v; want 0600", info.Mode(), err)
	}
	dir, err := os.Stat(filepath.Dir(path))
	if err != nil || dir.Mode().Perm() != 0o700 {
		t.Errorf("directory mode = %v, %v; want 0700", dir.Mode(), err)
	}
	again, created, err := signing.LoadOrCreateKey(path)
	if err != nil || created || again.Secret() != generated.Secret() {
		t.Errorf("LoadOrCreateKey again = %s, %v, %v; want %s", again, created, err, generated)
	}
	assertOnlyFile(t, path)
}

// assertOnlyFile checks that no temporary file is left next to the key.
func assertOnlyFile(t *testing.T, path string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil || len(entries) != 1 {
		t.Errorf("directory contains %v, %v; want only the key file", entries, err)
	}
}

func TestLoadKeyToleratesWhitespaceAndBOM(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]string{
		"bare": anvilSecret, "prefix": "0x" + anvilSecret, "line feed": anvilSecret + "\n", "upper": strings.ToUpper(anvilSecret),
		"byte order mark": "\ufeff" + anvilSecret + "\r\n",
		"white space":     " \t\r\n" + anvilSecret + "\r\n\r\n", "longest": anvilSecret + strings.Repeat(" ", 1024-64),
	} {
		k, err := signing.LoadKey(write(t, content))
		if err != nil || k.Address().String() != anvilAddress {
			t.Errorf("%s: LoadKey = %s, %v; want %s", name, k, err, anvilAddress)
		}
	}
}

func TestMalformedKeyFileIsRejectedAndKept(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]string{
		"empty": "", "white space": "\n \n", "short": anvilSecret[:62], "two keys": anvilSecret + "\n" + anvilSecret,
		"text": "this is no key at all", "zero": strings.Repeat("0", 64), "binary": string(ones(32)),
		"too long": anvilSecret + strings.Repeat(" ", 4097-64), "endless": strings.Repeat(anvilSecret, 1<<14),
		"PEM": "-----BEGIN EC PRIVATE KEY-----\n" + anvilSecret,
	} {
		path := write(t, content)
		k, created, err := signing.LoadOrCreateKey(path)
		if !errors.Is(err, global.ErrMalformed) || created || !k.IsZero() {
			t.Fatalf("%s: LoadOrCreateKey = %s, %t, %v; want ErrMalformed", name, k, created, err)
		}
		if !strings.Contains(err.Error(), path) || strings.Contains(err.Error(), anvilSecret[:8]) {
			t.Errorf("%s: got %v, want an error with the file's path and without its content", name, err)
		}
		if kept, err := os.ReadFile(path); err != nil || string(kept) != content {
			t.Errorf("%s: the file was changed: %q, %v", name, kept, err)
		}
	}
}

func TestLoadOrCreateKeyFailsOnUnusablePath(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if _, created, err := signing.LoadOrCreateKey(dir); err == nil || created {
		t.Errorf("path is a directory: created = %t, %v; want an error", created, err)
	}
	blocked := filepath.Join(write(t, "a file"), "node.key")
	if _, created, err := signing.LoadOrCreateKey(blocked); err == nil || created {
		t.Errorf("parent is a file: created = %t, %v; want an error", created, err)
	}
}

func TestConcurrentStartsCreateOneKey(t *testing.T) {
	t.Parallel()
	const starts = 16
	path := filepath.Join(t.TempDir(), "node.key")
	keys, created, errs := make([]signing.Key, starts), make([]bool, starts), make([]error, starts)
	var all sync.WaitGroup
	for i := range starts {
		all.Go(func() { keys[i], created[i], errs[i] = signing.LoadOrCreateKey(path) })
	}
	all.Wait()
	stored, err := signing.LoadKey(path)
	if err = errors.Join(err, errors.Join(errs...)); err != nil {
		t.Fatal(err)
	}
	creators := 0
	for i, k := range keys {
		if k.Secret() != stored.Secret() {
			t.Errorf("caller %d got key %s, want the stored key %s", i, k, stored)
		}
		if created[i] {
			creators++
		}
	}
	if creators != 1 {
		t.Errorf("%d callers created the key, want 1", creators)
	}
	assertOnlyFile(t, path)
}

func write(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "node.key")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
