//go:build !linux && !darwin

package global

import "errors"

// FreeSpace returns errors.ErrUnsupported.
func FreeSpace(string) (uint64, error) { return 0, errors.ErrUnsupported }

// CheckWritable always returns nil, because this platform can't test access without writing.
func CheckWritable(string) error { return nil }
