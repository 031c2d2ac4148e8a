//go:build unix

package signing

import (
	"io/fs"
	"syscall"
)

// ownerOf returns the user ID of the file's owner.
func ownerOf(info fs.FileInfo) (user int, known bool) {
	stat, known := info.Sys().(*syscall.Stat_t)
	if !known {
		return 0, false
	}
	return int(stat.Uid), true
}
