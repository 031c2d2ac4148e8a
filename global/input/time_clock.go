package input

import (
	"strings"
	"time"
)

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
