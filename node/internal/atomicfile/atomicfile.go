//go:build !windows

// Package atomicfile replaces a file so that a reader finds either the old or the new content, even after a crash. It
// may use only renameio.
package atomicfile

import (
	"io/fs"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// The options of Write.
var (
	IgnoreUmask         = renameio.IgnoreUmask()
	ExistingPermissions = renameio.WithExistingPermissions()
)

// Write replaces a file. The new file belongs to the current user, and has the permissions perm (before the umask).
//
// It differs from renameio.WriteFile, which would keep the old file's permissions, and would write to /tmp first,
// where the file gets the wrong group and SELinux label.
func Write(path string, data []byte, perm fs.FileMode, options ...renameio.Option) error {
	options = append(options, renameio.WithPermissions(perm), renameio.WithTempDir(filepath.Dir(path)))
	file, err := renameio.NewPendingFile(path, options...)
	if err != nil {
		return err
	}
	defer func() { _ = file.Cleanup() }()
	if _, err := file.Write(data); err != nil {
		return err
	}
	return file.CloseAtomicallyReplace()
}
