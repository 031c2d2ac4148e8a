package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// walHeaderBytes is the size of a WAL before its first page.
const walHeaderBytes = 32

// files describes a database and the files beside it at one moment. Those that are missing are nil.
type files struct {
	path     string // of the database, without symbolic links
	database fs.FileInfo
	wal      fs.FileInfo
	shm      fs.FileInfo
	rollback fs.FileInfo
}

// statFiles returns an error if there can be no database at a path.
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
		return files{}, fmt.Errorf("it is a folder; want a file, such as %s", filepath.Join(path, "prices.db"))
	case !database.Mode().IsRegular():
		return files{}, errors.New("it is a pipe or a device; save its content to a file first")
	case database.Size() == 0: // SQLite would delete the WAL of such a file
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

// canUseLocks reports whether a reader can use SQLite's locks, and leave all files as they are.
func (f files) canUseLocks() bool {
	if f.wal == nil || f.shm == nil {
		return false
	}
	if f.wal.Size() == walHeaderBytes { // if its writer was killed, SQLite tries for 10 s and fails
		return false
	}
	// SQLite gives an empty WAL the mode of the database. A read-only WAL would lock the node out.
	return f.wal.Mode() == f.database.Mode()
}

// haveChanged reports whether the database or its WAL were written, made or replaced since statFiles.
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

// removeStrayWAL undoes a rare race. Another program may delete the WAL just before a reader opens it. SQLite
// then makes an empty one that belongs to the reader, and that the node can't write.
func removeStrayWAL(path string) {
	f, err := statFiles(path)
	if err != nil || f.wal == nil || f.wal.Size() > 0 {
		return
	}
	isInUse := f.shm != nil
	if isOwn(f.wal) && !isOwn(f.database) && !isInUse {
		_ = os.Remove(path + walSuffix) // a reader that can't remove the WAL has not made it
	}
}
