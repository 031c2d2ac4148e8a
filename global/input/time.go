package input

import (
	"strconv"
	"strings"
	"time"
)

// FormatTime formats t for display, in UTC with a Z suffix. Time accepts the result.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05Z") }

// FormatClock is like FormatTime but formats only the time of day. TimeBefore accepts the result.
func FormatClock(t time.Time) string { return t.UTC().Format("15:04:05Z") }

const wantTime = "want a time such as 2026-12-23, 2026-12-23 17:40, 2026-12-23T17:40:00Z or Unix seconds"

var (
	errInvalidDate  = malformedf("missing or invalid date: " + wantTime)
	errInvalidClock = malformedf("invalid time of day or unknown time zone: want a time such as 17:40 or 18:40:05+01:00")
)

// Time parses a date, a date and time, or a Unix timestamp, and returns it in UTC. A time without a zone is
// interpreted as UTC. The error for a date such as 01/02/2026 wraps ErrAmbiguous.
func Time(text string) (time.Time, error) { return unknownOrder.Time(text) }

// DayOrder specifies how to interpret a date such as 01/02/2026. With dots, as in 01.02.2026, the day always
// comes first.
type DayOrder int

const (
	unknownOrder DayOrder = iota
	// DayFirst interprets 01/02/2026 and 01/02/26 as February 1.
	DayFirst
	// MonthFirst interprets 01/02/2026 and 01/02/26 as January 2.
	MonthFirst
)

// Time is like the package-level Time, for input whose order of day and month is known.
func (o DayOrder) Time(text string) (time.Time, error) {
	text = Trim(text)
	whole, fraction, hasFraction := strings.Cut(text, ".")
	switch {
	case len(text) > maxValue:
		return time.Time{}, malformedf(wantTime)
	case isCompact(text):
		return parseAny(text, "20060102150405"[:len(text)])
	case isDigits(whole) && (!hasFraction || isDigits(fraction)):
		return parseUnix(whole, fraction)
	}
	if layout := fixedLayout(text); layout != "" {
		if t, err := parseAny(text, layout); err == nil {
			return t, nil
		}
	}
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

// fixedLayout guesses the layout of a machine-generated time, or returns "". Trying every layout would be too slow for
// large files, because each mismatch allocates an error.
func fixedLayout(text string) string {
	switch {
	case strings.Contains(text, " UTC "): // date -u
		return "Mon Jan _2 15:04:05 UTC 2006"
	case strings.HasSuffix(text, "+00"): // Postgres
		return "2006-01-02 15:04:05-07"
	case strings.IndexByte(text, 'T') == len(time.DateOnly):
		return time.RFC3339
	case strings.IndexByte(text, 'T') == len("20060102"):
		return "20060102T150405Z0700"
	default:
		return ""
	}
}

// parseAny parses text with the first layout that matches, and returns it in UTC.
func parseAny(text string, layouts ...string) (time.Time, error) {
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC(), nil
		}
	}
	return time.Time{}, errInvalidDate
}

// isCompact reports whether text looks like 20261223, optionally followed by a time of day. As a Unix
// timestamp, such a number would be in the 1970s or centuries from now.
func isCompact(text string) bool {
	switch len(text) {
	case len("20261223"), len("202612231740"), len("20261223174000"):
		return strings.HasPrefix(text, "20") && isDigits(text)
	default:
		return false
	}
}

// The accepted range of Unix seconds. A smaller number is more likely a year or a spreadsheet's serial date.
const (
	minUnix = 100_000_000     // in 1973
	maxUnix = 253_402_300_799 // the end of 9999
)

// parseUnix parses a Unix timestamp, inferring the unit (seconds to nanoseconds) from its magnitude.
func parseUnix(whole, fraction string) (time.Time, error) {
	number, err := strconv.ParseInt(whole, 10, 64)
	if err != nil {
		return time.Time{}, malformedf("too large for a Unix timestamp: " + wantTime)
	}
	if number > 0 && number < minUnix {
		return time.Time{}, malformedf("too small for a Unix timestamp: " + wantTime)
	}
	perSecond := int64(1)
	for number/perSecond > maxUnix {
		perSecond *= 1000
	}
	billionths, _ := strconv.ParseInt((fraction + "000000000")[:9], 10, 64) // fraction contains only digits
	nanoseconds := (number%perSecond*int64(time.Second) + billionths) / perSecond
	return time.Unix(number/perSecond, nanoseconds).UTC(), nil
}

