// Package file opens and migrates a node's SQLite files: the journal and the embedded database. It may use the SQLite
// driver and the disk, but knows nothing about the rows in the files.
//
// Each file has a schema version. An older file is migrated in a single transaction, so an interrupted
// migration changes nothing. A file that a later version has changed incompatibly is rejected and left
// untouched.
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

// Open opens a file in WAL mode with a sync on every commit, creating the file and its directory if
// necessary. Transactions take the write lock up front, so they never need a retry to upgrade a read lock.
// Errors wrap global.ErrSchema if the file belongs to another program or an incompatible later version.
func Open(ctx context.Context, path string, kind Kind, pragmas ...string) (*sql.DB, error) {
	path, err := resolve(path)
	if err != nil {
		return nil, fmt.Errorf("resolve path: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("create directory: %w", err)
	}
	if err := kind.Check(ctx, path); err != nil {
		return nil, err
	}
	createIfMissing(path)
	pragmas = append(pragmas,
		"temp_store(MEMORY)", // containers may have no temporary directory
		"fullfsync(1)",       // on macOS, a plain fsync leaves the data in the drive's cache
	)
	if kind.hasReaders {
		// The WAL file persists after the node exits and must be empty by then. Stale pages would corrupt a
		// restored backup.
		pragmas = append(pragmas, "journal_size_limit(0)")
	}
	// The driver applies _pragma before _journal_mode and _synchronous.
	db, err := kind.connect(dsn(path, url.Values{
		"_pragma": pragmas, "_journal_mode": {"WAL"}, "_synchronous": {"FULL"}, "_txlock": {"immediate"},
	}))
	if err != nil {
		return nil, err
	}
	if err := kind.migrate(ctx, db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// createIfMissing creates an empty file that only its owner can access. SQLite gives the -wal and -shm files
// the same mode. Errors are ignored, because SQLite reports them when it opens the file.
func createIfMissing(path string) {
	// An existing file must not be opened here: closing it would release this process's locks on it.
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return
	}
	_ = file.Close()
	syncParents(filepath.Dir(path))
}

// syncParents syncs the ancestors of dir. SQLite only syncs the directory that contains its file, so a power
// failure could lose a newly created directory with all its contents. Errors are ignored, because not every
// system lets every user sync a directory.
func syncParents(dir string) {
	for dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		if parent, err := os.Open(dir); err == nil {
			_ = parent.Sync()
			_ = parent.Close()
		}
	}
}

// Check returns an error that wraps global.ErrSchema if this program can't use the file. Unlike Open, it
// never modifies the file: even closing a writable connection checkpoints the WAL of a killed process. A file
// that is inaccessible, locked or corrupt is left for Open to report.
func (k Kind) Check(ctx context.Context, path string) error {
	path, err := resolve(path)
	if err != nil {
		return nil // left for Open to report
	}
	options := url.Values{"mode": {"ro"}}
	wal, err := os.Stat(path + walSuffix)
	if err != nil || wal.Size() == 0 {
		options.Set("immutable", "1") // otherwise SQLite creates -wal and -shm files
	}
	db, err := sql.Open("sqlite", dsn(path, options))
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

// resolve returns the absolute path with symbolic links resolved, because SQLite puts the -wal and -shm files
// next to a link's target.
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

func dsn(path string, options url.Values) string {
	return "file:" + (&url.URL{Path: path}).EscapedPath() + "?" + options.Encode()
}
