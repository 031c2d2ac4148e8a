package input

import (
	"errors"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
)

// Int parses an integer between minimum and maximum, inclusive. Pass math.MinInt or math.MaxInt for no limit.
func Int(text string, minimum, maximum int) (int, error) {
	n, err := parseInt(Trim(text))
	switch {
	case err == nil && minimum <= n && n <= maximum:
		return n, nil
	case maximum < math.MaxInt:
		return 0, malformedf("want a whole number from %d to %d", minimum, maximum)
	case minimum > math.MinInt:
		return 0, malformedf("want a whole number of at least %d", minimum)
	default:
		return 0, malformedf("want a whole number")
	}
}

// parseInt treats 010 as decimal. It also accepts 3.0, as written by pandas, and 1_000 and 0x10, as Go flags
// do. It rejects 1.000, which means one thousand in many locales.
func parseInt(text string) (int, error) {
	if n, err := strconv.Atoi(strings.TrimSuffix(text, ".0")); err == nil {
		return n, nil
	}
	n, err := strconv.ParseInt(text, 0, strconv.IntSize)
	return int(n), err
}

// Price parses a number in any format that Decimal accepts, and rounds it like price.Parse.
func Price(text string) (price.Price, error) { return toPrice(Decimal(text)) }

// Price is like the package-level Price, for input whose decimal mark is known.
func (m DecimalMark) Price(text string) (price.Price, error) {
	if !strings.ContainsAny(text, "eE") { // most prices don't need big.Rat, which is slow
		if p, err := price.Parse(m.normalize(text)); err == nil {
			return p, nil
		}
	}
	return toPrice(m.Decimal(text))
}

func toPrice(plain string, err error) (price.Price, error) {
	if err != nil {
		return price.Price{}, err
	}
	p, err := price.Parse(plain)
	if err != nil {
		return price.Price{}, malformedf("want a number from 10^-18 to below 10^20, with at most 30 decimals")
	}
	return p, nil
}

const wantPercent = "want a percentage such as 1% or 0.25%"

// Percent parses a percentage and returns it rounded to parts per million. The result may be negative, so the
// caller must check its range. The percent sign is required, because 0.01 could mean either 1% or 0.01%.
func Percent(text string) (ppm int64, err error) {
	number, hasPercent := strings.CutSuffix(Trim(text), "%")
	plain, err := Decimal(number)
	switch {
	case errors.Is(err, ErrAmbiguous):
		return 0, err
	case err != nil:
		return 0, malformedf("%s", wantPercent)
	case !hasPercent:
		return 0, malformedf("missing percent sign: %s", wantPercent)
	}
	ppm, err = strconv.ParseInt(Rat(plain+"e4").FloatString(0), 10, 64)
	if err != nil {
		return 0, malformedf("too large: %s", wantPercent)
	}
	return ppm, nil
}

// DecimalMark is the decimal separator. Thousands may be separated by the other mark, a space or an
// apostrophe.
type DecimalMark string

const (
	// Point is the decimal mark in 3,270.54.
	Point DecimalMark = "."
	// Comma is the decimal mark in 3.270,54.
	Comma DecimalMark = ","
)

// Decimal parses a number and returns it in canonical form without losing precision. That form uses a decimal
// point and has no exponent, plus sign or redundant zeros. A single point is always the decimal mark, and so
// is a comma that can't be a thousands separator. The error for a value such as 1,234 wraps ErrAmbiguous.
func Decimal(text string) (string, error) {
	byPoint, pointErr := Point.Decimal(text)
	if !strings.Contains(text, ",") {
		return byPoint, pointErr
	}
	byComma, commaErr := Comma.Decimal(text)
	switch {
	case pointErr == nil && commaErr == nil:
		return "", malformedf("the comma is %w: want %s or %s", ErrAmbiguous, byPoint, byComma)
	case commaErr == nil:
		return byComma, nil
	default:
		return byPoint, pointErr
	}
}

// Decimal is like the package-level Decimal, for input whose decimal mark is known.
func (m DecimalMark) Decimal(text string) (string, error) {
	n := Rat(m.normalize(text))
	if n == nil {
		return "", malformedf("want a number such as 3270%s54", m)
	}
	decimals, _ := n.FloatPrec()
	plain := n.FloatString(decimals)
	if len(plain) > maxValue {
		return "", malformedf("want a number of at most %d digits", maxValue)
	}
	return plain, nil
}

// grouped matches an integer with thousands separators. It has no exponent, so 1.234e5 has a decimal point.
var grouped = regexp.MustCompile(`^[+-]?[1-9]\d{0,2}((\.\d{3})+|(,\d{3})+|( \d{3})+|(['’]\d{3})+)$`)

// normalize removes thousands separators and turns the decimal mark into a point. The result is a valid number only if
// text is one.
func (m DecimalMark) normalize(text string) string {
	text = plainSpaces(Trim(text))
	whole, _, _ := strings.Cut(text, string(m))
	switch {
	case !isDigits(whole) && grouped.MatchString(whole):
		text = strings.Map(dropSeparator, whole) + text[len(whole):]
	case strings.Contains(whole, "."): // neither the decimal mark nor a thousands separator
		return ""
	}
	return strings.Replace(text, string(m), ".", 1)
}

func dropSeparator(c rune) rune {
	if strings.ContainsRune("., '’", c) {
		return -1
	}
	return c
}

// The limits on a number's length and on its exponent keep exact arithmetic fast.
const maxNumber = 1000

var plainNumber = regexp.MustCompile(`^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,3})?$`)

// Rat returns the exact value of a number as programs write it, without spaces or separators, or else nil. Unlike
// big.Rat, it rejects hex, fractions and underscores.
func Rat(text string) *big.Rat {
	if len(text) > maxNumber || !plainNumber.MatchString(text) {
		return nil
	}
	n, _ := new(big.Rat).SetString(text)
	return n
}
