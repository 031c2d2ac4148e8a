package input_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// checkForms checks that each text parses to its value, with and without surrounding whitespace.
func checkForms[T comparable](t *testing.T, parse func(string) (T, error), forms map[string]T) {
	t.Helper()
	for form, want := range forms {
		for _, text := range []string{form, "\ufeff " + form + "\u00a0\t\r\n"} {
			if got, err := parse(text); err != nil || got != want {
				t.Errorf("%q: %v, %v; want %v", text, got, err, want)
			}
		}
	}
}

// checkCauses checks that each text is rejected with an error that contains the given cause.
func checkCauses[T any](t *testing.T, parse func(string) (T, error), causes map[string]string) {
	t.Helper()
	for text, cause := range causes {
		got, err := parse(text)
		if !errors.Is(err, global.ErrMalformed) || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: %v, %v; want an error with %q", text, got, err, cause)
		}
		if errors.Is(err, input.ErrAmbiguous) != strings.Contains(cause, "ambiguous") {
			t.Errorf("%q: got %v, want ErrAmbiguous: %t", text, err, strings.Contains(cause, "ambiguous"))
		}
	}
}

// reprint returns a function that parses a text and formats the result.
func reprint[T any](parse func(string) (T, error), format func(T) string) func(string) (string, error) {
	return func(text string) (string, error) {
		value, err := parse(text)
		return format(value), err
	}
}

func sprint[T any](value T) string { return fmt.Sprint(value) }

func anyInt(text string) (int, error) { return input.Int(text, math.MinInt, math.MaxInt) }

// valueKind is a parser and a sample of valid input.
type valueKind struct {
	sample  string
	reprint func(string) (string, error)
}

func valueKinds() map[string]valueKind {
	stamp := func(t time.Time) string { return t.Format(time.RFC3339Nano) }
	percent := func(ppm int64) string { return fmt.Sprintf("%de-4%%", ppm) }
	return map[string]valueKind{
		"time":     {"2026-12-23 17:40:05.5 +01:00", reprint(input.Time, stamp)},
		"day":      {"12/23/2026 5:40 PM", reprint(input.Time, stamp)},
		"unix":     {"1798047600000", reprint(input.Time, stamp)},
		"duration": {"1d 12h30m", reprint(input.Duration, sprint)},
		"int":      {"-120", reprint(anyInt, sprint)},
		"decimal":  {"3,270.54e-1", reprint(input.Decimal, sprint)},
		"price":    {"3 270,54", reprint(input.Price, sprint)},
		"percent":  {"0.25 %", reprint(input.Percent, percent)},
		"bool":     {"true", reprint(input.Bool, sprint)},
		"level":    {"warning", reprint(input.LogLevel, sprint)},
		"pair":     {"eth/usd", reprint(input.Pair, sprint)},
		"hostport": {"[::1]:9000", reprint(input.HostPort, sprint)},
	}
}

// After a random typo, a value must either be rejected with the expected format, or survive being printed and parsed
// again.
func TestMistypedValueIsRejectedOrRoundTrips(t *testing.T) {
	t.Parallel()
	typo := rapid.StringOfN(rapid.RuneFrom([]rune("0159 .,:/+-_%'TZesmx\u00a0é")), 0, 2, -1)
	for name, kind := range valueKinds() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rapid.Check(t, func(t *rapid.T) {
				from := rapid.IntRange(0, len(kind.sample)).Draw(t, "from")
				to := rapid.IntRange(from, len(kind.sample)).Draw(t, "to")
				text := kind.sample[:from] + typo.Draw(t, "slip") + kind.sample[to:]
				printed, err := kind.reprint(text)
				if err != nil {
					if !errors.Is(err, global.ErrMalformed) || !strings.Contains(err.Error(), "want ") {
						t.Fatalf("%q: got %v, want ErrMalformed with the expected format", text, err)
					}
					return
				}
				if again, err := kind.reprint(printed); err != nil || again != printed {
					t.Fatalf("%q prints as %q, which parses to %q (error: %v), want the same value", text, printed, again, err)
				}
			})
		})
	}
}

// A secret may be pasted into the wrong setting.
func TestErrorsDoNotRepeatTheValue(t *testing.T) {
	t.Parallel()
	for name, kind := range valueKinds() {
		for _, text := range []string{"hunter2", kind.sample + "?hunter2", strings.Repeat("hunter2", 1000)} {
			if _, err := kind.reprint(text); err == nil || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s %.40q: got %v, want an error that doesn't contain the value", name, text, err)
			}
		}
	}
}

func TestListSplitsAtCommasAndTrims(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		" \r\n":      nil,
		"a":          {"a"},
		"a , b,\n c": {"a", "b", "c"},
		"a,b, ":      {"a", "b"},
		"a,,b":       {"a", "", "b"},
		",":          {""},
	} {
		if got := input.List(text); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestBoolAndPairAcceptCommonSpellings(t *testing.T) {
	t.Parallel()
	checkForms(t, input.Bool, map[string]bool{"True": true, "T": true, "yes": true, "0": false, "OFF": false})
	checkCauses(t, input.Bool, map[string]string{"": "true or false", "2": "true or false"})
	checkForms(t, input.Pair, map[string]price.Pair{"eth/usd": "ETH-USD", "1inch_USD": "1INCH-USD"})
	checkCauses(t, input.Pair, map[string]string{"ETHUSD": "BASE-QUOTE", "ſol-usd": "BASE-QUOTE"})
}

func TestHostPortValidatesListenAddresses(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		":0", "localhost:9000", "[::]:65535", "[fe80::1%eth0]:9000", ":http", "localhost:", "[::1]:", ":",
	} {
		checkForms(t, input.HostPort, map[string]string{text: text})
	}
	checkCauses(t, input.HostPort, map[string]string{
		"127.0.0.1":             "missing port",
		"fe80::":                "missing port",
		"[::1]":                 "missing port",
		"::1":                   "missing port",
		"9000":                  "missing host",
		"localhost:65536":       "0 to 65535",
		"http://localhost:9000": "a URL",
		"$HOST:9000":            "HOST:PORT",
	})
}
