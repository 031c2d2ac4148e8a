// Package recording reads recorded prices from CSV, as exchanges, data vendors and spreadsheets save them.
//
// The decimal mark and the order of day and month hold for a whole file. So the cells are collected first,
// and parsed afterwards. That also refuses a file with too many rows quickly.
package recording

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	maxRows     = 1_000_000   // of all pairs: two years of minutes
	maxLines    = 4 * maxRows // including empty ones
	maxRowBytes = 64 << 10
)

// recording is a file on its way from cells to prices.
type recording struct {
	pair      price.Pair
	separator rune
	rows      []*row

	// timesAreOptional is true under the header time,close. People write such files as scripts for tests,
	// with counters or words for times. If the times give no direction, the rows play in the order of the file.
	timesAreOptional bool
}

// row has the cells of a row that matter, and later their values.
type row struct {
	line       int
	timeText   string
	priceText  string
	symbol     string
	maybeSplit bool // see columns.maybeSplit

	unixMicro int64
	price     price.Price
}

// Read returns the prices of a pair, oldest first. There is at least one. An error about the content wraps
// global.ErrMalformed.
func Read(file io.Reader, pair price.Pair) ([]price.Price, error) {
	table, err := openTable(file, pair)
	if err != nil {
		return nil, err
	}
	rows, err := readRows(table, pair)
	if err != nil {
		return nil, err
	}
	r := &recording{
		pair:             pair,
		separator:        table.Separator,
		rows:             rows,
		timesAreOptional: hasOptionalTimes(table),
	}
	for _, step := range []func() error{r.dropUntimedRows, r.selectPair, r.parsePrices, r.orderByTime} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	prices := make([]price.Price, len(r.rows))
	for i, row := range r.rows {
		prices[i] = row.price
	}
	return prices, nil
}

func readRows(table *input.Table, pair price.Pair) ([]*row, error) {
	columns, err := findColumns(table, pair)
	if err != nil {
		return nil, err
	}
	var rows []*row
	for {
		cells, err := table.Read()
		if errors.Is(err, io.EOF) {
			return rows, nil
		}
		if errors.Is(err, input.ErrWideRow) && columns.extract(cells).isRemark() {
			err = nil // a sentence may have any number of commas
		}
		if err != nil {
			return nil, err
		}
		if len(rows) == maxRows || cells.Line > maxLines {
			return nil, refuse(cells.Line, "want 1 to %d rows: use a part of the file", maxRows)
		}
		rows = append(rows, columns.extract(cells))
	}
}

func refuse(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %w: %s", line, global.ErrMalformed, fmt.Sprintf(format, args...))
}

// selectPair keeps the rows of the recording's pair, if the rows have symbols.
func (r *recording) selectPair() error {
	if !slices.ContainsFunc(r.rows, func(row *row) bool { return row.symbol != "" }) {
		return nil
	}
	for _, row := range r.rows {
		if row.symbol == "" {
			return refuse(row.line, "the row has no pair: fill it in, or remove the column")
		}
	}
	symbol, err := r.findSymbol()
	if err != nil {
		return err
	}
	r.rows = slices.DeleteFunc(r.rows, func(row *row) bool { return plainName(row.symbol) != symbol })
	return nil
}

// findSymbol returns the plain name of the pair in the file: its own, or else the only one that resembles it.
func (r *recording) findSymbol() (string, error) {
	own := plainName(string(r.pair))
	if slices.ContainsFunc(r.rows, func(row *row) bool { return plainName(row.symbol) == own }) {
		return own, nil
	}
	first := slices.IndexFunc(r.rows, r.resemblesPair)
	if first < 0 {
		const format = "its pair is %.40q, and no row has %s: choose a pair of the file, or remove the column"
		return "", refuse(r.rows[0].line, format, r.rows[0].symbol, r.pair)
	}
	symbol := plainName(r.rows[first].symbol)
	for _, row := range r.rows {
		if plainName(row.symbol) != symbol && r.resemblesPair(row) {
			const format = "both %.40q and %.40q may mean %s: keep the rows of one"
			return "", refuse(row.line, format, r.rows[first].symbol, row.symbol, r.pair)
		}
	}
	return symbol, nil
}

// resemblesPair accepts ETH, ETHUSDT, XETHZUSD and X:ETHUSD for ETH-USD. Some exchanges write XBT for BTC.
func (r *recording) resemblesPair(row *row) bool {
	base, quote := currencies(r.pair)
	symbol := strings.ReplaceAll(plainName(row.symbol), "xbt", "btc")
	_, behind, hasBase := strings.Cut(symbol, base)
	return symbol == base || (hasBase && strings.HasPrefix(strings.TrimLeft(behind, "xz"), quote))
}

// currencies returns the two parts of a pair, in lower case.
func currencies(pair price.Pair) (base, quote string) {
	base, quote, _ = strings.Cut(strings.ToLower(string(pair)), "-")
	return base, quote
}

const maxTotals = 5 // rows below the prices; more are probably prices that have lost their times

// dropUntimedRows drops remarks anywhere, and totals below the prices. A number among the prices is refused,
// because it may be a price that has lost its time.
func (r *recording) dropUntimedRows() error {
	if len(r.rows) == 0 {
		return fmt.Errorf("%w: it has only a header: want 1 to %d rows", global.ErrMalformed, maxRows)
	}
	if !slices.ContainsFunc(r.rows, (*row).looksTimed) {
		return nil // orderByTime decides whether words may stand for times
	}
	r.rows = slices.DeleteFunc(r.rows, (*row).isRemark)
	end := slices.IndexFunc(r.rows, func(row *row) bool { return !row.looksTimed() })
	if end < 0 {
		return nil
	}
	isScript := r.timesAreOptional && !slices.ContainsFunc(r.rows, (*row).hasReadableTime)
	isBelow := len(r.rows)-end <= maxTotals && !slices.ContainsFunc(r.rows[end:], (*row).looksTimed)
	switch {
	case isBelow && (!isScript || r.rows[end].isTotal()):
		r.rows = r.rows[:end]
		return nil
	case isScript:
		return nil
	default:
		row := r.rows[end]
		return refuse(row.line, "%.40q is not a time: give the row its time, or remove it", row.timeText)
	}
}

// isTotal tells a total from a last step of a script, such as "crash".
func (r *row) isTotal() bool {
	label := strings.ToLower(r.timeText)
	return strings.Contains(label, "total") || strings.HasPrefix(label, "sum")
}

// isRemark reports whether a row has neither a time nor a number: a comment, units, or the header again.
func (r *row) isRemark() bool {
	if r.looksTimed() {
		return false
	}
	_, err := input.Decimal(trimCurrency(r.priceText))
	return err != nil && !errors.Is(err, input.ErrAmbiguous)
}

// looksTimed reports whether a row is meant to have a time. It may be a counter, or have a typo.
func (r *row) looksTimed() bool {
	isNumeric := beginsWithDigit(strings.TrimLeft(r.timeText, "+-'"))
	return isNumeric || beginsWithMonth(r.timeText) || r.hasReadableTime()
}

// beginsWithMonth accepts "Feb 30", but not "Feb total".
func beginsWithMonth(text string) bool {
	word, rest, _ := strings.Cut(text, " ")
	_, err := time.Parse("Jan", word[:min(len(word), len("Jan"))])
	return err == nil && beginsWithDigit(rest)
}

// hasReadableTime reports whether the time of a row is readable. 0 is more likely a counter than 1970.
func (r *row) hasReadableTime() bool {
	t, err := input.Time(r.timeText)
	return (err == nil && t.Unix() != 0) || errors.Is(err, input.ErrAmbiguous)
}
