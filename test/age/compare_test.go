//go:build slow

package age_test

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

const (
	// tenfold is how much more history the old deployment has.
	tenfold = 10
	// maxRatio is the target for the cost of the old deployment, relative to the new one.
	maxRatio = 1.5
	runs     = 5
)

// compare prints a row of the table. It calls prepare for a history of 1 and of tenfold units, and then alternates
// between the two functions that it returned. Each call runs the operation once and returns its cost.
func compare(t *testing.T, operation, unit string, prepare func(history int) (run func() time.Duration)) {
	t.Helper()
	runNew, runOld := prepare(1), prepare(tenfold)
	var newCosts, oldCosts []time.Duration
	for range runs {
		newCosts, oldCosts = append(newCosts, runNew()), append(oldCosts, runOld())
	}
	newCost, oldCost := median(newCosts), median(oldCosts)
	ratio := oldCost.Seconds() / newCost.Seconds()
	fmt.Fprintf(t.Output(), "| %s | %s | %.0f ms | %.0f ms | %.2f |\n",
		operation, unit, 1000*newCost.Seconds(), 1000*oldCost.Seconds(), ratio)
	if !(ratio <= maxRatio) { // also catches NaN
		t.Errorf("%s: %d times the history costs %.2f times as much, want at most %.1f", operation, tenfold, ratio, maxRatio)
	}
}

func median(list []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(list))[len(list)/2]
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
