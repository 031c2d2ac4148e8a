package input_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
)

// december returns a time in December 2026.
func december(day, hour, minute int) time.Time {
	return time.Date(2026, time.December, day, hour, minute, 0, 0, time.UTC)
}

func TestTimeAcceptsOnlyUnambiguousFormats(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"2026-12-23 17:40", "2026-12-23T17:40Z", "2026-12-23t17:40:00z", "2026-12-23 17:40:00 UTC",
		"2026-12-23 17:40:00+00", "2026-12-23 17:40+00", "2026-12-23 18:40:00+01",
		"2026-12-23 23:10:00+05:30", "2026-12-24 02:40 +0900",
		"2026-12-23 18:40 +0100 UTC", "2026-12-23 18:40:00 +0100 CET", "2026-12-23 17:40:00 +0000 UTC",
		"2026/12/23 17:40", "23.12.2026, 17:40", "23/12/2026 17:40", "12/23/2026 5:40\u202fpm",
		"23 Dec 2026 17:40", "December 23, 2026 17:40", "Wed, 23 Dec 2026 17:40:00 GMT",
		"Wed Dec 23 17:40:00 UTC 2026", "202612231740", "20261223174000", "20261223T174000.000Z",
		"1798047600", "1798047600.0", "1798047600000", "1798047600000000", "1798047600000000000",
	} {
		checkForms(t, input.Time, map[string]time.Time{text: december(23, 17, 40)})
	}
	checkForms(t, input.Time, map[string]time.Time{
		"2026-12-23":          december(23, 0, 0),
		"20261223":            december(23, 0, 0),
		"1.12.26":             december(1, 0, 0),
		"12/12/2026 12:05 AM": december(12, 0, 5),
		"1798047600.25":       december(23, 17, 40).Add(250 * time.Millisecond),
		"0":                   time.Unix(0, 0).UTC(),
		"253402300799":        time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC),
	})
	checkForms(t, input.DayFirst.Time, map[string]time.Time{"01/12/26": december(1, 0, 0)})
	checkForms(t, input.MonthFirst.Time, map[string]time.Time{"12-01-2026": december(1, 0, 0)})
	checkCauses(t, input.Time, map[string]string{
		"":                       "want a time",
		"Total":                  "want a time",
		"1.79805E+12":            "want a time",
		"17:40":                  "missing or invalid date",
		"2026":                   "too small",
		"46379.73":               "too small",
		"99999999999999999999":   "too large",
		"2026-02-30":             "invalid date",
		"20261323174000":         "invalid date",
		"2026-12-2,3":            "invalid date",
		"2026-23-12":             "invalid date",
		"2026-12-23 17:4 0":      "invalid time of day",
		"2026-12-23 25:00":       "invalid time of day",
		"2026-12-23 17:40 IST":   "zone",
		"2026-12-23 1:00 UTC+01": "zone", // Postgres reads it as an hour behind UTC
		"01/02/2026":             "ambiguous: want 2026-02-01 or 2026-01-02",
		"26-12-23":               "two-digit year is ambiguous",
	})
}

func drawTime(t *rapid.T) time.Time {
	return time.UnixMilli(rapid.Int64Range(1e12, 4e12).Draw(t, "unix milliseconds")).UTC()
}

func TestPrintedTimesRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		exact := drawTime(t)
		second := exact.Truncate(time.Second)
		zone := time.FixedZone("XYZ", rapid.IntRange(-48, 56).Draw(t, "quarter hours")*15*60)
		now := exact.Add(time.Duration(rapid.IntRange(-30, 23*3600).Draw(t, "seconds later")) * time.Second)
		for text, want := range map[string]time.Time{
			input.FormatTime(exact):                  second,
			input.FormatClock(exact):                 second,
			exact.Format("15:04:05.000Z"):            exact,
			exact.Format(consensus.TimeFormat):       exact,
			exact.Format(http.TimeFormat):            second,
			exact.In(zone).Format(time.RFC3339Nano):  exact,
			exact.In(zone).Format("15:04:05-07:00"):  second,
			exact.In(zone).String():                  exact,
			strconv.FormatInt(exact.Unix(), 10):      second,
			strconv.FormatInt(exact.UnixMilli(), 10): exact,
		} {
			got, err := input.TimeBefore(text, now.In(zone))
			if err != nil || !got.Equal(want) || got.Location() != time.UTC {
				t.Fatalf("%q at %s: %s, %v; want %s", text, now, got, err, want)
			}
		}
	})
}

func TestRelativeTimesResolveAgainstNow(t *testing.T) {
	t.Parallel()
	now := december(23, 12, 0)
	before := func(text string) (time.Time, error) { return input.TimeBefore(text, now) }
	checkForms(t, before, map[string]time.Time{
		"now":   now,
		"-2d":   december(21, 12, 0),
		"08:00": december(23, 8, 0),
		"17:40": december(22, 17, 40),
	})
	checkCauses(t, before, map[string]string{"-2x": "want a duration", "-5": "unit", "+1798047600": "unit"})
	after := func(text string) (time.Time, error) { return input.TimeAfter(text, now) }
	checkForms(t, after, map[string]time.Time{
		"+2h":   december(23, 14, 0),
		"08:00": december(24, 8, 0),
		"17:40": december(23, 17, 40),
	})
}

func TestRangeResolvesOpenAndPartialBounds(t *testing.T) {
	t.Parallel()
	parse := func(text string) ([2]time.Time, error) {
		from, to, _ := strings.Cut(text, "..")
		begin, end, err := input.Range(from, to, december(25, 12, 0))
		return [2]time.Time{begin, end}, err
	}
	checkForms(t, parse, map[string][2]time.Time{
		"..":                           {},
		"2026-12-23..":                 {december(23, 0, 0), {}},
		"..2026-12-23":                 {{}, december(23, 0, 0)},
		"2026-12-23..2026-12-23":       {december(23, 0, 0), december(24, 0, 0)},
		"23.12.2026..20261223":         {december(23, 0, 0), december(24, 0, 0)},
		"2026-12-23 17:40..2026-12-23": {december(23, 17, 40), december(24, 0, 0)},
		"2026-12-01..2026-12-23":       {december(1, 0, 0), december(23, 0, 0)},
		"2026-12-23..2026-12-23 00:00": {december(23, 0, 0), december(23, 0, 0)},
		"2026-12-23 17:40..18:00":      {december(23, 17, 40), december(23, 18, 0)},
		"11:00..13:00":                 {december(25, 11, 0), december(25, 13, 0)},
		"-2h..now":                     {december(25, 10, 0), december(25, 12, 0)},
	})
	checkCauses(t, parse, map[string]string{
		"2026-12-23..2026-12-22": "ends at 2026-12-22 00:00:00Z, before it starts at 2026-12-23 00:00:00Z",
		"11:00..10:00":           "before it starts",
		"noon..":                 "start of range",
		"..noon":                 "end of range",
	})
}

func TestStartReadsADurationAsTimeAgo(t *testing.T) {
	t.Parallel()
	start := func(text string) (time.Time, error) { return input.Start(text, december(23, 12, 0)) }
	checkForms(t, start, map[string]time.Time{
		"24h": december(22, 12, 0), "-24h": december(22, 12, 0), "7 days": december(16, 12, 0),
		"1h30m": december(23, 10, 30), "20261201": december(1, 0, 0), "08:00": december(23, 8, 0),
	})
	checkCauses(t, start, map[string]string{"24": "too small", "-5": "missing unit", "1M": "want a time"})
}
