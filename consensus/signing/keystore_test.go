package signing_test

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/google/uuid"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/test/skip"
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
func TestOpenKeyReadsKeystoresFromOtherTools(t *testing.T) {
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

func TestOpenKeyExplainsKeystoreErrors(t *testing.T) {
	t.Parallel()
	good := fixture(t, "ethers6.json")
	edit := func(old, replacement string) string { return strings.Replace(good, old, replacement, 1) }
	editPBKDF2 := func(old, replacement string) string {
		return strings.Replace(fixture(t, "spec-pbkdf2.json"), old, replacement, 1)
	}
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
		"other KDF":        {edit(`"scrypt"`, `"argon2"`), password, "unsupported KDF: argon2"},
		"other PRF":        {editPBKDF2("hmac-sha256", "hmac-sha512"), password, "unsupported PBKDF2 PRF: hmac-sha512"},
		"c is text":        {editPBKDF2("262144", `"262144"`), password, "damaged"},
		"no MAC":           {edit(`"mac"`, `"tag"`), password, "damaged"},
		"only a BOM":       {gethKeystore(t, ""), write(t, "\ufeff\n"), "wrong password"},
		"512 MiB":          {edit(`"n":1024`, `"n":524288`), password, "too much"},
		"large p":          {edit(`"p":1`, `"p":17`), password, "too much"},
		"large r":          {edit(`"r":8`, `"r":17`), password, "too much"},
		"large dklen":      {edit(`"dklen":32`, `"dklen":65`), password, "too much"},
		"many iterations":  {editPBKDF2("262144", "10000001"), password, "too much"},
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
func TestSaveKeyWritesGethKeystoreAndFreesMemory(t *testing.T) { //nolint:paralleltest // see above
	skip.UnlessSlow(t)
	checkReleased := func(after string) {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		if kept := (m.HeapSys - m.HeapReleased) >> 20; kept > 128 {
			t.Errorf("the heap is %d MiB after %s, want at most 128", kept, after)
		}
	}
	k, _ := signing.ParseKey(anvilSecret)
	path, password := filepath.Join(t.TempDir(), "node.key"), write(t, "\xff\xfeN\x00\xba\x001\x00\r\x00\n\x00")
	if err := signing.SaveKey(t.Context(), k, path, password); err != nil {
		t.Fatal(err)
	}
	checkReleased("encrypting")
	if err := signing.SaveKey(t.Context(), k, path, ""); !errors.Is(err, fs.ErrExist) {
		t.Errorf("overwriting the key: got %v, want ErrExist", err)
	}
	if got, err := signing.OpenKey(t.Context(), path, password); err != nil || got.Address() != k.Address() {
		t.Errorf("got %s, %v; want %s", got, err, k)
	}
	checkReleased("decrypting")
	content, _ := os.ReadFile(path)
	got, err := keystore.DecryptKey(content, "Nº1") // as typed: neither UTF-16 nor normalized
	if err != nil || got.Address.Hex() != anvilAddress {
		t.Fatalf("geth decrypts the keystore with error %v, want the key of %s", err, anvilAddress)
	}
	if got.Id.Version() != 4 || got.Id.Variant() != uuid.RFC4122 {
		t.Errorf("the ID is %s, want a version 4 UUID", got.Id)
	}
	for _, want := range []string{`"address":"` + strings.ToLower(anvilAddress[2:]), `"n":262144,`, `"r":8,`, `"p":1,`, `"dklen":32,`} {
		if !strings.Contains(string(content), want) {
			t.Errorf("got %s, want it to contain %s", content, want)
		}
	}
}

func TestSaveKeyRejectsEmptyPassword(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"", "\r\nsecret", "\ufeff", "\ufeff\r\nsecret", "\xff\xfe\r\x00\n\x00"} {
		err := signing.SaveKey(t.Context(), anvilKey(t), filepath.Join(t.TempDir(), "node.key"), write(t, content))
		if err == nil || !strings.Contains(err.Error(), "first line is empty") {
			t.Errorf("password file %q: got %v, want an error about the empty line", content, err)
		}
	}
}

// gethKeystore encrypts anvil's first key with geth, at the lowest cost.
func gethKeystore(t *testing.T, password string) string {
	t.Helper()
	secret, _ := crypto.HexToECDSA(anvilSecret)
	plain := &keystore.Key{Address: crypto.PubkeyToAddress(secret.PublicKey), PrivateKey: secret}
	content, err := keystore.EncryptKey(plain, password, 2, 1)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestPasswordFilesOpenKeystores(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ file, password string }{
		"geth":            {"Nº1\n", "Nº1"},
		"ethers":          {"Nº1\n", "No1"},
		"BOM":             {"\ufeffNº1\r\n", "Nº1"},
		"UTF-16, ethers":  {"\xff\xfeN\x00\xba\x001\x00\r\x00\n\x00", "No1"},
		"raw BOM":         {"\ufeffNº1\r\n", "\ufeffNº1"},
		"raw, only a BOM": {"\ufeff\r\n", "\ufeff"},
		"binary":          {"\x9c\x01\r\xfe", "\x9c\x01\r\xfe"},
	} {
		k, err := signing.OpenKey(t.Context(), write(t, gethKeystore(t, c.password)), write(t, c.file))
		if err != nil || k.Address() != anvilKey(t).Address() {
			t.Errorf("%s: got %s, %v; want %s", name, k, err, anvilAddress)
		}
	}
}

// gethOpens reports whether geth decrypts a keystore. It panics on some malformed ones.
func gethOpens(content, password string) bool {
	defer func() { _ = recover() }()
	var file struct{ Crypto keystore.CryptoJSON }
	if json.Unmarshal([]byte(content), &file) != nil {
		return false
	}
	plain, err := keystore.DecryptDataV3(file.Crypto, password)
	return err == nil && hexOf(plain) == anvilSecret
}

// The test replaces each field of a keystore with unusual values. None may cause a panic or yield another key, and
// OpenKey must open whatever geth opens.
func TestOpenKeyOpensWhatGethOpens(t *testing.T) {
	t.Parallel()
	field := regexp.MustCompile(`"(\w+)":("[^"]*"|\d+)`)
	password, path := write(t, "secret"), write(t, "")
	for _, good := range []string{
		strings.Replace(gethKeystore(t, "secret"), `"n":`, `"c":1,"prf":"unused","n":`, 1),
		fixture(t, "cheap-pbkdf2.json"),
	} {
		if !gethOpens(good, "secret") {
			t.Fatalf("geth can't open %s", good)
		}
		for _, match := range field.FindAllStringSubmatch(good, -1) {
			name, value := match[1], match[2]
			for _, odd := range []string{strings.ToUpper(value), value + ".5", "null", `""`, `"0"`, "[]", "0", "-1", "16", "-1e300"} {
				content := strings.Replace(good, match[0], `"`+name+`":`+odd, 1)
				if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
				k, err := signing.OpenKey(t.Context(), path, password)
				if err == nil && k.Address() != anvilKey(t).Address() {
					t.Errorf("%s is %s: got key %s, want %s", name, odd, k, anvilAddress)
				}
				if err != nil && name != "version" && name != "address" && gethOpens(content, "secret") {
					t.Errorf("%s is %s: geth opens the keystore, but got %v", name, odd, err)
				}
			}
		}
	}
}
