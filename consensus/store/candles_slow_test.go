//go:build slow

package store_test

import "testing"

func TestCandlesMatchRowsForManyRanges(t *testing.T) {
	t.Parallel()
	testAnyRange(t, 40)
}
