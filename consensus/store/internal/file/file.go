// Package file opens the SQLite files of a node: its journal, and the price store that needs no server.
//
// The tables of a file have a version. A program brings a file of an earlier version up to its own, step by
// step, in one transaction: a step that is interrupted has changed nothing. It refuses a file that a later
// version has changed in a way that it can't follow, and leaves it as it is.
package file

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/gossip-price/gossip-price/global"
)

// Open opens a file in WAL mode, synced at each commit, and makes it, with its folder, where there is none.
// Transactions take the write lock when they begin, so that they never have to be repeated for want of it.
// Errors wrap global.ErrSchema for a file of another program or of a later version.
func Open(ctx context.Context, path string, kind Kind, pragmas ...string) (*sql.DB, error) {
	path, err := resolve(path)
	if err != nil {
		return nil, fmt.Errorf("resolve path: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("make folder: %w", err)
	}
	if err := kind.Check(ctx, path); err != nil {
		return nil, err
	}
	createIfMissing(path)
	pragmas = append(pragmas, "temp_store(MEMORY)") // containers may have no folder for temporary files
	if kind.hasReaders {
		// The WAL outlives the node, and must be empty then: its pages would damage a backup that is restored.
		pragmas = append(pragmas, "journal_size_limit(0)")
	}
	// The pragmas come before the modes.
	db, err := kind.connect(address(path, url.Values{
		"_pragma": pragmas, "_journal_mode": {"WAL"}, "_synchronous": {"FULL"}, "_txlock": {"immediate"},
	}))
	if err != nil {
		return nil, err
	}
	if err := kind.update(ctx, db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// createIfMissing makes an empty file that only its owner can read. SQLite gives the same mode to the files
// beside it, and reports the error if there is no file afterwards.
func createIfMissing(path string) {
	// An existing file must not be opened here: closing it would release this process's locks on it.
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return
	}
	_ = file.Close()
	syncParents(filepath.Dir(path))
}

// syncParents syncs the folders above one. SQLite syncs only the folder of its file. If that folder is new
// too, a loss of power could remove it with all its content. Errors are ignored, because not every system
// lets every user sync a folder.
func syncParents(folder string) {
	for folder != filepath.Dir(folder) {
		folder = filepath.Dir(folder)
		if parent, err := os.Open(folder); err == nil {
			_ = parent.Sync()
			_ = parent.Close()
		}
	}
}

// Check returns an error that wraps global.ErrSchema if this program can't use a file. It changes nothing,
// which Open can't promise: SQLite changes even a file that it only closes, for it moves the WAL of a killed
// process into it. A file that can't be reached, or is in use or damaged, is left to Open.
func (k Kind) Check(ctx context.Context, path string) error {
	path, err := resolve(path)
	if err != nil {
		return nil // there is no file
	}
	options := url.Values{"mode": {"ro"}}
	wal, err := os.Stat(path + walSuffix)
	if err != nil || wal.Size() == 0 {
		options.Set("immutable", "1") // otherwise SQLite makes files beside it
	}
	db, err := sql.Open("sqlite", address(path, options))
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	_, err = k.usableVersion(ctx, db)
	if errors.Is(err, global.ErrSchema) {
		return err
	}
	return nil
}

// resolve returns the path at which SQLite makes its files beside the file: that of the target of a symbolic
// link.
func resolve(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	target, err := filepath.EvalSymlinks(path)
	if errors.Is(err, os.ErrNotExist) {
		return path, nil
	}
	return target, err
}

func address(path string, options url.Values) string {
	return "file:" + (&url.URL{Path: path}).EscapedPath() + "?" + options.Encode()
}
