package input_test

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global/input"
)

func TestDurationAcceptsOnlyUnambiguousUnits(t *testing.T) {
	t.Parallel()
	checkForms(t, input.Duration, map[string]time.Duration{
		"600":      10 * time.Minute,
		"0.5":      500 * time.Millisecond,
		"10 min":   10 * time.Minute,
		"1H":       time.Hour,
		"1.5 days": 36 * time.Hour,
		"-1d 12h":  -36 * time.Hour,
		"2w":       14 * 24 * time.Hour,
	})
	checkCauses(t, input.Duration, map[string]string{
		"":        "want a duration",
		"1M":      "want a duration",
		"1h30":    "want a duration",
		"1 12h":   "want a duration",
		"10:00":   "want a duration",
		"1,5h":    "want a duration",
		"200000d": "want a duration",
	})
}

func TestPrintedDurationsRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		seconds := rapid.Int64Range(0, math.MaxInt32).Draw(t, "seconds")
		want := time.Duration(seconds) * time.Second
		inDays := fmt.Sprintf("%dd %ds", seconds/86400, seconds%86400)
		for _, text := range []string{want.String(), sprint(seconds), inDays} {
			if got, err := input.Duration(text); err != nil || got != want {
				t.Fatalf("%q: %s, %v; want %s", text, got, err, want)
			}
		}
	})
}

func TestIntAcceptsOnlyWholeNumbersInRange(t *testing.T) {
	t.Parallel()
	parse := func(text string) (int, error) { return input.Int(text, 1, 1000) }
	checkForms(t, parse, map[string]int{"1": 1, "+3": 3, "3.0": 3, "010": 10, "1_000": 1000, "0x10": 16})
	for _, text := range []string{"", "0", "1001", "2.5", "1.000", "1,000", "three"} {
		checkCauses(t, parse, map[string]string{text: "a whole number from 1 to 1000"})
	}
}

func TestDecimalNormalizesLocalNumberFormats(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"3270.540", "+03270.54", "3270,54", "3,270.54", "3.270,54", "3 270,54", "3’270.54", "3.27054E+03",
	} {
		checkForms(t, input.Decimal, map[string]string{text: "3270.54"})
	}
	checkForms(t, input.Decimal, map[string]string{
		"8.0844e-06": "0.0000080844",
		"8,084E-06":  "0.000008084",
		"0,125":      "0.125",
		"1.234":      "1.234",
		"1,234,567":  "1234567",
		"-.5":        "-0.5",
		"-0.0":       "0",
	})
	checkForms(t, input.Comma.Decimal, map[string]string{"1.234": "1234", "1,234": "1.234"})
	checkCauses(t, input.Decimal, map[string]string{"1,234": "ambiguous: want 1234 or 1.234"})
	for _, text := range []string{"", ".", "NaN", "1e", "1e999", "1.2.3", "32,70.54", "1 2", "--1", "0x10"} {
		checkCauses(t, input.Decimal, map[string]string{text: "want a number"})
	}
	checkCauses(t, input.Price, map[string]string{"0": "from 10^-18", "-1": "from 10^-18", "1e20": "below"})
}

// Package strconv serves as an independent reference: it prints each number with and without an exponent.
func TestPrintedNumbersRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		number := rapid.Float64Range(1e-18, 1e20).Draw(t, "number")
		mark := rapid.SampledFrom([]input.DecimalMark{input.Point, input.Comma}).Draw(t, "mark")
		want := strconv.FormatFloat(number, 'f', -1, 64)
		for _, format := range []byte("feE") {
			text := strings.Replace(strconv.FormatFloat(number, format, -1, 64), ".", string(mark), 1)
			if got, err := mark.Decimal(text); err != nil || got != want {
				t.Fatalf("%q: %s, %v; want %s", text, got, err, want)
			}
		}
	})
}

func TestPercentParsesToPartsPerMillion(t *testing.T) {
	t.Parallel()
	checkForms(t, input.Percent, map[string]int64{
		"1%":       10_000,
		"0,5 %":    5_000,
		".25%":     2_500,
		"-3%":      -30_000,
		"0.00016%": 2,
	})
	checkCauses(t, input.Percent, map[string]string{
		"0.01":   "missing percent sign",
		"1%%":    "want a percentage",
		"1,250%": "ambiguous",
		"1e30%":  "too large",
	})
}
