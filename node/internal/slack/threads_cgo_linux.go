package slack

// A thread can only set its own slack, and syscall.AllThreadsSyscall refuses to work in a program with C
// code. So each thread gets a signal, whose handler sets it.

/*
#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>

static unsigned long slack;

static void set_slack(int number) {
	int interrupted = errno;
	prctl(PR_SET_TIMERSLACK, slack, 0, 0, 0);
	errno = interrupted;
}

static int handle(int number, unsigned long nanoseconds) {
	slack = nanoseconds;
	struct sigaction action = {.sa_handler = set_slack, .sa_flags = SA_ONSTACK | SA_RESTART};
	return sigaction(number, &action, 0);
}
*/
import "C"

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// spareSignal is a real-time signal that neither Go nor a C library uses.
const spareSignal = 57

func widenAllThreads() {
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil || C.handle(spareSignal, C.ulong(wanted)) != 0 {
		return
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		_ = unix.Tgkill(os.Getpid(), id, spareSignal) // the thread may have ended
	}
}
