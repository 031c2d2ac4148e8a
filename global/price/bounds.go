package price

import "fmt"

// Bounds limit a price. A zero bound doesn't apply.
type Bounds struct {
	Min Price `json:"min,omitzero"`
	Max Price `json:"max,omitzero"`
}

// IsSet reports whether there is a bound.
func (b Bounds) IsSet() bool { return b != Bounds{} }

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
