package source

import (
	"cmp"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
)

// minUnixMilli separates seconds from milliseconds, which have been larger than this since 1973.
const minUnixMilli = 100_000_000_000

// parseTime parses a custom source's time. zone applies if the text names none, and may be nil. See chooseReading
// for previous and now. The error follows the path of the value in a sentence.
//
// It accepts less than input.Time, because a format such as 01/02/2026 would work on some days and not on others.
func parseTime(text string, zone *time.Location, previous, now time.Time) (time.Time, error) {
	for _, layout := range []string{time.DateOnly, "20060102"} {
		if day, err := time.ParseInLocation(layout, text, cmp.Or(zone, time.UTC)); err == nil {
			return day, nil
		}
	}
	if n := input.Rat(text); n != nil {
		seconds, _ := n.Float64()
		for range 3 { // milliseconds, microseconds and nanoseconds
			if seconds >= minUnixMilli {
				seconds /= 1000
			}
		}
		if seconds >= 1 && seconds < minUnixMilli {
			return time.UnixMilli(int64(math.Round(seconds * 1000))), nil
		}
	}
	text = strings.ToUpper(text)
	for _, layout := range []string{
		"2006-01-02T15:04:05", "2006-01-02T15:04", time.DateTime, "2006-01-02 15:04", "Mon, 2 Jan 2006 15:04:05",
	} {
		for _, suffix := range []string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " UTC", " GMT"} {
			if at, err := time.Parse(layout+suffix, text); err == nil {
				return at, nil
			}
		}
		if at, err := time.ParseInLocation(layout, text, cmp.Or(zone, time.UTC)); err == nil {
			if zone == nil {
				return at, errors.New("has no time zone: add a line such as 'timezone: UTC' or 'timezone: America/New_York'")
			}
			return chooseReading(at, previous, now), nil
		}
	}
	return time.Time{}, errors.New("is not a time: want a Unix timestamp, RFC 3339, RFC 1123 or a date such as 2026-12-23")
}

// chooseReading returns what a local time means if it occurs twice, because the clocks go back. That is the second
// occurrence once that has come, unless the source is stuck at the first. previous is the time in its last response, if
// that had the same price.
func chooseReading(at, previous, now time.Time) time.Time {
	_, before := at.AddDate(0, 0, -1).Zone()
	_, after := at.AddDate(0, 0, 1).Zone()
	_, own := at.Zone()
	first, second := at.Add(time.Duration(own-before)*time.Second), at.Add(time.Duration(own-after)*time.Second)
	switch {
	case first.Format(time.DateTime) != second.Format(time.DateTime):
		return at
	case first.Equal(previous) || second.Sub(now) > maxLead:
		return first
	}
	return second
}
