package input

import (
	"math"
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
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	text, negative := cutSign(text)
	if strings.Trim(text, digits+".") == "" {
		text += "s"
	}
	sum, err := sumTerms(text)
	if negative {
		return -sum, err
	}
	return sum, err
}

// sumTerms adds up a sequence of numbers with units, such as "1d 12h".
func sumTerms(text string) (time.Duration, error) {
	var sum time.Duration
	for text != "" {
		number, rest := cutLeading(text, digits+".")
		unitEnd := strings.IndexAny(rest, digits+".")
		if unitEnd < 0 {
			unitEnd = len(rest)
		}
		goUnit, factor := durationUnit(Trim(rest[:unitEnd]))
		term, err := time.ParseDuration(number + goUnit)
		if goUnit == "" || err != nil {
			return 0, malformedf(wantDuration)
		}
		if int64(term) > int64(math.MaxInt64-sum)/factor {
			return 0, malformedf("longer than 292 years: " + wantDuration)
		}
		sum += time.Duration(int64(term) * factor)
		text = rest[unitEnd:]
	}
	return sum, nil
}

// durationUnit expresses a unit as a multiple of a time.ParseDuration unit. goUnit is empty if word is
// unknown.
func durationUnit(word string) (goUnit string, factor int64) {
	if word == "M" { // exchange APIs use M for a month
		return "", 0
	}
	switch strings.ToLower(word) {
	case "ms":
		return "ms", 1
	case "s", "sec", "secs", "second", "seconds":
		return "s", 1
	case "m", "min", "mins", "minute", "minutes":
		return "m", 1
	case "h", "hr", "hrs", "hour", "hours":
		return "h", 1
	case "d", "day", "days":
		return "h", 24
	case "w", "week", "weeks":
		return "h", 7 * 24
	default:
		return "", 0
	}
}
