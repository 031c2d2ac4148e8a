//go:build slow

package store_test

import "testing"

func TestCandlesOfManyRanges(t *testing.T) {
	t.Parallel()
	testAnyRange(t, 40)
}
