package global

import (
	"strconv"
	"time"
)

// RFC3339 formats t in UTC to the second, such as 2026-12-24T12:00:00Z. Rosters, flags and URLs accept this
// format.
func RFC3339(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Plural formats a count with a noun whose plural ends in s: "1 node", "3 nodes".
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// Percent formats parts per million as a percentage with the given number of decimals, or with as many as are
// needed if decimals is negative. Percent(12_500, -1) is "1.25%".
func Percent[T int64 | uint64](ppm T, decimals int) string {
	return strconv.FormatFloat(float64(ppm)/1e4, 'f', decimals, 64) + "%"
}

// OneIf returns a condition as the value of a metric: 1 or 0.
func OneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
