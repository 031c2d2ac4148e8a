//go:build !unix

package file

import "io/fs"

// isOwn always returns false, because file ownership is not available on this system.
func isOwn(fs.FileInfo) bool { return false }
