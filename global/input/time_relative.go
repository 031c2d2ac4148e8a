package input

import (
	"fmt"
	"strings"
	"time"
)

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
