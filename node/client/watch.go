package client

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// watch is what a follower knows about one pair.
type watch struct {
	pair     string
	round    time.Time // of the last price, or zero
	deadline deadline  // by which the caller must get a new price or an ErrStale
	problem  error     // why the node gave no fresh price, or nil if that isn't known

	needsFetch bool      // the node may have a price that the subscription won't send
	fetchedAt  time.Time // when the last request began
}

func (w *watch) hasHadPrice() bool { return !w.round.IsZero() }

func (w *watch) isOverdue() bool { return w.deadline.remaining() < 0 }

// staleError returns the ErrStale that reports the pair, with the problem as its cause.
func (w *watch) staleError() error {
	cause, _ := errors.AsType[*clientError](w.problem)
	cause = cmp.Or(cause, errorf(ErrStale, "no newer one has arrived in time, and the reason isn't known yet"))
	detail := fmt.Errorf("the %s price is stale or missing: %w", w.pair, cause.detail)
	return &clientError{kind: ErrStale, halted: cause.halted, detail: detail}
}

// deadline passes when either of the machine's clocks says so.
type deadline struct {
	wall      time.Time // can be set back
	monotonic time.Time // can stop while the machine sleeps
}

func deadlineAt(t time.Time) deadline {
	now, wall := time.Now(), t.Round(0)
	return deadline{wall: wall, monotonic: now.Add(wall.Sub(now))}
}

func (d deadline) remaining() time.Duration { return min(time.Until(d.wall), time.Until(d.monotonic)) }
