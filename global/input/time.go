package input

import (
	"strconv"
	"strings"
	"time"
)

// FormatTime returns a time as people see it: in UTC with a Z. Time reads it.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05Z") }

// FormatClock is FormatTime for a time of day alone. TimeBefore reads it.
func FormatClock(t time.Time) string { return t.UTC().Format("15:04:05Z") }

const wantTime = "want a time such as 2026-12-23, 2026-12-23 17:40, 2026-12-23T17:40:00Z or unix seconds"

// Time reads a day, a day with its time of day, or a unix time, and returns it in UTC. A time without a zone
// is UTC. The error for a day such as 01/02/2026 wraps ErrAmbiguous.
func Time(text string) (time.Time, error) { return unknownOrder.Time(text) }

// Time is like the function Time, for a file whose order of day and month is known.
func (o DayOrder) Time(text string) (time.Time, error) {
	text = Trim(text)
	if len(text) > maxValue {
		return time.Time{}, refuse(wantTime)
	}
	if t, ok := parseFixedLayout(text); ok {
		return t.UTC(), nil
	}
	whole, fraction, hasFraction := strings.Cut(text, ".")
	if isDigits(whole) && (!hasFraction || isDigits(fraction)) {
		return parseUnix(whole, fraction)
	}
	return o.parseDayAndClock(text)
}

// parseFixedLayout reads the forms of programs.
func parseFixedLayout(text string) (t time.Time, ok bool) {
	layout := fixedLayout(text)
	if layout == "" {
		return time.Time{}, false
	}
	t, err := time.Parse(layout, text)
	return t, err == nil
}

// fixedLayout returns the layout that a text may have, or none. Trying all would be too slow for large files.
func fixedLayout(text string) string {
	const compact = "20060102150405"
	switch {
	case isCompact(text):
		return compact[:len(text)]
	case strings.Contains(text, " UTC "): // date -u
		return "Mon Jan _2 15:04:05 UTC 2006"
	case strings.IndexByte(text, 'T') == len(time.DateOnly):
		return time.RFC3339
	case strings.IndexByte(text, 'T') == len("20060102"):
		return "20060102T150405Z0700"
	case strings.HasSuffix(text, "+00"): // Postgres
		return "2006-01-02 15:04:05-07"
	default:
		return ""
	}
}

// isCompact reports whether a text looks like 20261223, with or without a time of day. As a unix time it
// would be in 1970, or centuries ahead.
func isCompact(text string) bool {
	switch len(text) {
	case len("20261223"), len("202612231740"), len("20261223174000"):
		return strings.HasPrefix(text, "20") && isDigits(text)
	default:
		return false
	}
}

// Unix times in seconds. Smaller numbers are rather a year, or a spreadsheet's count of days.
const (
	minUnix = 100_000_000     // in 1973
	maxUnix = 253_402_300_799 // the end of 9999
)

// parseUnix reads seconds, milliseconds, microseconds or nanoseconds. The size of the number tells which.
func parseUnix(whole, fraction string) (time.Time, error) {
	number, err := strconv.ParseInt(whole, 10, 64)
	if err != nil {
		return time.Time{}, refuse("it is too large for a unix time: " + wantTime)
	}
	if number > 0 && number < minUnix {
		return time.Time{}, refuse("it is too small for a unix time: " + wantTime)
	}
	perSecond := int64(1)
	for number/perSecond > maxUnix {
		perSecond *= 1000
	}
	billionths, _ := strconv.ParseInt((fraction + "000000000")[:9], 10, 64) // digits
	nanoseconds := (number%perSecond*int64(time.Second) + billionths) / perSecond
	return time.Unix(number/perSecond, nanoseconds).UTC(), nil
}

func (o DayOrder) parseDayAndClock(text string) (time.Time, error) {
	dayText, clockText := splitClock(text)
	day, err := o.parseDay(dayText)
	if err != nil || clockText == "" {
		return day, err
	}
	sinceMidnight, err := parseClock(clockText)
	if err != nil {
		return time.Time{}, err
	}
	return day.Add(sinceMidnight), nil
}

// splitClock cuts a text before the hour. Either part may be empty.
func splitClock(text string) (day, clock string) {
	text = plainBlanks(text)
	beforeColon, _, hasClock := strings.Cut(text, ":")
	if !hasClock {
		return text, ""
	}
	day = strings.TrimRight(beforeColon, digits)
	return strings.TrimRight(day, " ,Tt_"), text[len(day):]
}
