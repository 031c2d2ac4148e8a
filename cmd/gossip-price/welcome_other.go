//go:build !linux && !darwin

package main

// isForeground assumes the foreground: background jobs are only detected on Linux and macOS.
func isForeground() bool { return true }
