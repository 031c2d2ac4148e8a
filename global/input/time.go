package input

import (
	"errors"
	"fmt"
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

// DayOrder says how to read a day such as 01/02/2026. In 01.02.2026 the day always comes first.
type DayOrder int

const (
	unknownOrder DayOrder = iota
	// DayFirst reads 01/02/2026 and 01/02/26 as 1 February.
	DayFirst
	// MonthFirst reads 01/02/2026 and 01/02/26 as 2 January.
	MonthFirst
)

// parseDay returns the midnight in UTC at which a day begins.
func (o DayOrder) parseDay(text string) (time.Time, error) {
	first, rest := cutLeading(text, digits)
	switch {
	case text == "":
		return time.Time{}, refuse("it has no day: " + wantTime)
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

// parseYearLast reads a day such as 01/02/2026. If the order is unknown, only one day may fit the text.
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
		return time.Time{}, refuse("a year of two digits is %w: want a day such as 2026-12-23", ErrAmbiguous)
	case dayFirstErr == nil && monthFirstErr == nil && !dayFirst.Equal(monthFirst):
		return time.Time{}, refuse("day and month are %w: want %s or %s",
			ErrAmbiguous, dayFirst.Format(time.DateOnly), monthFirst.Format(time.DateOnly))
	case dayFirstErr == nil:
		return dayFirst, nil
	default:
		return monthFirst, monthFirstErr
	}
}

// parseDayAs reads a day by the first layout that fits.
func parseDayAs(text string, layouts ...string) (time.Time, error) {
	for _, layout := range layouts {
		day, err := time.Parse(layout, text)
		if err == nil {
			return day, nil
		}
		if isOutOfRange(err) {
			return time.Time{}, refuse("there is no such day: " + wantTime)
		}
	}
	return time.Time{}, refuse(wantTime)
}

// isOutOfRange reports whether time.Parse found the right form with a wrong number, such as 30 February.
func isOutOfRange(err error) bool {
	failure, ok := errors.AsType[*time.ParseError](err)
	return ok && strings.HasSuffix(failure.Message, "out of range")
}

// parseClock reads a time of day with its zone, and returns how long after midnight in UTC that is. The zone
// may move it to the day before or after.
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
		return 0, refuse("there is no such time of day: want one such as 17:40 or 17:40:05")
	}
	offset, err := parseZone(zone)
	if err != nil {
		return 0, err
	}
	midnight := time.Date(0, time.January, 1, 0, 0, 0, 0, time.UTC) // time.Parse assumes this day
	return t.Sub(midnight) - offset, nil
}

// parseZone returns how far a zone is ahead of UTC. Names such as IST are refused: several zones share them.
// So is UTC+01: for Postgres and POSIX it is an hour behind UTC.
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
	return 0, refuse("its zone is unknown: want Z, UTC, an offset such as +01:00, or none for UTC")
}

const oneDay = 24 * time.Hour

// maxSkew is how far the clock that printed a time of day may be ahead of ours.
const maxSkew = time.Minute

// TimeBefore reads a time in a question about the past: what Time reads, "now", a duration with a sign such
// as -2h, or a time of day alone. That means its latest occurrence.
func TimeBefore(text string, now time.Time) (time.Time, error) {
	return parseRelative(text, now, now.Add(maxSkew-oneDay))
}

// Start reads the start of a range: what TimeBefore reads, or a duration with its unit that counts back
// from now: 24h is 24 hours ago.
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

// TimeAfter is TimeBefore for a plan: a time of day alone means its next occurrence.
func TimeAfter(text string, now time.Time) (time.Time, error) { return parseRelative(text, now, now) }

// parseRelative puts a time of day alone into the 24 hours that begin at earliest.
func parseRelative(text string, now, earliest time.Time) (time.Time, error) {
	text = Trim(text)
	day, clock := splitClock(text)
	switch {
	case strings.EqualFold(text, "now"):
		return now.UTC(), nil
	case strings.HasPrefix(text, "+") || strings.HasPrefix(text, "-"):
		return parseDistance(text, now)
	case day == "" && clock != "":
		return nextClock(clock, earliest)
	default:
		return Time(text)
	}
}

// parseDistance reads a duration with a sign. A bare number is refused: -5 could be a unix time.
func parseDistance(text string, now time.Time) (time.Time, error) {
	if strings.Trim(text, digits+"+-.") == "" {
		return time.Time{}, refuse("it has a sign and no unit: want one such as -2h or +30m")
	}
	distance, err := Duration(text)
	if err != nil {
		return time.Time{}, err
	}
	return now.Add(distance).UTC(), nil
}

// nextClock returns the first instant from earliest on that has a time of day.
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

// Range reads the start of a range, which is included, and its end, which is not. They are read by Start and
// by TimeBefore; an empty text gives the zero time. If the end names the day of the start, the range lasts
// through that day. A time of day alone as the end is on the day of the start. An end before the start is an
// error.
func Range(from, to string, now time.Time) (start, end time.Time, err error) {
	if Trim(from) != "" {
		start, err = Start(from, now)
		if err != nil {
			return time.Time{}, time.Time{}, fmt.Errorf("start of the range: %w", err)
		}
	}
	if Trim(to) == "" {
		return start, time.Time{}, nil
	}
	end, err = parseEnd(Trim(to), start, now)
	if err != nil {
		return time.Time{}, time.Time{}, fmt.Errorf("end of the range: %w", err)
	}
	if end.Before(start) {
		return time.Time{}, time.Time{}, refuse("the range ends at %s, before it begins at %s: want a later end",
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

// IsDay reports whether a text names a day without a time of day.
func IsDay(text string) bool {
	text = plainBlanks(Trim(text))
	_, compactErr := time.Parse("20060102", text)
	_, err := unknownOrder.parseDay(text)
	return err == nil || compactErr == nil
}
