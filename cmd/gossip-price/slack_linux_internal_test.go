package main

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gossip-price/gossip-price/test/skip"
)

// TestFailedReexecKeepsOpenFileLimit runs in a child process that starts with a low soft limit, which Go raises.
func TestFailedReexecKeepsOpenFileLimit(t *testing.T) {
	t.Parallel()
	if os.Getenv("TEST_LOWFILELIMIT") == "" {
		child := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -Sn 64 && exec "$@"`, "sh",
			os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "TEST_LOWFILELIMIT=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("the child process failed: %v\n%s", err, out)
		}
		return
	}

	runtime.LockOSThread() // the slack belongs to a thread
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(50*time.Microsecond), 0, 0, 0); err != nil {
		skip.Unavailablef(t, "this system has no timer slack: %v", err)
	}
	os.Args = append(os.Args, strings.Repeat("x", 8<<20)) // too long, so execve fails
	before := openFileLimit(t)
	widenTimerSlack()
	if slack := timerSlack(); slack != time.Millisecond {
		t.Fatalf("the timer slack is %s, want 1ms: the program didn't try to re-execute itself", slack)
	}
	if after := openFileLimit(t); after != before {
		t.Errorf("the open-file limit is %+v after the failed re-exec, want %+v", after, before)
	}
}

func openFileLimit(t *testing.T) syscall.Rlimit {
	t.Helper()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	return limit
}
