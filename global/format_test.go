package global_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

func TestFormatsTimesPluralsAndPercentages(t *testing.T) {
	t.Parallel()
	berlin := time.FixedZone("CET", 3600)
	for want, got := range map[string]string{
		"2026-12-24T12:00:00Z": global.RFC3339(time.Date(2026, 12, 24, 13, 0, 0, 999, berlin)),
		"0 nodes":              global.Plural(0, "node"),
		"1 node":               global.Plural(1, "node"),
		"3 nodes":              global.Plural(3, "node"),
		"1.25%":                global.Percent(int64(12_500), -1),
		"0.0001%":              global.Percent(uint64(1), -1),
		"3.00%":                global.Percent(uint64(29_999), 2),
		"100.0000%":            global.Percent(int64(1_000_000), 4),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
