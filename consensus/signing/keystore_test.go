package signing_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/accounts/keystore"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// ethersPassword opens testdata/ethers*.json, which ethers 5.8.0 and 6.17.0 wrote for anvil's first account.
const ethersPassword = " pass word "

func fixture(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// The spec files are the test vectors of the Ethereum project's Web3 Secret Storage Definition.
func TestKeystoresOfOtherTools(t *testing.T) {
	t.Parallel()
	const specSecret = "7a28b5ba57c53603b0b07b56bba752f7784bf506fa95edc395f5cf6c7514fe9d"
	for name, c := range map[string]struct{ password, secret string }{
		"ethers5.json":     {ethersPassword, anvilSecret},
		"ethers6.json":     {ethersPassword + "\r\nsecond line\n", anvilSecret},
		"spec-scrypt.json": {"testpassword\n", specSecret},
		"spec-pbkdf2.json": {"testpassword\n", specSecret},
	} {
		want, _ := signing.ParseKey(c.secret)
		k, err := signing.OpenKey(t.Context(), write(t, fixture(t, name)), write(t, c.password))
		if err != nil || k.Secret() != want.Secret() {
			t.Errorf("%s: got %s, %v; want %s", name, k, err, want)
		}
	}
}

func TestKeystoreErrors(t *testing.T) {
	t.Parallel()
	good := fixture(t, "ethers6.json")
	edit := func(old, replacement string) string { return strings.Replace(good, old, replacement, 1) }
	password := write(t, ethersPassword)
	for name, c := range map[string]struct{ content, passwordPath, want string }{
		"no password":      {good, "", "with GP_KEYPASSWORD_FILE"},
		"trimmed password": {good, write(t, "pass word"), "wrong password"},
		"empty password":   {good, write(t, "\n"+ethersPassword), "first line is empty"},
		"missing password": {good, password + ".none", "read password file"},
		"plaintext":        {anvilSecret, password, "not encrypted"},
		"version 1":        {edit(`"version":3`, `"version":"1"`), password, "version 1 is not supported"},
		"version 4":        {`{"crypto":{"kdf":{"function":"scrypt"}},"version":4}`, password, "version 4 is not"},
		"truncated":        {good[:300], password, "damaged"},
		"no salt":          {edit(`"salt"`, `"pepper"`), password, "damaged"},
		"n is text":        {edit(`"n":1024`, `"n":"1024"`), password, "damaged"},
		"short IV":         {edit(`"iv":"75`, `"iv":"`), password, "damaged"},
		"changed IV":       {edit(`"iv":"75`, `"iv":"76`), password, "damaged"},
		"other cipher":     {edit("aes-128-ctr", "aes-128-cbc"), password, "cipher not supported"},
		"512 MiB":          {edit(`"n":1024`, `"n":524288`), password, "too much"},
		"large p":          {edit(`"p":1`, `"p":17`), password, "too much"},
		"large r":          {edit(`"r":8`, `"r":17`), password, "too much"},
		"large dklen":      {edit(`"dklen":32`, `"dklen":65`), password, "too much"},
		"many iterations":  {strings.Replace(fixture(t, "spec-pbkdf2.json"), "262144", "10000001", 1), password, "too much"},
	} {
		k, err := signing.OpenKey(t.Context(), write(t, c.content), c.passwordPath)
		if err == nil || !k.IsZero() || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %s, %v; want %q", name, k, err, c.want)
		} else if strings.Contains(err.Error(), "pass word") || strings.Contains(err.Error(), anvilSecret[:8]) {
			t.Errorf("%s: the error contains a secret: %v", name, err)
		}
	}
}

// The test is not parallel, because it measures the process's memory.
func TestSaveEncryptedKey(t *testing.T) { //nolint:paralleltest // see above
	checkReleased := func(after string) {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		if kept := (m.HeapSys - m.HeapReleased) >> 20; kept > 128 {
			t.Errorf("the heap is %d MiB after %s", kept, after)
		}
	}
	k, _ := signing.ParseKey(anvilSecret)
	path, password := filepath.Join(t.TempDir(), "node.key"), write(t, "secret\n")
	if err := signing.SaveKey(t.Context(), k, path, password); err != nil {
		t.Fatal(err)
	}
	checkReleased("encrypting")
	if err := signing.SaveKey(t.Context(), k, path, ""); !errors.Is(err, fs.ErrExist) {
		t.Errorf("overwriting the key: %v", err)
	}
	if got, err := signing.OpenKey(t.Context(), path, password); err != nil || got.Address() != k.Address() {
		t.Errorf("got %s, %v; want %s", got, err, k)
	}
	checkReleased("decrypting")
	content, _ := os.ReadFile(path)
	if got, err := keystore.DecryptKey(content, "secret"); err != nil || got.Address.Hex() != anvilAddress {
		t.Errorf("geth can't read the keystore: %v", err)
	}
}
