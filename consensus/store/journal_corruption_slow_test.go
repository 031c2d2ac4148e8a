//go:build slow

package store_test

import "testing"

func TestJournalWithLargeReportsRecoversFromCorruption(t *testing.T) {
	t.Parallel()
	testCorruption(t, 40)
}

func TestJournalSurvivesManyFlippedBits(t *testing.T) {
	t.Parallel()
	testFlippedBits(t, 100)
}
