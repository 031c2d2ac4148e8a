package signing

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/global"
)

// maxKeyFile bounds a key file, in bytes. The output of keygen in UTF-16 has about 400.
const maxKeyFile = 1024

// LoadKey reads a key file: what ParseKey reads, or the saved output of keygen, in UTF-8 or UTF-16. A file
// that others can read is refused, see ErrExposed. Errors wrap what os returns, fs.ErrNotExist among it,
// ErrExposed or global.ErrMalformed, and never show the content.
func LoadKey(path string) (Key, error) {
	if err := CheckKeyFile(path); err != nil {
		return Key{}, err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return Key{}, fmt.Errorf("load key: %w", err)
	}
	k, err := parseKeyFile(content)
	if err != nil {
		return Key{}, fmt.Errorf("load key %s: %w", path, err)
	}
	return k, nil
}

// LoadOrCreateKey reads the key file. If there is none, it writes a new key with mode 0600 and reports
// created. It never overwrites a file: if several processes race, one wins and the others load its key.
//
// It removes the group's access to an existing file, because Kubernetes grants that at each mount of a volume
// (fsGroup). Errors are those of LoadKey and of os.
func LoadOrCreateKey(path string) (k Key, created bool, err error) {
	k, err = LoadKey(path)
	if errors.Is(err, ErrExposed) {
		removeGroupAccess(path)
		k, err = LoadKey(path)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return k, false, err
	}
	return createKey(path)
}

// createKey writes a new key, or loads the key of a process that was faster.
func createKey(path string) (k Key, created bool, err error) {
	k, err = GenerateKey()
	if err != nil {
		return Key{}, false, err
	}
	switch err := createKeyFile(path, k); {
	case errors.Is(err, fs.ErrExist):
		k, err = LoadKey(path)
		return k, false, err
	case err != nil:
		return Key{}, false, fmt.Errorf("create key: %w", err)
	}
	if _, err := LoadKey(path); err != nil { // a file system that keeps no modes can't keep a secret
		return Key{}, false, errors.Join(fmt.Errorf("create key: %w", err), os.Remove(path))
	}
	return k, true, nil
}

// createKeyFile writes a temporary file and links it to its place, so that a crash leaves no half key and a
// file that appears at the same time is kept.
func createKeyFile(path string, k Key) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), ".key-*") // CreateTemp makes files of mode 0600
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(tmp.Name()) }()
	secret := k.Secret()
	_, err = tmp.WriteString(hex.EncodeToString(secret[:]) + "\n")
	if err = errors.Join(err, tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	return os.Link(tmp.Name(), path)
}

// ErrExposed is wrapped by the error of LoadKey for a key file that somebody else can read or write. The rule
// is PostgreSQL's. A file of the running user grants nothing to group and others. A file of root may be
// readable by its group, like a Kubernetes secret with fsGroup. A file of any other user is refused.
var ErrExposed = errors.New("key file is exposed")

// CheckKeyFile checks that a key file can be read by this process and by nobody else, and reads nothing of
// it. Links are followed: Kubernetes makes secrets available as links. Errors wrap what os returns,
// ErrExposed or global.ErrMalformed.
func CheckKeyFile(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("check key file: %w", err)
	}
	if !info.Mode().IsRegular() || info.Size() > maxKeyFile {
		return fmt.Errorf("check key file %s: %w: not a file of up to %d bytes",
			path, global.ErrMalformed, maxKeyFile)
	}
	if owner, known := ownerOf(info); known {
		return checkAccess(info.Mode().Perm(), owner, os.Geteuid(), path)
	}
	return nil
}

// removeGroupAccess makes a file of the running user private. It leaves a file alone that the world has
// access to, because that key may have leaked.
func removeGroupAccess(path string) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Mode()&modeWorld != 0 {
		return
	}
	if owner, known := ownerOf(info); known && owner == os.Geteuid() {
		_ = os.Chmod(path, info.Mode().Perm()&^modeOthers) // if this fails, LoadKey still refuses the file
	}
}

// Bits of a file's mode.
const (
	modeWorld      = 0o007 // others than owner and group, any access
	modeOthers     = 0o077 // group and others, any access
	modeLentByRoot = 0o037 // the same but for the group's read bit
	root           = 0     // user id
)

// checkAccess applies the rule of ErrExposed. Its error names the remedy.
func checkAccess(mode fs.FileMode, owner, user int, path string) error {
	switch {
	case owner == user && mode&modeOthers != 0:
		return fmt.Errorf("%w: mode %04o lets others in; chmod 600 %s", ErrExposed, mode, path)
	case owner == root && mode&modeLentByRoot != 0:
		return fmt.Errorf("%w: mode %04o lets others in; as root: chmod 640 %s", ErrExposed, mode, path)
	case owner != user && owner != root:
		return fmt.Errorf("%w: it belongs to user %d; as root: chown %d %s", ErrExposed, owner, user, path)
	}
	return nil
}

// labelledKey finds the key in the output of keygen, with or without --json.
var labelledKey = regexp.MustCompile(`(?im)(?:^\s*private key:?\s+|"private_key"\s*:\s*")(\w+)`)

var bareKey = regexp.MustCompile(`[[:xdigit:]]{64}`)

func parseKeyFile(content []byte) (Key, error) {
	text, err := global.ReadText(bytes.NewReader(content), maxKeyFile)
	if err != nil {
		return Key{}, fmt.Errorf("%w: it is no short text: want a key of 64 hex digits", global.ErrMalformed)
	}
	labelled := labelledKey.FindStringSubmatch(text)
	keys := bareKey.FindAllString(text, -1)
	switch {
	case labelled != nil && len(keys) > 1: // the key without a label may be the new one
		return Key{}, fmt.Errorf("%w: it has %d keys: want one", global.ErrMalformed, len(keys))
	case labelled != nil:
		return ParseKey(labelled[1])
	case strings.Contains(text, "address"):
		const want = "want the file that 'gossip-price keygen --out FILE' writes"
		return Key{}, fmt.Errorf("%w: it has an address, but no plain key: %s", global.ErrMalformed, want)
	default:
		return ParseKey(text)
	}
}
