package released_test

import (
	"os"
	"path/filepath"
	"testing"
)

func TestKeystoreKeepsAddressAndPeerID(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		dir := r.copyOf(t, "keystore")
		if err := os.Chmod(filepath.Join(dir, "keystore.json"), 0o600); err != nil {
			t.Fatal(err)
		}
		out := mustRun(t, todaysProgram(t), dir, nil,
			"keygen", "--from", "keystore.json", "--password-file", "password.txt", "--json")
		checkFields(t, r.read(t, "keystore/identity.json"), []byte(out))
	})
}
