//go:build linux || darwin

package main

import "golang.org/x/sys/unix"

// isForeground reports whether the process is in the foreground of the terminal on stdin, unlike a job
// started with 'gossip-price &'.
func isForeground() bool {
	group, err := unix.IoctlGetInt(unix.Stdin, unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}
