package client

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// watch is what a stream knows about one pair.
type watch struct {
	pair   string
	maxAge time.Duration

	state   watchState
	failure *clientError // why there is no fresh price, unless the state is live
	round   time.Time    // of the last price, or zero

	// The price expires when either clock says so.
	wallExpiry      time.Time // the wall clock can be set back
	monotonicExpiry time.Time // the monotonic clock can stop while the machine sleeps

	isBehind  bool      // the node may have a price that the subscription won't send
	fetchedAt time.Time // when the last request began
}

type watchState int

const (
	live     watchState = iota // the caller has a price, or is waiting for the first one
	failed                     // a request found no fresh price, but the subscription may still have one
	reported                   // the caller knows that there is no fresh price
)

func newWatch(pair string, maxAge time.Duration) *watch {
	w := &watch{pair: pair, maxAge: maxAge}
	w.expireAt(time.Now().Add(maxAge))
	return w
}

func (w *watch) renew(p Price) {
	w.state, w.round = live, p.RoundTime
	w.expireAt(p.datedAt().Add(w.maxAge))
}

func (w *watch) expireAt(t time.Time) {
	now := time.Now()
	w.wallExpiry = t.Round(0)
	w.monotonicExpiry = now.Add(w.wallExpiry.Sub(now))
}

// remaining returns the time until the price expires. Once that has been handled, nothing is left to expire.
func (w *watch) remaining() time.Duration {
	if w.state != live {
		return math.MaxInt64
	}
	return min(time.Until(w.wallExpiry), time.Until(w.monotonicExpiry))
}

func (w *watch) hasExpired() bool { return w.remaining() < 0 }

// lacksPrice reports whether the caller has no fresh price for the pair.
func (w *watch) lacksPrice() bool { return w.state != live || w.round.IsZero() || w.hasExpired() }

// needsRecheck reports whether it is time to ask why a stale pair still has no price. The subscription doesn't tell
// when a halt ends without one.
func (w *watch) needsRecheck() bool { return w.state == reported && time.Since(w.fetchedAt) > w.maxAge }

// fail records that the pair has no fresh price. cause is the last request's error, or nil. If the caller already
// knows, it is told again only when a halt has begun or ended.
func (w *watch) fail(cause error) {
	reason, ok := errors.AsType[*clientError](cause)
	if !ok {
		reason = errorf(ErrStale, "check the node or raise the maximum age")
	}
	if w.state != live && w.failure.halted == reason.halted {
		return
	}
	w.state = failed
	w.failure = &clientError{
		kind: ErrStale, halted: reason.halted,
		detail: fmt.Errorf("the %s price is stale or missing: %w", w.pair, reason.detail),
	}
}
