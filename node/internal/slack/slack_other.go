//go:build !linux

package slack

// Widen does nothing: only Linux has this setting.
func Widen() {}
