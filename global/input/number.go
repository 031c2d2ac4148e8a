package input

import (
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
