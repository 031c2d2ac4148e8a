package price

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// Limits are the restrictions that a feeds file puts on one pair. Status heartbeats carry their JSON form.
type Limits struct {
	Bounds
	Cap       Cap    `json:"cap,omitzero"`
	Tolerance uint64 `json:"tolerance,omitzero"` // in parts per million; 0 if the pair has none of its own
	// SourceCap is the first cap among the pair's sources. It changes a node's observation, but not what it accepts.
	SourceCap Cap `json:"source_cap,omitzero"`
}

// CheckMedian fails if a node must not sign a median in the round with the given start.
func (l Limits) CheckMedian(median Price, roundStart time.Time) error {
	if limit, uncapped := median.Capped(l.Cap.At(roundStart)); !uncapped.IsZero() {
		return fmt.Errorf("%s is above the configured cap of %s", median, limit)
	}
	return l.Check(median)
}

// String describes the limits, as in "min 0.5, cap 1.04".
func (l Limits) String() string {
	var terms []string
	add := func(isSet bool, name string, value any) {
		if isSet {
			terms = append(terms, fmt.Sprintf("%s %s", name, value))
		}
	}
	add(!l.Min.IsZero(), "min", l.Min)
	add(!l.Max.IsZero(), "max", l.Max)
	add(l.Cap.IsSet(), "cap", l.Cap)
	add(l.SourceCap.IsSet(), "source cap", l.SourceCap)
	add(l.Tolerance > 0, "tolerance", global.Percent(l.Tolerance, -1))
	return cmp.Or(strings.Join(terms, ", "), "no limits")
}
