package price

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// ComputedDigits is the number of significant digits in a price that a node computes. The limit on GP_PAIRS assumes
	// that no price has more digits.
	ComputedDigits = 17

	secondsPerYear = 365 * 24 * 60 * 60
)

// Cap is a limit that replaces any higher price. The zero Cap doesn't apply.
type Cap struct {
	Initial Price  `json:"initial"`
	Growth  uint64 `json:"growth,omitzero"` // per 365 days, in parts per million of Initial; at most 100%
	From    int64  `json:"from,omitzero"`   // when the growth begins, in Unix seconds
}

// IsSet reports whether the cap applies.
func (c Cap) IsSet() bool { return !c.Initial.IsZero() }

// String describes the cap, as in "1.2 plus 9% a year from 2027-01-01T00:00:00Z".
func (c Cap) String() string {
	if c.Growth == 0 {
		return c.Initial.String()
	}
	return fmt.Sprintf("%s plus %s a year from %s", c.Initial, global.Percent(c.Growth, -1), global.RFC3339(time.Unix(c.From, 0)))
}

// At returns the limit in the round with the given start, or zero if there is none. It uses only integers, so all
// nodes get the same limit.
func (c Cap) At(roundStart time.Time) Price {
	elapsed := roundStart.Unix() - c.From
	if c.Growth == 0 || elapsed <= 0 {
		return c.Initial
	}
	const whole = million * secondsPerYear
	grown := c.Initial.Times(whole+c.Growth*uint64(elapsed), whole)
	return narrow(roundToDigits(grown.wide(), ComputedDigits))
}

// IsReachedBy reports whether a signed price is the limit of its round, and so probably not the market's price.
func (c Cap) IsReachedBy(p Price, roundStart time.Time) bool {
	return c.IsSet() && p == c.At(roundStart)
}

// Capped returns the lower of p and a limit, which may be zero for none. uncapped is p if the limit replaces it, and
// otherwise zero.
func (p Price) Capped(limit Price) (result, uncapped Price) {
	if limit.IsZero() || p.Compare(limit) <= 0 {
		return p, Price{}
	}
	return limit, p
}

// ErrCapUnit is the error of a [CapTrial].
var ErrCapUnit = errors.New("the cap may be in the wrong unit")

// CapTrial tells a cap in the wrong unit from a price that has jumped. A cap has proved itself once the price has been at
// most twice as high, and from then on replaces any price. The zero value is a cap that has seen no price yet.
type CapTrial struct{ hasPassed atomic.Bool }

// Check fails if the cap must not replace p, which may be zero.
func (t *CapTrial) Check(p Price, c Cap, now time.Time) error {
	if t.hasPassed.Load() || p.IsZero() || !c.IsSet() {
		return nil
	}
	limit := c.At(now)
	if p.Times(1, 2).Compare(limit) <= 0 {
		t.hasPassed.Store(true)
		return nil
	}
	return fmt.Errorf("%s is more than twice its cap of %s, so %w: move or raise it", p, limit, ErrCapUnit)
}
