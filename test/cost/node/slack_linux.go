package main

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// init sets the same timer slack as the gossip-price command.
func init() { //nolint:gochecknoinits // main.go also builds on other systems, which have no timer slack
	if must(unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)) == int(50*time.Microsecond) {
		check(unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0, 0, 0))
		check(syscall.Exec(must(os.Executable()), os.Args, os.Environ()))
	}
}
