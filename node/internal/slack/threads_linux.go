//go:build !cgo

package slack

import (
	"syscall"

	"golang.org/x/sys/unix"
)

func widenAllThreads() {
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(wanted), 0)
}
