package input

import (
	"errors"
	"strings"
	"time"
)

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
