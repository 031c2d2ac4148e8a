// Package slack lets Linux fire the timers of the process up to a millisecond late.
//
// While any goroutine runs, Go's runtime has a monitor thread sleep for 20 µs again and again. These wake-ups
// take a seventh of a node's CPU time, and the runtime has no setting for them. With the slack most of them
// don't happen. No wait of a node is so exact that it would notice.
package slack
