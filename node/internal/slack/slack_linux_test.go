package slack_test

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gossip-price/gossip-price/node/internal/slack"
)

func ownSlack() time.Duration {
	current, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0) // the tests compare it
	return time.Duration(current)
}

// lockThread gives the test a thread of its own, with a slack.
func lockThread(t *testing.T, with time.Duration) {
	t.Helper()
	runtime.LockOSThread() // the thread ends with the test
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(with), 0, 0, 0); err != nil {
		t.Skip("this system has no timer slack:", err)
	}
}

func TestOperatorsSlackStays(t *testing.T) { //nolint:paralleltest // the threads are those of all tests
	const chosen = 10 * time.Microsecond
	lockThread(t, chosen)
	slack.Widen()
	if got := ownSlack(); got != chosen {
		t.Errorf("the slack is %v, want %v", got, chosen)
	}
}

// The runtime's monitor thread is older than any call, so it can't inherit the slack.
func TestWidenReachesOlderThreads(t *testing.T) { //nolint:paralleltest // the threads are those of all tests
	const kernelDefault = 50 * time.Microsecond
	lockThread(t, kernelDefault)
	var started, checked sync.WaitGroup
	widened := make(chan struct{})
	for range 4 {
		started.Add(1)
		checked.Go(func() {
			runtime.LockOSThread()
			_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(kernelDefault), 0, 0, 0) // lockThread has tried it
			started.Done()
			<-widened
			if got := ownSlack(); got != time.Millisecond {
				t.Errorf("the slack of a thread is %v", got)
			}
		})
	}
	started.Wait()
	slack.Widen()
	close(widened)
	checked.Wait()
}
