package price

import "time"

const (
	// ComputedDigits is the number of significant digits in a price that a node computes. The limit on GP_PAIRS assumes
	// that no price has more digits.
	ComputedDigits = 17

	secondsPerYear = 365 * 24 * 60 * 60
)

// Cap is a limit that replaces any higher price. The zero Cap doesn't apply.
type Cap struct {
	Initial Price
	Growth  uint64 // per 365 days, in parts per million of Initial; at most 100%
	From    int64  // when the growth begins, in Unix seconds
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

// Capped returns the lower of p and a limit, which may be zero for none. uncapped is p if the limit replaces it, and
// otherwise zero.
func (p Price) Capped(limit Price) (result, uncapped Price) {
	if limit.IsZero() || p.Compare(limit) <= 0 {
		return p, Price{}
	}
	return limit, p
}
