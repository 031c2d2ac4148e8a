package main

import (
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// widenTimerSlack lets Linux fire the timers of this process up to a millisecond late.
//
// While any goroutine runs, the Go runtime's monitor thread sleeps for 20 µs at a time. With one pair, those
// wake-ups add a third to a node's CPU time, and the slack prevents most of them. A thread can only set its own
// slack, and the monitor is older than main, so the program sets the slack and executes itself again: every
// thread then inherits it. A slack that the operator chose, such as systemd's TimerSlackNSec, is left alone.
// If a step fails, the node just uses more CPU.
func widenTimerSlack() {
	const kernelDefault, wanted = 50 * time.Microsecond, time.Millisecond
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if timerSlack() != kernelDefault {
		return
	}
	// Executing /proc/self/exe would rename the process to "exe", so use the name that it was started by.
	path, err := exec.LookPath(os.Args[0])
	if err != nil || !isThisProgram(path) {
		return
	}
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(wanted), 0, 0, 0)
	if timerSlack() == wanted { // otherwise the program would execute itself forever
		_ = syscall.Exec(path, os.Args, os.Environ())
	}
}

// timerSlack returns the slack of the calling thread, or 0 if the system has none.
func timerSlack() time.Duration {
	slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return time.Duration(slack)
}

func isThisProgram(path string) bool {
	named, err := os.Stat(path)
	if err != nil {
		return false
	}
	running, err := os.Stat("/proc/self/exe")
	return err == nil && os.SameFile(named, running)
}
