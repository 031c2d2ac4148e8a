package main

import (
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// widenTimerSlack lets Linux fire this process's timers up to a millisecond late.
//
// While any goroutine is running, the Go runtime's sysmon thread sleeps for 20 µs at a time. With one pair,
// those wake-ups add a third to a node's CPU time, and the slack avoids most of them. A thread can only set
// its own slack, and sysmon starts before main, so the program sets the slack and re-executes itself: every
// thread then inherits it. A slack chosen by the operator, such as systemd's TimerSlackNSec, is left alone.
// If any step fails, the node just uses more CPU.
func widenTimerSlack() {
	const kernelDefault, wanted = 50 * time.Microsecond, time.Millisecond
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if timerSlack() != kernelDefault {
		return
	}
	// Executing /proc/self/exe would rename the process to "exe", so use the name it was started with.
	path, err := exec.LookPath(os.Args[0])
	if err != nil || !isThisProgram(path) {
		return
	}
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(wanted), 0, 0, 0)
	if timerSlack() != wanted { // the program would re-execute itself forever
		return
	}
	// Go raises the open-file limit at startup. Exec lowers it again, and leaves it low if it fails. Go has then
	// forgotten the original limit, so child processes inherit the raised one.
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		_ = syscall.Exec(path, os.Args, os.Environ())
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files)
	}
}

// timerSlack returns the calling thread's timer slack, or 0 if the system doesn't support it.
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
