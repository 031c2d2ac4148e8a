//go:build slow

package store_test

import "testing"

func TestDamageOfLargeReports(t *testing.T) {
	t.Parallel()
	testDamage(t, 40)
}

func TestManyFlippedBits(t *testing.T) {
	t.Parallel()
	testFlippedBits(t, 100)
}
