package signing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/global"
)

// maxKeyFile is the maximum size of a key or password file, in bytes. A keystore from ethers is about 800.
const maxKeyFile = 4096

// LoadKey is OpenKey for a key that is not encrypted.
func LoadKey(path string) (Key, error) { return OpenKey(context.Background(), path, "") }

// OpenKey reads a key file in UTF-8 or UTF-16. If passwordPath is empty, the file must contain a key in
// ParseKey's format or the saved output of keygen. Otherwise it must be an Ethereum V3 keystore, and the first
// line of passwordPath is its password. A key file that other users can access is rejected; see ErrExposed.
//
// The password file may be UTF-8, UTF-16 or binary. If the password doesn't match, OpenKey also tries its NFKC
// form, which ethers uses, and the line's undecoded bytes.
//
// Either path may be a pipe, such as /dev/stdin, so call OpenKey only once. It waits for each pipe for up to
// a minute, or until ctx is canceled.
//
// Errors never include the key or the password. Those about an unusable key file wrap ErrExposed,
// global.ErrMalformed or an os error such as fs.ErrNotExist.
func OpenKey(ctx context.Context, path, passwordPath string) (Key, error) {
	if err := CheckKeyFile(path); err != nil {
		if passwordPath != "" && errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; to generate an encrypted key, run 'gossip-price keygen --out FILE --password-file FILE'", err)
		}
		return Key{}, err
	}
	k, err := readKey(ctx, path, passwordPath)
	if err != nil {
		return Key{}, fmt.Errorf("load key %s: %w", path, err)
	}
	return k, nil
}

func readKey(ctx context.Context, path, passwordPath string) (Key, error) {
	content, err := readSecret(ctx, path)
	if err != nil {
		return Key{}, err
	}
	text, err := global.ReadText(bytes.NewReader(content), maxKeyFile)
	if err != nil {
		return Key{}, fmt.Errorf("%w: want a text file containing a key of 64 hex digits", global.ErrMalformed)
	}
	switch encrypted := keystoreField.MatchString(text); {
	case !encrypted && passwordPath == "":
		return parseKeyFile(text)
	case !encrypted:
		return Key{}, fmt.Errorf("%w: a password is set, but the key is not encrypted; remove the password, or run "+
			"'gossip-price keygen --from FILE --out NEW_FILE --password-file FILE'", global.ErrMalformed)
	case passwordPath == "":
		return Key{}, fmt.Errorf("%w: the key is encrypted; give its password with "+
			"GP_KEYPASSWORD_FILE (node), GP_RELAYKEYPASSWORD_FILE (relay) or --password-file", global.ErrMalformed)
	}
	passwords, err := readPasswords(ctx, passwordPath, false)
	if err != nil {
		return Key{}, err
	}
	return decryptKey(text, passwords)
}

// SaveKey writes a key to a new file with mode 0600, which OpenKey can read with the same arguments. If
// passwordPath is set, the file is a V3 keystore. Like geth, SaveKey doesn't normalize the password. If the file
// exists, the error wraps fs.ErrExist.
func SaveKey(ctx context.Context, k Key, path, passwordPath string) error {
	if k.secret == nil {
		return errors.New("write key: only a local key can be saved")
	}
	content := fmt.Appendf(nil, "%x", k.Secret())
	if passwordPath != "" {
		passwords, err := readPasswords(ctx, passwordPath, true)
		if err != nil {
			return err
		}
		if content, err = encryptKey(k, passwords[0]); err != nil {
			return fmt.Errorf("encrypt key: %w", err)
		}
	}
	switch err := createKeyFile(path, append(content, '\n')); {
	case errors.Is(err, fs.ErrExist):
		return fmt.Errorf("write key: %w: %s", fs.ErrExist, path)
	case err != nil:
		return fmt.Errorf("create key: %w", err)
	}
	if err := CheckKeyFile(path); err != nil { // the file system may not support permissions
		return errors.Join(fmt.Errorf("create key: %w", err), os.Remove(path))
	}
	return nil
}

// LoadOrCreateKey reads a key file. If the file does not exist, it generates a key, writes it with mode 0600
// and sets created. It never overwrites a file: if several processes race, one wins and the others load its
// key.
//
// It also removes group permissions from an existing file, because Kubernetes adds them every time it mounts
// a volume with fsGroup. It returns the same errors as LoadKey, or an os error.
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

