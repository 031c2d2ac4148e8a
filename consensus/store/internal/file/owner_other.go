//go:build !unix

package file

import "io/fs"

// isOwn can't tell the owner of a file on this system.
func isOwn(fs.FileInfo) bool { return false }
