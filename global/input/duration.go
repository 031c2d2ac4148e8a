package input

import (
	"math"
	"strings"
	"time"
)

const wantDuration = "want a duration such as 30s, 10m, 1h30m, 7d, or 600 for seconds"

// Duration reads what time.ParseDuration reads, days and weeks, units as words such as "10 min", and a bare
// number of seconds. It may be negative: the caller checks the bounds.
func Duration(text string) (time.Duration, error) {
	text = Trim(text)
	if len(text) > maxValue {
		return 0, refuse(wantDuration)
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

// sumTerms adds numbers with units, such as "1d 12h".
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
			return 0, refuse(wantDuration)
		}
		if int64(term) > int64(math.MaxInt64-sum)/factor {
			return 0, refuse("it is longer than 292 years: " + wantDuration)
		}
		sum += time.Duration(int64(term) * factor)
		text = rest[unitEnd:]
	}
	return sum, nil
}

// durationUnit returns a unit as a multiple of one that Go knows. For an unknown word goUnit is empty.
func durationUnit(word string) (goUnit string, factor int64) {
	if word == "M" { // a month in the APIs of exchanges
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
