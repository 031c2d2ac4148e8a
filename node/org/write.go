package org

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

const (
	// The containers run as a different user, so their copy must be world-readable.
	mountedMode    fs.FileMode = 0o644
	mountedDirMode fs.FileMode = 0o755
)

// LockFile exists in a directory while it is being changed.
const LockFile = ".change.lock"

// lockDir prevents concurrent changes. If two started from the same roster, one would be lost.
func lockDir(dir string) (unlock func(), err error) {
	path := filepath.Join(dir, LockFile)
	err = textfile.Create(dir, textfile.Secret(LockFile, ""))
	switch {
	case errors.Is(err, fs.ErrExist):
		return nil, fmt.Errorf("another change is in progress; if not, delete %s and copy %s to %s: %w",
			path, rosterFile, mountedRoster, fs.ErrExist)
	case errors.Is(err, fs.ErrNotExist):
		return nil, notOrgDirError(dir, fs.ErrNotExist)
	case err != nil:
		return nil, err
	}
	return func() { _ = os.Remove(path) }, nil // the next change reports a stale lock
}

// edit is the new content of a file.
type edit struct {
	name      string
	text      string
	mustBeNew bool // the file contains a key, so never overwrite it
}

// applyEdits writes the files in order. On error, it rolls back the ones already written.
func applyEdits(dir string, edits []edit) error {
	var undos []func() error
	for _, e := range edits {
		undo, err := e.apply(dir)
		if err != nil {
			return errors.Join(fmt.Errorf("write %s: %w", e.name, err), undoAll(undos))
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

func (e edit) apply(dir string) (undo func() error, err error) {
	path := filepath.Join(dir, e.name)
	remove := func() error { return os.Remove(path) }
	if e.mustBeNew {
		return remove, textfile.Create(dir, textfile.Secret(e.name, e.text))
	}
	if e.name == mountedRoster { // always the last edit, so it is never undone
		return remove, writeMounted(path, e.text)
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	former, err := os.ReadFile(target)
	if err != nil {
		return nil, err
	}
	restore := func() error { return replaceFile(target, former) }
	return restore, replaceFile(target, []byte(e.text))
}

func writeMounted(path, text string) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, mountedDirMode); err != nil {
		return err
	}
	if err := os.Chmod(dir, mountedDirMode); err != nil { // override the umask
		return err
	}
	return atomicfile.Write(path, []byte(text), mountedMode, atomicfile.IgnoreUmask)
}

// replaceFile replaces a file atomically, so that nodes never read a partial file. It keeps the file's permissions
// regardless of the umask, because the nodes may run as a different user.
func replaceFile(path string, content []byte) error {
	return atomicfile.Write(path, content, 0o600, atomicfile.ExistingPermissions)
}
