package slack

import (
	"time"

	"golang.org/x/sys/unix"
)

const (
	kernelDefault = 50 * time.Microsecond
	wanted        = time.Millisecond
)

// Widen gives the slack to all threads of the process, and later threads inherit it. A slack that the
// operator has set stays, such as systemd's TimerSlackNSec. If the system refuses, the node only takes more
// CPU time.
func Widen() {
	current, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err == nil && time.Duration(current) == kernelDefault {
		widenAllThreads()
	}
}
