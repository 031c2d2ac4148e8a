package input

import (
	"fmt"
	"strings"
	"time"
)

const oneDay = 24 * time.Hour

// maxSkew is how far ahead of the local clock a time of day may be and still count as today's.
const maxSkew = time.Minute

// TimeBefore parses a time in a query about the past. Besides the formats of Time, it accepts "now", a signed
// duration such as -2h, and a bare time of day, which means its most recent occurrence.
func TimeBefore(text string, now time.Time) (time.Time, error) {
	return parseRelative(text, now, now.Add(maxSkew-oneDay))
}

// Start parses the start of a range. Besides the formats of TimeBefore, it accepts an unsigned duration with
// a unit, so 24h means 24 hours ago.
func Start(text string, now time.Time) (time.Time, error) {
	t, err := TimeBefore(text, now)
	if err == nil {
		return t, nil
	}
	ago, durationErr := Duration(text)
	if !HasUnit(text) || durationErr != nil {
		return time.Time{}, fmt.Errorf("%w; or a duration such as 24h or 7d", err)
	}
	return now.Add(-ago).UTC(), nil
}

// TimeAfter is like TimeBefore, but a bare time of day means its next occurrence.
func TimeAfter(text string, now time.Time) (time.Time, error) { return parseRelative(text, now, now) }

// parseRelative resolves a bare time of day within the 24 hours starting at earliest.
func parseRelative(text string, now, earliest time.Time) (time.Time, error) {
	text = Trim(text)
	day, clock := splitClock(text)
	switch {
	case strings.EqualFold(text, "now"):
		return now.UTC(), nil
	case strings.HasPrefix(text, "+") || strings.HasPrefix(text, "-"):
		return parseOffset(text, now)
	case day == "" && clock != "":
		return nextClock(clock, earliest)
	default:
		return Time(text)
	}
}

// parseOffset parses a signed duration relative to now. It requires a unit, because -5 could be a Unix
// timestamp.
func parseOffset(text string, now time.Time) (time.Time, error) {
	if !HasUnit(text) {
		return time.Time{}, malformedf("missing unit: want an offset such as -2h or +30m")
	}
	offset, err := Duration(text)
	if err != nil {
		return time.Time{}, err
	}
	return now.Add(offset).UTC(), nil
}

// nextClock returns the first occurrence of a time of day at or after earliest.
func nextClock(clock string, earliest time.Time) (time.Time, error) {
	sinceMidnight, err := parseClock(clock)
	if err != nil {
		return time.Time{}, err
	}
	wait := earliest.Truncate(oneDay).Add(sinceMidnight).Sub(earliest) % oneDay
	if wait < 0 {
		wait += oneDay
	}
	return earliest.Add(wait).UTC(), nil
}

// Range parses the half-open range [start, end), using Start for from and TimeBefore for to. Empty text
// yields the zero time. If to is the date of the start, the range extends to the end of that day. If to is a
// bare time of day, it refers to the day of the start. An end before the start is an error.
func Range(from, to string, now time.Time) (start, end time.Time, err error) {
	if Trim(from) != "" {
		start, err = Start(from, now)
		if err != nil {
			return time.Time{}, time.Time{}, fmt.Errorf("start of range: %w", err)
		}
	}
	if Trim(to) == "" {
		return start, time.Time{}, nil
	}
	end, err = parseEnd(Trim(to), start, now)
	if err != nil {
		return time.Time{}, time.Time{}, fmt.Errorf("end of range: %w", err)
	}
	if end.Before(start) {
		return time.Time{}, time.Time{}, malformedf("the range ends at %s, before it starts at %s: want a later end time",
			FormatTime(end), FormatTime(start))
	}
	return start, end, nil
}

func parseEnd(text string, start, now time.Time) (time.Time, error) {
	if start.IsZero() {
		return TimeBefore(text, now)
	}
	firstDay := start.Truncate(oneDay)
	end, err := parseRelative(text, now, firstDay)
	if err == nil && end.Equal(firstDay) && IsDay(text) {
		return end.Add(oneDay), nil
	}
	return end, err
}

// IsDay reports whether text is a date without a time of day.
func IsDay(text string) bool {
	text = plainSpaces(Trim(text))
	_, compactErr := time.Parse("20060102", text)
	_, err := unknownOrder.parseDay(text)
	return err == nil || compactErr == nil
}
