package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// logHeaderBytes is the size of a log before its first page.
const logHeaderBytes = 32

// files describes a database and the files beside it at one moment. Those that are missing are nil.
type files struct {
	path     string // of the database, without symbolic links
	database fs.FileInfo
	log      fs.FileInfo
	index    fs.FileInfo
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
	case database.Size() == 0: // SQLite would delete the log of such a file
		return files{}, errNoTables
	}
	found := files{path: path, database: database}
	found.log, err = os.Stat(path + logSuffix)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return files{}, err
	}
	found.index, _ = os.Stat(path + indexSuffix)
	found.rollback, _ = os.Stat(path + rollbackSuffix)
	return found, nil
}

// haveLocks reports whether a reader can use SQLite's locks, and leave all files as they are.
func (f files) haveLocks() bool {
	if f.log == nil || f.index == nil {
		return false
	}
	if f.log.Size() == logHeaderBytes { // if its writer was killed, SQLite tries for 10 s and fails
		return false
	}
	// SQLite gives an empty log the mode of the database. A read-only log would lock the node out.
	return f.log.Mode() == f.database.Mode()
}

// haveChanged reports whether the database or its log were written, made or replaced since statFiles.
func (f files) haveChanged() bool {
	after, err := statFiles(f.path)
	return err != nil || !isUnchanged(f.database, after.database) || !isUnchanged(f.log, after.log)
}

func isUnchanged(before, after fs.FileInfo) bool {
	if before == nil || after == nil {
		return before == after
	}
	return os.SameFile(before, after) && before.Size() == after.Size() && before.ModTime().Equal(after.ModTime())
}

// removeStrayLog undoes a rare race. Another program may delete the log just before a reader opens it. SQLite
// then makes an empty one that belongs to the reader, and that the node can't write.
func removeStrayLog(path string) {
	f, err := statFiles(path)
	if err != nil || f.log == nil || f.log.Size() > 0 {
		return
	}
	isInUse := f.index != nil
	if isOwn(f.log) && !isOwn(f.database) && !isInUse {
		_ = os.Remove(path + logSuffix) // a reader that can't remove the log has not made it
	}
}
