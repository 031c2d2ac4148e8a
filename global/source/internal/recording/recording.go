// Package recording reads recorded prices from CSV files exported by exchanges, data vendors and
// spreadsheets.
//
// The decimal mark and the order of day and month apply to a whole file, so all cells are collected before
// any are parsed. This also lets a file with too many rows fail quickly.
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
	maxRows     = 1_000_000   // across all pairs; about two years of one-minute prices
	maxLines    = 4 * maxRows // including empty lines
	maxRowBytes = 64 << 10
)

// recording holds the intermediate state of a file being parsed.
type recording struct {
	pair      price.Pair
	separator rune
	rows      []*row

	// timesAreOptional is true if the header is exactly time,close. People write such files by hand as test
	// scripts, with counters or labels instead of times. If the times have no clear order, the rows play in
	// file order.
	timesAreOptional bool
}

// row holds the relevant cells of a row, and later their parsed values.
type row struct {
	line       int
	timeText   string
	priceText  string
	symbol     string
	maybeSplit bool // see columns.maybeSplit

	unixMicro int64
	price     price.Price
}

// Read returns the prices of a pair, oldest first. On success there is at least one. Errors about the content
// wrap global.ErrMalformed.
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
		if errors.Is(err, input.ErrWideRow) && columns.extract(cells).isComment() {
			err = nil // a comment may contain any number of commas
		}
		if err != nil {
			return nil, err
		}
		if len(rows) == maxRows || cells.Line > maxLines {
			return nil, malformedf(cells.Line, "file is too long: want at most %d rows", maxRows)
		}
		rows = append(rows, columns.extract(cells))
	}
}

func malformedf(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %w: %s", line, global.ErrMalformed, fmt.Sprintf(format, args...))
}

// selectPair keeps only the rows for the recording's pair, if the rows have symbols.
func (r *recording) selectPair() error {
	if !slices.ContainsFunc(r.rows, func(row *row) bool { return row.symbol != "" }) {
		return nil
	}
	for _, row := range r.rows {
		if row.symbol == "" {
			return malformedf(row.line, "missing pair: fill it in or remove the column")
		}
	}
	symbol, err := r.findSymbol()
	if err != nil {
		return err
	}
	r.rows = slices.DeleteFunc(r.rows, func(row *row) bool { return plainName(row.symbol) != symbol })
	return nil
}

// findSymbol returns the plainName that the file uses for the pair: an exact match, or else the only similar
// symbol.
func (r *recording) findSymbol() (string, error) {
	own := plainName(string(r.pair))
	if slices.ContainsFunc(r.rows, func(row *row) bool { return plainName(row.symbol) == own }) {
		return own, nil
	}
	first := slices.IndexFunc(r.rows, r.resemblesPair)
	if first < 0 {
		const format = "found %.40q but no rows for %s: choose a pair that is in the file, or remove the pair column"
		return "", malformedf(r.rows[0].line, format, r.rows[0].symbol, r.pair)
	}
	symbol := plainName(r.rows[first].symbol)
	for _, row := range r.rows {
		if plainName(row.symbol) != symbol && r.resemblesPair(row) {
			const format = "both %.40q and %.40q could mean %s: keep the rows of only one"
			return "", malformedf(row.line, format, r.rows[first].symbol, row.symbol, r.pair)
		}
	}
	return symbol, nil
}

// resemblesPair matches symbols such as ETH, ETHUSDT, XETHZUSD and X:ETHUSD to ETH-USD. It treats XBT as BTC.
func (r *recording) resemblesPair(row *row) bool {
	base, quote := currencies(r.pair)
	symbol := strings.ReplaceAll(plainName(row.symbol), "xbt", "btc")
	_, after, hasBase := strings.Cut(symbol, base)
	hasBoth := hasBase && strings.HasPrefix(strings.TrimLeft(after, "xz"), quote)
	return symbol == base || hasBoth
}

// currencies returns the base and quote of a pair in lower case.
func currencies(pair price.Pair) (base, quote string) {
	base, quote, _ = strings.Cut(strings.ToLower(string(pair)), "-")
	return base, quote
}

const maxTotals = 5 // summary rows allowed at the end; more are probably prices with missing times

// dropUntimedRows drops comment rows anywhere and summary rows at the end. It rejects a row among the prices
// that has a number but no time, because that may be a price whose time is missing.
func (r *recording) dropUntimedRows() error {
	if len(r.rows) == 0 {
		return fmt.Errorf("%w: file has only a header: want 1 to %d rows", global.ErrMalformed, maxRows)
	}
	if !slices.ContainsFunc(r.rows, (*row).looksTimed) {
		return nil // orderByTime decides whether labels are allowed instead of times
	}
	r.rows = slices.DeleteFunc(r.rows, (*row).isComment)
	end := slices.IndexFunc(r.rows, func(row *row) bool { return !row.looksTimed() })
	if end < 0 {
		return nil
	}
	isScript := r.timesAreOptional && !slices.ContainsFunc(r.rows, (*row).hasReadableTime)
	isBelow := len(r.rows)-end <= maxTotals && !slices.ContainsFunc(r.rows[end:], (*row).looksTimed)
	mayBeTotal := !isScript || r.rows[end].isTotal()
	switch {
	case isBelow && mayBeTotal:
		r.rows = r.rows[:end]
		return nil
	case isScript:
		return nil
	default:
		row := r.rows[end]
		return malformedf(row.line, "%.40q is not a time: add a time or remove the row", row.timeText)
	}
}

// isTotal distinguishes a summary row from the last step of a script, such as "crash".
func (r *row) isTotal() bool {
	label := strings.ToLower(r.timeText)
	return strings.Contains(label, "total") || strings.HasPrefix(label, "sum")
}

// isComment reports whether a row has neither a time nor a number, such as a comment, units or a repeated
// header.
func (r *row) isComment() bool {
	if r.looksTimed() {
		return false
	}
	_, err := input.Decimal(trimCurrency(r.priceText))
	return err != nil && !errors.Is(err, input.ErrAmbiguous)
}

// looksTimed reports whether a row appears to have a time, even if it is a counter or has a typo.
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

// hasReadableTime reports whether the row's time can be parsed. It excludes 0, which is more likely a counter
// than 1970.
func (r *row) hasReadableTime() bool {
	t, err := input.Time(r.timeText)
	if err != nil {
		return errors.Is(err, input.ErrAmbiguous)
	}
	return t.Unix() != 0
}
