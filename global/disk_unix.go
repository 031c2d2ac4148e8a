//go:build linux || darwin

package global

import (
	"fmt"
	"syscall"
)

// FreeSpace returns the number of bytes available to this process on the volume that contains dir.
func FreeSpace(dir string) (uint64, error) {
	var stat syscall.Statfs_t
	if err := syscall.Statfs(dir, &stat); err != nil {
		return 0, fmt.Errorf("read free space of %s: %w", dir, err)
	}
	return stat.Bavail * uint64(stat.Bsize), nil
}

// CheckWritable returns an error if this process can't create files in dir. It doesn't write anything.
func CheckWritable(dir string) error {
	// Bits of access(2).
	const (
		enter = 1
		write = 2
	)
	if err := syscall.Access(dir, write|enter); err != nil {
		return fmt.Errorf("write to directory %s: %w", dir, err)
	}
	return nil
}
