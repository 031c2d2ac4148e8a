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

// Int reads a whole number from least to most. Pass math.MinInt or math.MaxInt for no bound.
func Int(text string, least, most int) (int, error) {
	n, err := parseInt(Trim(text))
	switch {
	case err == nil && least <= n && n <= most:
		return n, nil
	case most < math.MaxInt:
		return 0, refuse("want a whole number from %d to %d", least, most)
	case least > math.MinInt:
		return 0, refuse("want a whole number, at least %d", least)
	default:
		return 0, refuse("want a whole number")
	}
}

// parseInt reads 010 as ten. It also reads 3.0 as pandas writes it, and 1_000 and 0x10 as Go's flags do.
// 1.000 is refused: it is a thousand in many countries.
func parseInt(text string) (int, error) {
	if n, err := strconv.Atoi(strings.TrimSuffix(text, ".0")); err == nil {
		return n, nil
	}
	n, err := strconv.ParseInt(text, 0, strconv.IntSize)
	return int(n), err
}

// Price reads what Decimal reads, and rounds it as price.Parse does.
func Price(text string) (price.Price, error) {
	plain, err := Decimal(text)
	if err != nil {
		return price.Price{}, err
	}
	p, err := price.Parse(plain)
	if err != nil {
		return price.Price{}, refuse("want a number from 10^-18 to below 10^20, with at most 30 decimals")
	}
	return p, nil
}

const wantPercent = "want a percentage such as 1% or 0.25%"

// Percent reads a number with a percent sign, and returns it rounded to parts per million. It may be
// negative: the caller checks the bounds. The % is needed, because 0.01 could mean 1%.
func Percent(text string) (ppm int64, err error) {
	number, hasPercent := strings.CutSuffix(Trim(text), "%")
	plain, err := Decimal(number)
	switch {
	case errors.Is(err, ErrAmbiguous):
		return 0, err
	case err != nil:
		return 0, refuse("%s", wantPercent)
	case !hasPercent:
		return 0, refuse("it has no percent sign: %s", wantPercent)
	}
	exact, _ := new(big.Rat).SetString(plain + "e4") // a plain decimal
	ppm, err = strconv.ParseInt(exact.FloatString(0), 10, 64)
	if err != nil {
		return 0, refuse("it is too large: %s", wantPercent)
	}
	return ppm, nil
}

// DecimalMark is the character before the decimals. The other mark, a blank or ' may group the thousands.
type DecimalMark string

const (
	// Point reads 3,270.54.
	Point DecimalMark = "."
	// Comma reads 3.270,54.
	Comma DecimalMark = ","
)

// maxExponent bounds the zeros that an exponent adds.
const maxExponent = 64

// Decimal reads a number and returns it in its plain form, exactly: with a point, and without an exponent, a
// plus or needless zeros. A single point is the decimal mark. So is a comma that can't group thousands; the
// error for 1,234 wraps ErrAmbiguous.
func Decimal(text string) (string, error) {
	byPoint, pointErr := Point.Decimal(text)
	if !strings.Contains(text, ",") {
		return byPoint, pointErr
	}
	byComma, commaErr := Comma.Decimal(text)
	switch {
	case pointErr == nil && commaErr == nil:
		return "", refuse("its comma is %w: want %s or %s", ErrAmbiguous, byPoint, byComma)
	case commaErr == nil:
		return byComma, nil
	default:
		return byPoint, pointErr
	}
}

// Decimal is like the function Decimal, for a file whose decimal mark is known.
func (m DecimalMark) Decimal(text string) (string, error) {
	text, negative := cutSign(Trim(text))
	if len(text) > maxValue {
		return "", refuse("want a number of at most %d digits", maxValue)
	}
	mantissa, exponent, exponentOK := cutExponent(text)
	whole, fraction, _ := strings.Cut(mantissa, string(m))
	whole = ungroup(whole)
	if !exponentOK || !isDigits(whole+fraction) {
		return "", refuse("want a number such as 3270%s54", m)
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

// ungroup removes the marks between groups of three digits. It leaves any other text as it is.
func ungroup(whole string) string {
	first, rest := cutLeading(plainBlanks(whole), digits)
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

// placePoint puts the point behind the first digits of a number, and returns its plain form.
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
