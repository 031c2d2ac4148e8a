package main

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// init sets the same timer slack as the gossip-price command. This file is not copied into builds of other
// commits, so that each commit is measured with the slack that its own command uses.
func init() { //nolint:gochecknoinits // main.go can't call into a file that older commits don't have
	if must(unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)) == int(50*time.Microsecond) {
		check(unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0, 0, 0))
		check(syscall.Exec(must(os.Executable()), os.Args, os.Environ()))
	}
}
