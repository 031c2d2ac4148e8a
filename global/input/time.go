package input

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// FormatTime formats t for display, in UTC with a Z suffix. Time accepts the result.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05Z") }

// FormatClock is like FormatTime but formats only the time of day. TimeBefore accepts the result.
func FormatClock(t time.Time) string { return t.UTC().Format("15:04:05Z") }

const wantTime = "want a time such as 2026-12-23, 2026-12-23 17:40, 2026-12-23T17:40:00Z or Unix seconds"

// Time parses a date, a date and time, or a Unix timestamp, and returns it in UTC. A time without a zone is
// interpreted as UTC. The error for a date such as 01/02/2026 wraps ErrAmbiguous.
func Time(text string) (time.Time, error) { return unknownOrder.Time(text) }

// Time is like the package-level Time, for input whose order of day and month is known.
func (o DayOrder) Time(text string) (time.Time, error) {
	text = Trim(text)
	if len(text) > maxValue {
		return time.Time{}, malformedf(wantTime)
	}
	if layout := fixedLayout(text); layout != "" {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC(), nil
		}
	}
	whole, fraction, hasFraction := strings.Cut(text, ".")
	if isDigits(whole) && (!hasFraction || isDigits(fraction)) {
		return parseUnix(whole, fraction)
	}
	return o.parseDayAndClock(text)
}

// fixedLayout guesses the layout of a machine-generated time, or returns "". Trying every layout would be too slow for
// large files.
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

// parseDay parses a date and returns its start in UTC.
func (o DayOrder) parseDay(text string) (time.Time, error) {
	first, rest := cutLeading(text, digits)
	switch {
	case text == "":
		return time.Time{}, malformedf("missing date: " + wantTime)
	case len(first) == len("2006"):
		return parseDayAs(text, "2006-1-2", "2006/1/2", "2006.1.2")
	case strings.HasPrefix(rest, "."):
		return parseDayAs(text, "2.1.2006", "2.1.06")
	case first != "" && strings.Trim(rest, digits+"/-") == "":
		return o.parseYearLast(strings.ReplaceAll(text, "-", "/"))
	default:
		return parseDayAs(strings.ReplaceAll(text, ",", ""),
			"2 Jan 2006", "Jan 2 2006", "2-Jan-2006", "2-Jan-06", "2 January 2006", "January 2 2006", "Mon 2 Jan 2006")
	}
}

// parseYearLast parses a date such as 01/02/2026. If the order is unknown, the date must be unambiguous.
func (o DayOrder) parseYearLast(text string) (time.Time, error) {
	if o == DayFirst {
		return parseDayAs(text, "2/1/2006", "2/1/06")
	}
	if o == MonthFirst {
		return parseDayAs(text, "1/2/2006", "1/2/06")
	}
	dayFirst, dayFirstErr := DayFirst.parseYearLast(text)
	monthFirst, monthFirstErr := MonthFirst.parseYearLast(text)
	year := text[strings.LastIndexByte(text, '/')+1:]
	switch {
	case dayFirstErr != nil && monthFirstErr != nil:
		return time.Time{}, dayFirstErr
	case len(year) < len("2006"):
		return time.Time{}, malformedf("a two-digit year is %w: want a date such as 2026-12-23", ErrAmbiguous)
	case dayFirstErr == nil && monthFirstErr == nil && !dayFirst.Equal(monthFirst):
		return time.Time{}, malformedf("day and month are %w: want %s or %s",
			ErrAmbiguous, dayFirst.Format(time.DateOnly), monthFirst.Format(time.DateOnly))
	case dayFirstErr == nil:
		return dayFirst, nil
	default:
		return monthFirst, monthFirstErr
	}
}

// parseDayAs parses a date using the first layout that matches.
func parseDayAs(text string, layouts ...string) (time.Time, error) {
	for _, layout := range layouts {
		day, err := time.Parse(layout, text)
		if err == nil {
			return day, nil
		}
		if isOutOfRange(err) {
			return time.Time{}, malformedf("invalid date: " + wantTime)
		}
	}
	return time.Time{}, malformedf(wantTime)
}

// isOutOfRange reports whether time.Parse matched the layout but found an invalid value, such as February 30.
func isOutOfRange(err error) bool {
	failure, ok := errors.AsType[*time.ParseError](err)
	return ok && strings.HasSuffix(failure.Message, "out of range")
}

// parseClock parses a time of day with an optional zone and returns its offset from midnight UTC. Because of
// the zone, the result may fall on the previous or next day.
func parseClock(text string) (time.Duration, error) {
	clock, zone := cutLeading(strings.ToUpper(text), digits+":.,")
	zone = Trim(zone)
	layout := "15:04"
	if strings.Count(clock, ":") > 1 {
		layout = "15:04:05"
	}
	if strings.HasPrefix(zone, "AM") || strings.HasPrefix(zone, "PM") {
		layout = strings.Replace(layout, "15", "3", 1) + "PM"
		clock += zone[:len("PM")]
		zone = Trim(zone[len("PM"):])
	}
	t, err := time.Parse(layout, clock)
	if err != nil {
		return 0, malformedf("invalid time of day: want a time such as 17:40 or 17:40:05")
	}
	offset, err := parseZone(zone)
	if err != nil {
		return 0, err
	}
	midnight := time.Date(0, time.January, 1, 0, 0, 0, 0, time.UTC) // time.Parse assumes this day
	return t.Sub(midnight) - offset, nil
}

// parseZone returns a zone's offset from UTC. It rejects abbreviations such as IST, which several zones
// share, and forms such as UTC+01, which Postgres and POSIX interpret as an hour behind UTC.
func parseZone(text string) (time.Duration, error) {
	switch text {
	case "", "Z", "UTC", "GMT":
		return 0, nil
	}
	if _, err := time.Parse("-0700 MST", text); err == nil {
		text = text[:len("-0700")] // time.Parse ignores the offset if the name is UTC
	}
	for _, layout := range []string{"-07", "-07:00", "-0700", "-07:00:00"} {
		if t, err := time.Parse(layout, text); err == nil {
			_, seconds := t.Zone()
			return time.Duration(seconds) * time.Second, nil
		}
	}
	return 0, malformedf("unknown time zone: want Z, UTC or an offset such as +01:00 (the default is UTC)")
}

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
	hasUnit := strings.Trim(Trim(text), digits+"+-.") != ""
	ago, durationErr := Duration(text)
	if !hasUnit || durationErr != nil {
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
	if strings.Trim(text, digits+"+-.") == "" {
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
