package recording

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// parsePrices parses all prices using the same decimal mark.
func (r *recording) parsePrices() error {
	if err := r.rejectSplitPrices(); err != nil {
		return err
	}
	mark, err := r.findDecimalMark()
	if err != nil {
		return err
	}
	for _, row := range r.rows {
		row.price, err = parsePrice(row.priceText, mark)
		if err != nil {
			return fmt.Errorf("line %d: price %.60q: %w; fix or remove the row", row.line, row.priceText, err)
		}
	}
	return nil
}

func parsePrice(text string, mark input.DecimalMark) (price.Price, error) {
	plain, err := mark.Decimal(trimCurrency(text))
	if err != nil {
		return price.Price{}, err
	}
	return input.Price(plain)
}

func trimCurrency(text string) string {
	return strings.TrimFunc(text, func(c rune) bool { return unicode.Is(unicode.Sc, c) })
}

// rejectSplitPrices detects an unquoted price such as 3270,54 in a row whose last cell is empty, which
// input.Table can't catch. If any such row has a price with decimals, the rows merely have a trailing comma.
func (r *recording) rejectSplitPrices() error {
	first := slices.IndexFunc(r.rows, func(row *row) bool { return row.maybeSplit })
	isIntact := func(row *row) bool { return row.maybeSplit && row.hasDecimals() }
	if first < 0 || slices.ContainsFunc(r.rows, isIntact) {
		return nil
	}
	const format = "price %.60q may have been split at a comma: quote it, or remove the row's trailing comma"
	return malformedf(r.rows[first].line, format, r.rows[first].priceText)
}

// hasDecimals reports whether the price already has decimals, in which case appending ",5" makes it invalid.
func (r *row) hasDecimals() bool {
	_, err := input.Comma.Decimal(trimCurrency(r.priceText) + ",5")
	return err != nil
}

// findDecimalMark infers the decimal mark from the first price that is valid with only one of the two marks.
func (r *recording) findDecimalMark() (input.DecimalMark, error) {
	var ambiguousErr error
	for _, row := range r.rows {
		byPoint, fitsPoint := row.number(input.Point)
		byComma, fitsComma := row.number(input.Comma)
		switch {
		case !fitsComma:
			return input.Point, nil
		case !fitsPoint:
			return input.Comma, nil
		case ambiguousErr == nil && byPoint != byComma && r.mayHaveDecimalComma(row):
			const format = "price %q could mean %s or %s: write the prices with two or four decimals"
			ambiguousErr = malformedf(row.line, format, row.priceText, byPoint, byComma)
		}
	}
	return input.Point, ambiguousErr
}

// number returns the row's price in canonical form, if it is valid with the given decimal mark.
func (r *row) number(mark input.DecimalMark) (plain string, fits bool) {
	plain, err := mark.Decimal(trimCurrency(r.priceText))
	return plain, err == nil
}

// mayHaveDecimalComma reports whether a row may come from a locale that writes 3270 as 3.270. Spreadsheets in
// those locales separate cells with semicolons or tabs, and often write dates as 04.11.2025.
func (r *recording) mayHaveDecimalComma(row *row) bool {
	hasDottedDay := strings.Count(row.timeText, ".") > 1 && !r.timesAreOptional
	return r.separator == ';' || r.separator == '\t' || hasDottedDay || strings.Contains(row.priceText, ",")
}
