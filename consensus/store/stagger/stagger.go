// Package stagger decides which node writes to a database when (rules 8.2 and 8.3). It may use consensus, but does no I/O
// and reads no clock.
package stagger

import "time"

const (
	// maxGap is ample for a SELECT and an INSERT.
	maxGap = 2 * time.Second
	// signingTime is ample for fetching and signing a round's prices.
	signingTime = 5 * time.Second
)

// Gap returns the time between two consecutive writers, such that all members and non-members start within spread.
func Gap(members int, spread time.Duration) time.Duration {
	return min(maxGap, spread/time.Duration(members+1))
}

// Offset returns how long after a multiple of its length a flush window begins.
//
// Rounds and the settle period are usually multiples of that length. Without an offset, every price would become
// due a moment after a flush, and wait for the next one. The offset allows for signing, but takes at most a sixth of a
// short window. With four members and 30 s windows, the gap is 2 s and the offset 5 s.
func Offset(members int, window time.Duration) time.Duration {
	gap := Gap(members, window/2)
	return min(signingTime, window/6).Truncate(gap) + gap/2
}
