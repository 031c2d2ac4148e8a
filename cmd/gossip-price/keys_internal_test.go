package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/skip"
)

func saveKeyFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "node.key")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// asPowerShellSaves converts ASCII text to UTF-16 with CRLF, as PowerShell's redirection does.
func asPowerShellSaves(text string) string {
	characters := strings.Split(strings.ReplaceAll(text, "\n", "\r\n"), "")
	return "\xff\xfe" + strings.Join(characters, "\x00") + "\x00"
}

func TestKeygenReadsAKeyFromItsSavedOutput(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"--json=false", "--json"} {
		_, output, _ := gp(t, "", "keygen", form)
		address := regexp.MustCompile(`0x\w{40}`).FindString(output)
		for _, saved := range []string{output, asPowerShellSaves(output)} {
			public := expect(t, 0, address, "", "", "keygen", form, "--from", saveKeyFile(t, saved))
			expect(t, 1, "", "keygen --out", "", "keygen", "--from", saveKeyFile(t, public))
		}
		newKey := strings.Repeat("5e", 32) + "\n"
		for _, saved := range []string{output + output, output + newKey, newKey + output} {
			expect(t, 1, "", "2 keys", "", "keygen", "--from", saveKeyFile(t, saved))
		}
	}
}

func TestKeyPathsRejectVariablesAndPastedKeys(t *testing.T) {
	t.Parallel()
	odd := filepath.Join(t.TempDir(), "$USER")
	expect(t, 1, "", "a variable", "", "keygen", "--out", odd)
	expect(t, 1, "", "a variable", "", "org", "new", "acme", "--dir", odd)

	key := strings.Repeat("5e", 32)
	_, _, stderr := gp(t, "", "keygen", "--from", key)
	if strings.Contains(stderr, key) || !strings.Contains(stderr, "want a path") {
		t.Errorf("with a key as the path, got %q, want an error that asks for a path and hides the key", stderr)
	}
}

// A script with an unset variable would otherwise print a private key to its log.
func TestKeygenRejectsAnEmptyPath(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--out=", "--from="} {
		if out := expect(t, exitUsage, "", "is empty", "", "keygen", flag); out != "" {
			t.Errorf("keygen %s printed %q, want nothing", flag, out)
		}
	}
}

func TestKeygenEncryptsAKey(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	plain, password := saveKeyFile(t, strings.Repeat("5e", 32)), saveKeyFile(t, "secret\n")
	out := filepath.Join(t.TempDir(), "keystore.json")
	expect(t, 2, "", "needs a path", "", "keygen", "--out", out, "--password-file", "")
	expect(t, 2, "", "--out or --from", "", "keygen", "--password-file", password)
	expect(t, 2, "", "needs --password-file", "", "keygen", "--from", plain, "--out", out)

	public := expect(t, 0, "address", "", "", "keygen", "--from", plain)
	expect(t, 0, public, "", "", "keygen", "--from", plain, "--out", out, "--password-file", password)
	expect(t, 1, "", "the key is encrypted", "", "keygen", "--from", out)
	expect(t, 0, public, "", "", "keygen", "--from", out, "--password-file", password)
}
