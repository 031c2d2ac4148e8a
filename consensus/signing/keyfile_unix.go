//go:build unix

package signing

import (
	"io/fs"
	"os"
	"regexp"
	"strconv"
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

var descriptorPath = regexp.MustCompile(`^/dev/stdin$|^/(?:dev|proc/self)/fd/(\d{1,9})$`)

// openSecret opens a file for reading. It duplicates an inherited pipe or socket instead, because Linux can't
// reopen a socket or another user's pipe.
func openSecret(path string) (*os.File, error) {
	match := descriptorPath.FindStringSubmatch(path)
	if info, err := os.Stat(path); match == nil || err != nil || info.Mode().IsRegular() {
		return os.Open(path)
	}
	inherited, _ := strconv.Atoi(match[1]) // 0 for /dev/stdin
	fd, err := syscall.Dup(inherited)
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	return os.NewFile(uintptr(fd), path), nil
}
