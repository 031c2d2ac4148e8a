package input

import (
	"regexp"
	"strings"
	"time"
)

const wantDuration = "want a duration such as 30s, 10m, 1h30m, 7d, or 600 for seconds"

// Duration parses a duration. Besides the syntax of time.ParseDuration, it accepts days and weeks,
// spelled-out units such as "10 min", and a bare number of seconds. The result may be negative, so the caller
// must check its range.
func Duration(text string) (time.Duration, error) {
	text = Trim(text)
	if len(text) > maxValue {
		return 0, malformedf(wantDuration)
	}
	if !HasUnit(text) {
		text += "s"
	}
	d, err := time.ParseDuration(durationTerm.ReplaceAllStringFunc(text, toGoUnits))
	if err != nil {
		return 0, malformedf(wantDuration)
	}
	return d, nil
}

// HasUnit reports whether a duration is more than a bare number.
func HasUnit(text string) bool { return strings.Trim(Trim(text), digits+"+-.") != "" }

var durationTerm = regexp.MustCompile(`[\d.]+[^\d.]+`)

// toGoUnits rewrites a term such as "10 min" for time.ParseDuration. A day becomes 24 terms in hours, which
// time.ParseDuration adds up and checks for overflow.
func toGoUnits(term string) string {
	number, unit := cutLeading(term, digits+".")
	if Trim(unit) == "M" { // exchange APIs use M for a month
		return term
	}
	switch unit = strings.ToLower(Trim(unit)); unit {
	case "ms", "s", "m", "h":
		return number + unit
	case "sec", "secs", "second", "seconds":
		return number + "s"
	case "min", "mins", "minute", "minutes":
		return number + "m"
	case "hr", "hrs", "hour", "hours":
		return number + "h"
	case "d", "day", "days":
		return strings.Repeat(number+"h", 24)
	case "w", "week", "weeks":
		return strings.Repeat(number+"h", 7*24)
	default:
		return term
	}
}
