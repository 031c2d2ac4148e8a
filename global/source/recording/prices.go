package recording

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// noPrice matches an empty cell or a zero, which exports have for the time before a coin traded.
var noPrice = regexp.MustCompile(`^[\pZ\p{Sc}]*(0+([.,]0*)?([eE][+-]?\d+)?)?[\pZ\p{Sc}]*$`)

// parsePrices drops the sorted rows before the first price, and sets the price of the others. A later zero is an error,
// because it could be either a gap or a crash.
//
// A file has one decimal mark, so it is read once with each. The reading that gets further is the right one, and if it
// fails too, its error names the faulty row.
func (r *recording) parsePrices() error {
	first := slices.IndexFunc(r.rows, func(row *row) bool { return !noPrice.MatchString(row.priceText) })
	r.rows = r.rows[max(first, 0):]
	prices, err := r.readPrices(input.Point)
	byComma, commaErr := r.readPrices(input.Comma)
	switch {
	case len(byComma) > len(prices):
		prices, err = byComma, commaErr
	case err == nil && commaErr == nil:
		err = r.rejectAmbiguousPrices(prices, byComma)
	}
	for i, p := range prices {
		r.rows[i].price = p
	}
	if err != nil {
		return err
	}
	return r.rejectMixedPairs()
}

// readPrices returns the prices up to the first one that is invalid with a decimal mark.
func (r *recording) readPrices(mark input.DecimalMark) ([]price.Price, error) {
	prices := make([]price.Price, 0, len(r.rows))
	for _, row := range r.rows {
		p, err := mark.Price(trimCurrency(row.priceText))
		if err != nil {
			return prices, fmt.Errorf("line %d: price %.60q: %w; fix or remove the row", row.line, row.priceText, err)
		}
		prices = append(prices, p)
	}
	return prices, nil
}

func trimCurrency(text string) string {
	return strings.TrimFunc(text, func(c rune) bool { return unicode.Is(unicode.Sc, c) })
}

// rejectAmbiguousPrices checks a file that is valid with both marks, such as one with only 2.100 and 999. The point
// applies, unless the readings differ in a row that may have a decimal comma.
func (r *recording) rejectAmbiguousPrices(byPoint, byComma []price.Price) error {
	for i, row := range r.rows {
		if byPoint[i] != byComma[i] && r.mayHaveDecimalComma(row) {
			const format = "price %q could mean %s or %s: write the prices with two or four decimals"
			return malformedf(row.line, format, row.priceText, byPoint[i], byComma[i])
		}
	}
	return nil
}

// mayHaveDecimalComma reports whether a row may come from a locale that writes 3270 as 3.270. Spreadsheets in
// those locales separate cells with semicolons or tabs, and often write dates as 04.11.2025.
func (r *recording) mayHaveDecimalComma(row *row) bool {
	hasDottedDay := strings.Count(row.timeText, ".") > 1
	return r.separator == ';' || r.separator == '\t' || hasDottedDay || strings.Contains(row.priceText, ",")
}
