package textfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

// lockFile exists in a directory while it is being changed.
const lockFile = ".change.lock"

// ErrLocked means that a directory has the lock file.
var ErrLocked = errors.New("another change is in progress")

// Lock prevents concurrent changes to a directory. If two started from the same roster, one would be lost. The error
// wraps ErrLocked if the directory is locked, and fs.ErrNotExist if it is missing.
func Lock(dir string) (unlock func(), err error) {
	path := filepath.Join(dir, lockFile)
	if err := Secret(lockFile, "").create(path); errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%w; if not, delete %s", ErrLocked, path)
	} else if err != nil {
		return nil, fmt.Errorf("lock the network's directory %s: %w", dir, err)
	}
	return func() { _ = os.Remove(path) }, nil // the next change reports a stale lock
}

// Write writes all of the files in dir, in order, or none of them. It overwrites nothing except with a Replacement, and
// does that atomically, so that a running node never reads part of a file.
func Write(dir string, files ...File) error {
	var undos []func() error
	for _, f := range files {
		undo, err := f.write(filepath.Join(dir, f.Name))
		if err != nil {
			return errors.Join(err, undoAll(undos))
		}
		undos = append(undos, undo)
	}
	return nil
}

// undoAll stops at the first error, so that keys are not deleted while the roster still lists them.
func undoAll(undos []func() error) error {
	for _, undo := range slices.Backward(undos) {
		if err := undo(); err != nil {
			return fmt.Errorf("roll back (the change remains partially applied): %w", err)
		}
	}
	return nil
}

func (f File) write(path string) (undo func() error, err error) {
	remove := func() error { return os.RemoveAll(path) }
	if !f.replaces {
		return remove, f.create(path)
	}
	// A container couldn't follow a link, and the directory of its target must not be opened to every user.
	if target, err := filepath.EvalSymlinks(path); err == nil && !f.isMounted {
		path = target
	}
	former, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return remove, f.replace(path, []byte(f.Text))
	case err != nil:
		return nil, err
	}
	restore := func() error { return f.replace(path, former) }
	return restore, f.replace(path, []byte(f.Text))
}

func (f File) create(path string) error {
	if f.Mode.IsDir() {
		return os.Mkdir(path, f.Mode.Perm())
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.Mode)
	if err != nil {
		return err
	}
	_, err = out.WriteString(f.Text)
	if err := errors.Join(err, out.Sync(), out.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

func (f File) replace(path string, content []byte) (err error) {
	permissions := atomicfile.ExistingPermissions // regardless of the umask, because the nodes may run as another user
	if f.isMounted {
		dir, mode := filepath.Dir(path), PublicDir.Perm()
		permissions, err = atomicfile.IgnoreUmask, errors.Join(os.MkdirAll(dir, mode), os.Chmod(dir, mode))
	}
	if err == nil {
		err = atomicfile.Write(path, content, f.Mode, permissions)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
