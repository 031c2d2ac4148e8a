package price

import (
	"fmt"
	"strings"
	"time"
)

// ErrFilling is wrapped by a Quote's error while the signed prices cover too little of an average's window. It is a
// kind of halt, because only time can fix it. If the prices are still missing, the other pair reports that.
var ErrFilling = fmt.Errorf("%w until its window fills", ErrHalted)

// Average defines a pair's price as the time-weighted average of another pair's signed prices.
type Average struct {
	Of     Pair
	Window time.Duration // whole seconds
}

// MinCovered returns how much of the window the signed prices must cover.
func (a Average) MinCovered() time.Duration { return a.Window * 3 / 4 }

// String describes the average, as in "the 30m average of the signed ETH-USD prices".
func (a Average) String() string {
	return fmt.Sprintf("the %s average of the signed %s prices", shortDuration(a.Window), a.Of)
}

// Requirement describes MinCovered, as in "22m30s of the last 30m".
func (a Average) Requirement() string { return Coverage{a, a.MinCovered()}.share() }

// Coverage is an average, and how much of its window the signed prices cover in one round.
type Coverage struct {
	Average
	Covered time.Duration
}

// Check fails with ErrFilling if too little is covered.
func (c Coverage) Check() error {
	if c.Covered >= c.MinCovered() {
		return nil
	}
	return fmt.Errorf("%w: signed %s prices cover %s, and it needs %s", ErrFilling, c.Of, c.share(), shortDuration(c.MinCovered()))
}

// String describes the average and its coverage.
func (c Coverage) String() string { return fmt.Sprintf("%s, which cover %s", c.Average, c.share()) }

func (c Coverage) share() string {
	return fmt.Sprintf("%s of the last %s", shortDuration(c.Covered), shortDuration(c.Window))
}

var trailingZeros = strings.NewReplacer("h0m0s", "h", "m0s", "m")

func shortDuration(d time.Duration) string { return trailingZeros.Replace(d.String()) }