// splitClock splits text into the date and the time of day. Either may be empty.
func splitClock(text string) (day, clock string) {
	text = plainSpaces(text)
	beforeColon, _, hasClock := strings.Cut(text, ":")
	if !hasClock {
		return text, ""
	}
	day = strings.TrimRight(beforeColon, digits)
	return strings.TrimRight(day, " ,Tt_"), text[len(day):]
}

// parseDay parses a date and returns its start in UTC.
func (o DayOrder) parseDay(text string) (time.Time, error) {
	first, rest := cutLeading(text, digits)
	switch {
	case len(first) == len("2006"):
		return parseAny(text, "2006-1-2", "2006/1/2", "2006.1.2")
	case strings.HasPrefix(rest, "."):
		return parseAny(text, "2.1.2006", "2.1.06")
	case strings.Trim(rest, digits+"/-") == "":
		return o.parseYearLast(strings.ReplaceAll(text, "-", "/"))
	default:
		return parseAny(strings.ReplaceAll(text, ", ", " "),
			"2 Jan 2006", "Jan 2 2006", "2-Jan-2006", "2-Jan-06", "2 January 2006", "January 2 2006", "Mon 2 Jan 2006")
	}
}

// parseYearLast parses a date such as 01/02/2026. If the order is unknown, the date must be unambiguous.
func (o DayOrder) parseYearLast(text string) (time.Time, error) {
	if o == DayFirst {
		return parseAny(text, "2/1/2006", "2/1/06")
	}
	if o == MonthFirst {
		return parseAny(text, "1/2/2006", "1/2/06")
	}
	dayFirst, dayFirstErr := DayFirst.parseYearLast(text)
	monthFirst, monthFirstErr := MonthFirst.parseYearLast(text)
	isDayFirst, isMonthFirst := dayFirstErr == nil, monthFirstErr == nil
	year := text[strings.LastIndexByte(text, '/')+1:]
	switch {
	case !isDayFirst && !isMonthFirst:
		return time.Time{}, errInvalidDate
	case len(year) < len("2006"):
		return time.Time{}, malformedf("a two-digit year is %w: want a date such as 2026-12-23", ErrAmbiguous)
	case !isDayFirst:
		return monthFirst, nil
	case !isMonthFirst || dayFirst.Equal(monthFirst):
		return dayFirst, nil
	default:
		return time.Time{}, malformedf("day and month are %w: want %s or %s",
			ErrAmbiguous, dayFirst.Format(time.DateOnly), monthFirst.Format(time.DateOnly))
	}
}

// parseClock parses a time of day with an optional zone and returns its offset from midnight UTC. Because of
// the zone, the result may fall on the previous or next day.
func parseClock(text string) (time.Duration, error) {
	clock, suffix := cutLeading(strings.ToUpper(text), digits+":.,")
	suffix = Trim(suffix)
	if strings.IndexAny(suffix, digits+":.,") == 0 { // without the space, it would become part of the clock
		return 0, errInvalidClock
	}
	layout := "15:04"
	if strings.Count(clock, ":") > 1 {
		layout = "15:04:05"
	}
	if strings.HasPrefix(suffix, "AM") || strings.HasPrefix(suffix, "PM") {
		layout = strings.Replace(layout, "15", "3", 1) + "PM"
		suffix = suffix[:len("PM")] + Trim(suffix[len("PM"):])
	}
	midnight := time.Date(0, time.January, 1, 0, 0, 0, 0, time.UTC) // time.Parse assumes this day
	for _, zone := range zoneLayouts {
		if t, err := time.Parse(layout+zone, clock+suffix); err == nil {
			return t.Sub(midnight), nil
		}
	}
	return 0, errInvalidClock
}

// zoneLayouts omits abbreviations such as IST, which several zones share, and forms such as UTC+01, which Postgres
// and POSIX interpret as an hour behind UTC. "-0700 UTC" precedes "-0700 MST", which would ignore its offset.
var zoneLayouts = []string{"", "Z07:00", "UTC", "Z07", "Z0700", "GMT", "-0700 UTC", "-0700 MST"}
