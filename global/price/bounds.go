package price

import (
	"fmt"
	"time"
)

// Bounds limit a price. A zero bound doesn't apply.
type Bounds struct{ Min, Max Price }

// Check fails if p is out of bounds.
func (b Bounds) Check(p Price) error {
	switch {
	case p.Compare(b.Min) < 0:
		return fmt.Errorf("%s is below the configured min of %s", p, b.Min)
	case !b.Max.IsZero() && p.Compare(b.Max) > 0:
		return fmt.Errorf("%s is above the configured max of %s", p, b.Max)
	}
	return nil
}

// Limits are the restrictions that a feeds file puts on one pair.
type Limits struct {
	Bounds
	Cap       Cap
	Tolerance uint64 // in parts per million; 0 if the pair has none of its own
}

// CheckMedian fails if a node must not sign a median in the round with the given start.
func (l Limits) CheckMedian(median Price, roundStart time.Time) error {
	if limit, uncapped := median.Capped(l.Cap.At(roundStart)); !uncapped.IsZero() {
		return fmt.Errorf("%s is above the configured cap of %s", median, limit)
	}
	return l.Check(median)
}
