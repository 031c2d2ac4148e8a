package recording

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// parsePrices reads all prices with one decimal mark.
func (r *recording) parsePrices() error {
	if err := r.refuseSplitPrices(); err != nil {
		return err
	}
	mark, err := r.findDecimalMark()
	if err != nil {
		return err
	}
	for _, row := range r.rows {
		row.price, err = parsePrice(row.priceText, mark)
		if err != nil {
			return fmt.Errorf("line %d: price %.60q: %w; correct or remove the row", row.line, row.priceText, err)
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

// refuseSplitPrices finds 3270,54 without quotes where the table can't: before an empty last cell. A price
// with decimals in such a row shows that the rows only end with a needless comma.
func (r *recording) refuseSplitPrices() error {
	first := slices.IndexFunc(r.rows, func(row *row) bool { return row.maybeSplit })
	isIntact := func(row *row) bool { return row.maybeSplit && row.hasDecimals() }
	if first < 0 || slices.ContainsFunc(r.rows, isIntact) {
		return nil
	}
	const format = "price %.60q may go on behind its comma: put quotes around it, or remove the row's last comma"
	return refuse(r.rows[first].line, format, r.rows[first].priceText)
}

// hasDecimals reports whether a price is complete: one that has its decimals can't take ",5" behind it.
func (r *row) hasDecimals() bool {
	_, err := input.Comma.Decimal(trimCurrency(r.priceText) + ",5")
	return err != nil
}

// findDecimalMark returns the mark of the first price that only one mark can read.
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
			const format = "price %q may be %s or %s: write the prices with two or four decimals"
			ambiguousErr = refuse(row.line, format, row.priceText, byPoint, byComma)
		}
	}
	return input.Point, ambiguousErr
}

// number returns the plain form of a row's price, if the mark can read it.
func (r *row) number(mark input.DecimalMark) (plain string, fits bool) {
	plain, err := mark.Decimal(trimCurrency(r.priceText))
	return plain, err == nil
}

// mayHaveDecimalComma reports whether a row may come from a country that writes 3.270 for 3270. Spreadsheets
// there separate cells by semicolons or tabs, and many write days as 04.11.2025.
func (r *recording) mayHaveDecimalComma(row *row) bool {
	hasDottedDay := strings.Count(row.timeText, ".") > 1 && !r.timesAreOptional
	return r.separator == ';' || r.separator == '\t' || hasDottedDay || strings.Contains(row.priceText, ",")
}
