package released_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/test/skip"
)

func TestKeystoreKeepsAddressAndPeerID(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		dir := r.copyOf(t, "keystore")
		if err := os.Chmod(filepath.Join(dir, "keystore.json"), 0o600); err != nil {
			t.Fatal(err)
		}
		out := mustRun(t, currentProgram(t), dir, nil,
			"keygen", "--from", "keystore.json", "--password-file", "password.txt", "--json")
		checkFields(t, r.read(t, "keystore/identity.json"), []byte(out))
	})
}

// Release 294d75b encrypted with the undecoded bytes of a password file. Its keygen wrote these keystores for
// anvil's first key. The password files aren't in testdata, because Git would convert their line endings.
func TestKeystoreOpensWithUndecodedPassword(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	const want = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266"
	dir := release{commit: thirdRelease}.copyOf(t, "keystore")
	for name, password := range map[string]string{
		"bom.json":   "\ufeffcafé\r\n",
		"utf16.json": "\xff\xfec\x00a\x00f\x00\xe9\x00\r\x00\n\x00",
	} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.Chmod(path, 0o600), os.WriteFile(path+".txt", []byte(password), 0o600)); err != nil {
			t.Fatal(err)
		}
		if k, err := signing.OpenKey(t.Context(), path, path+".txt"); err != nil || k.Address().String() != want {
			t.Errorf("%s: got %s, %v; want %s", name, k, err, want)
		}
	}
}