// createKey generates and writes a key, or loads the existing one if another process wins the race.
func createKey(path string) (k Key, created bool, err error) {
	k, err = GenerateKey()
	if err != nil {
		return Key{}, false, err
	}
	switch err := SaveKey(context.Background(), k, path, ""); {
	case errors.Is(err, fs.ErrExist):
		k, err = LoadKey(path)
		return k, false, err
	case err != nil:
		return Key{}, false, err
	}
	return k, true, nil
}

// createKeyFile writes a temporary file and hard-links it into place. A crash therefore cannot leave a
// partial key, and a file created concurrently is not overwritten.
func createKeyFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), ".key-*") // created with mode 0600
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(tmp.Name()) }()
	_, err = tmp.Write(content)
	if err = errors.Join(err, tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	return os.Link(tmp.Name(), path)
}

// ErrExposed means that another user can read or write a key file. The rules are the same as PostgreSQL's. A
// file owned by the current user must have no group or world permissions. A file owned by root may be
// group-readable, as a Kubernetes secret with fsGroup is. A file owned by anyone else is rejected.
var ErrExposed = errors.New("key file is exposed")

// CheckKeyFile checks the type, size, owner and permissions of a key file or pipe without opening it. It
// follows symlinks, because Kubernetes mounts secrets as symlinks. Errors wrap ErrExposed,
// global.ErrMalformed or an os error.
func CheckKeyFile(path string) error {
	info, err := statSecret(path)
	if errors.Is(err, global.ErrMalformed) {
		return fmt.Errorf("check key file %s: %w", path, err)
	}
	if err != nil {
		return fmt.Errorf("check key file: %w", err)
	}
	if owner, known := ownerOf(info); known && !isAnonymous(path, info) {
		return checkAccess(info.Mode().Perm(), owner, os.Geteuid(), path)
	}
	return nil
}

// removeGroupAccess makes a file private if the current user owns it. It leaves a world-accessible file
// unchanged, because that key may have leaked.
func removeGroupAccess(path string) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Mode()&modeWorld != 0 {
		return
	}
	if owner, known := ownerOf(info); known && owner == os.Geteuid() {
		_ = os.Chmod(path, info.Mode().Perm()&^modeOthers) // on failure, LoadKey still rejects the file
	}
}

// Permission masks, and root's user ID.
const (
	modeWorld         = 0o007 // any world access
	modeOthers        = 0o077 // any group or world access
	modeUnsafeForRoot = 0o037 // modeOthers, except for group read
	root              = 0     // user ID
)

// checkAccess enforces the rules described at ErrExposed. Its errors include the command that fixes the
// problem.
func checkAccess(mode fs.FileMode, owner, user int, path string) error {
	switch {
	case owner == user && mode&modeOthers != 0:
		return fmt.Errorf("%w: mode %04o is too permissive; chmod 600 %s", ErrExposed, mode, path)
	case owner == root && mode&modeUnsafeForRoot != 0:
		return fmt.Errorf("%w: mode %04o is too permissive; as root: chmod 640 %s", ErrExposed, mode, path)
	case owner != user && owner != root:
		return fmt.Errorf("%w: owned by user %d, so run as that user or change the owner; as root: chown %d %s",
			ErrExposed, owner, user, path)
	}
	return nil
}

// labeledKey matches the key in the output of keygen, with or without --json.
var labeledKey = regexp.MustCompile(`(?im)(?:^\s*private key:?\s+|"private_key"\s*:\s*")(\w+)`)

var bareKey = regexp.MustCompile(`[[:xdigit:]]{64}`)

func parseKeyFile(text string) (Key, error) {
	labeled := labeledKey.FindStringSubmatch(text)
	keys := bareKey.FindAllString(text, -1)
	switch {
	case labeled != nil && len(keys) > 1: // ambiguous: the unlabeled key may be the newer one
		return Key{}, fmt.Errorf("%w: file contains %d keys, want one", global.ErrMalformed, len(keys))
	case labeled != nil:
		return ParseKey(labeled[1])
	case strings.Contains(text, "address"):
		const hint = "use a file written by 'gossip-price keygen --out FILE'"
		return Key{}, fmt.Errorf("%w: file has an address but no plaintext key; %s", global.ErrMalformed, hint)
	default:
		return ParseKey(text)
	}
}
