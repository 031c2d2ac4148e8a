//go:build linux || darwin

package health

import (
	"fmt"
	"syscall"
)

// FreeSpace returns how many bytes this process may still write to the disk of a folder.
func FreeSpace(folder string) (uint64, error) {
	var stat syscall.Statfs_t
	if err := syscall.Statfs(folder, &stat); err != nil {
		return 0, fmt.Errorf("read free space of %s: %w", folder, err)
	}
	return stat.Bavail * uint64(stat.Bsize), nil
}

// CheckWritable returns an error if this process can't make files in a folder. It makes none.
func CheckWritable(folder string) error {
	// Bits of access(2).
	const (
		enter = 1
		write = 2
	)
	if err := syscall.Access(folder, write|enter); err != nil {
		return fmt.Errorf("write to folder %s: %w", folder, err)
	}
	return nil
}
