package input

import (
	"cmp"
	"errors"
	"math"
	"math/big"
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
func (m DecimalMark) Price(text string) (price.Price, error) { return toPrice(m.Decimal(text)) }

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
	exact, _ := new(big.Rat).SetString(plain + "e4") // a plain decimal
	ppm, err = strconv.ParseInt(exact.FloatString(0), 10, 64)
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

// maxExponent limits the number of zeros that an exponent can add.
const maxExponent = 64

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
	text, negative := cutSign(Trim(text))
	if len(text) > maxValue {
		return "", malformedf("want a number of at most %d digits", maxValue)
	}
	mantissa, exponent, exponentOK := cutExponent(text)
	whole, fraction, _ := strings.Cut(mantissa, string(m))
	whole = ungroup(whole)
	if !exponentOK || !isDigits(whole+fraction) {
		return "", malformedf("want a number such as 3270%s54", m)
	}
	plain := placePoint(whole+fraction, len(whole)+exponent)
	if negative && plain != "0" {
		return "-" + plain, nil
	}
	return plain, nil
}

func cutExponent(text string) (mantissa string, exponent int, ok bool) {
	i := strings.IndexAny(text, "eE")
	if i < 0 {
		return text, 0, true
	}
	exponent, err := strconv.Atoi(text[i+1:])
	return text[:i], exponent, err == nil && -maxExponent <= exponent && exponent <= maxExponent
}

// ungroup removes thousands separators. It returns text that is not in groups of three digits unchanged.
func ungroup(whole string) string {
	first, rest := cutLeading(plainSpaces(whole), digits)
	if rest == "" || first == "" || len(first) > 3 || first[0] == '0' {
		return whole
	}
	rest = strings.ReplaceAll(rest, "’", "'")
	mark := rest[:1]
	if !strings.ContainsAny(mark, ".,' ") {
		return whole
	}
	for group := range strings.SplitSeq(rest[1:], mark) {
		if len(group) != 3 {
			return whole
		}
	}
	return first + strings.ReplaceAll(rest, mark, "")
}

// placePoint inserts a decimal point after the given number of digits and returns the canonical form.
func placePoint(number string, before int) string {
	if before < 0 {
		number = strings.Repeat("0", -before) + number
		before = 0
	}
	if before > len(number) {
		number += strings.Repeat("0", before-len(number))
	}
	whole := cmp.Or(strings.TrimLeft(number[:before], "0"), "0")
	fraction := strings.TrimRight(number[before:], "0")
	if fraction == "" {
		return whole
	}
	return whole + "." + fraction
}
