package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// walHeaderBytes is the size of the WAL file header.
const walHeaderBytes = 32

// files is a snapshot of the metadata of a database and its auxiliary files. Missing files are nil.
type files struct {
	path     string // the database's path, with symbolic links resolved
	database fs.FileInfo
	wal      fs.FileInfo
	shm      fs.FileInfo
	rollback fs.FileInfo
}

// statFiles takes a snapshot of the files at path. It fails unless path is a non-empty regular file.
func statFiles(path string) (files, error) {
	path, err := resolve(path)
	if err != nil {
		return files{}, err
	}
	database, err := os.Stat(path)
	switch {
	case err != nil:
		return files{}, err
	case database.IsDir():
		return files{}, fmt.Errorf("is a directory; expected a file such as %s", filepath.Join(path, "prices.db"))
	case !database.Mode().IsRegular():
		return files{}, errors.New("not a regular file; save the data to a file first")
	case database.Size() == 0: // SQLite would delete the WAL of an empty file
		return files{}, errNoTables
	}
	found := files{path: path, database: database}
	found.wal, err = os.Stat(path + walSuffix)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return files{}, err
	}
	found.shm, _ = os.Stat(path + shmSuffix)
	found.rollback, _ = os.Stat(path + rollbackSuffix)
	return found, nil
}

// canUseLocks reports whether a reader can use SQLite's locking without modifying any file.
func (f files) canUseLocks() bool {
	if f.wal == nil || f.shm == nil {
		return false
	}
	if f.wal.Size() == walHeaderBytes { // if the writer was killed, SQLite retries for 10 s and then fails
		return false
	}
	// SQLite changes the mode of an empty WAL to match the database. A read-only WAL would lock the node out.
	return f.wal.Mode() == f.database.Mode()
}

// haveChanged reports whether the database or its WAL was modified, created or replaced since statFiles.
func (f files) haveChanged() bool {
	after, err := statFiles(f.path)
	return err != nil || !isUnchanged(f.database, after.database) || !isUnchanged(f.wal, after.wal)
}

func isUnchanged(before, after fs.FileInfo) bool {
	if before == nil || after == nil {
		return before == after
	}
	return os.SameFile(before, after) && before.Size() == after.Size() && before.ModTime().Equal(after.ModTime())
}

// removeStrayWAL cleans up after a rare race. If another program deletes the WAL just before a reader opens
// it, SQLite creates an empty WAL that is owned by the reader, which the node can't write to.
func removeStrayWAL(path string) {
	f, err := statFiles(path)
	if err != nil || f.wal == nil || f.wal.Size() > 0 {
		return
	}
	isInUse := f.shm != nil
	if isOwn(f.wal) && !isOwn(f.database) && !isInUse {
		_ = os.Remove(path + walSuffix) // if this fails, the reader can't have created the file
	}
}
