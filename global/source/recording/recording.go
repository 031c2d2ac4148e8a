// Package recording owns the reading of recorded prices from CSV files, as exchanges, data vendors and spreadsheets
// export them. It may use package input, but no network or disk.
//
// The decimal mark and the order of day and month apply to a whole file, so all cells are collected before
// any are parsed. This also lets a file with too many rows fail quickly.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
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
	columns
	pair       price.Pair
	needsTimes bool // and not only their order
	rows       []*row
}

// row holds the relevant cells of a row, and later their parsed values.
type row struct {
	line       int32 // shares a word with maybeSplit, which saves 16 MB in a million rows
	maybeSplit bool  // see columns.maybeSplit
	timeText   string
	priceText  string
	symbol     string
	cells      []string // parallel to columns.exchanges

	unixMicro int64
	price     price.Price
}

// Read returns the prices of a pair, oldest first. On success there is at least one. Errors about the content
// wrap global.ErrMalformed.
func Read(file io.Reader, pair price.Pair) ([]price.Price, error) {
	text, err := global.Text(file)
	if err != nil {
		return nil, err
	}
	r := &recording{pair: pair}
	if err := r.load(input.NewLines(text, maxRowBytes), matchColumns); err != nil {
		return nil, err
	}
	if err := r.parsePrices(); err != nil {
		return nil, err
	}
	prices := make([]price.Price, len(r.rows))
	for i, row := range r.rows {
		prices[i] = row.price
	}
	return prices, nil
}

// load reads the pair's rows, and sorts them by time. It doesn't parse their prices.
func (r *recording) load(lines *input.Lines, match matcher) error {
	table, err := openTable(lines, r.pair, match)
	if err == nil {
		r.columns, err = findColumns(table, r.pair, match)
	}
	if err == nil {
		r.rows, err = readRows(table, r.columns)
	}
	for _, step := range []func() error{r.dropUntimedRows, r.selectPair, r.rejectSplitPrices, r.orderByTime} {
		if err == nil {
			err = step()
		}
	}
	return err
}

func readRows(table *input.Table, columns columns) ([]*row, error) {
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
			return nil, malformedf(int32(cells.Line), "file is too long: want at most %d rows", maxRows)
		}
		rows = append(rows, columns.extract(cells))
	}
}

func malformedf(line int32, format string, args ...any) error {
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
	r.rows = slices.DeleteFunc(r.rows, func(row *row) bool { return plainSymbol(row.symbol) != symbol })
	return nil
}

// findSymbol returns the plainSymbol that the file uses for the pair: its own name, or else the only one that exchanges
// give it, such as ETHUSDT, COINBASE:ETHUSD, XETHZUSD or ETH for ETH-USD. A name that only ends alike, such as
// STETHUSD, is another coin's.
func (r *recording) findSymbol() (string, error) {
	own, quote := plainSymbol(string(r.pair)), plainSymbol(r.pair.Quote())
	base := strings.TrimSuffix(own, quote)
	var found []string // at most two
	for _, row := range r.rows {
		symbol := plainSymbol(row.symbol)
		if symbol == own {
			return own, nil
		}
		name := plainSymbol(row.symbol[strings.Index(row.symbol, ":")+1:]) // without an exchange's name
		isAlike := strings.HasPrefix(name, own) || name == base || name == "x"+base+"z"+quote
		if isAlike && len(found) < 2 && !slices.Contains(found, symbol) {
			found = append(found, symbol)
		}
	}
	switch first := r.rows[0]; len(found) {
	case 0:
		const format = "found %.40q but no rows for %s: choose a pair that is in the file, or remove the pair column"
		return "", malformedf(first.line, format, first.symbol, r.pair)
	case 1:
		return found[0], nil
	default:
		return "", fmt.Errorf("%w: both %q and %q could mean %s: keep the rows of only one",
			global.ErrMalformed, strings.ToUpper(found[0]), strings.ToUpper(found[1]), r.pair)
	}
}

// plainSymbol ignores case and punctuation, so that ETH-USD matches ethusd. Kraken and BitMEX write XBT for BTC.
func plainSymbol(symbol string) string { return strings.ReplaceAll(plainName(symbol), "xbt", "btc") }

const maxTotals = 5 // summary rows allowed at the end; more are probably prices with missing times

// dropUntimedRows drops comment rows anywhere and summary rows at the end. It rejects a row among the prices
// that has a number but no time, because that may be a price whose time is missing.
func (r *recording) dropUntimedRows() error {
	if len(r.rows) == 0 {
		return fmt.Errorf("%w: file has only a header: want 1 to %d rows", global.ErrMalformed, maxRows)
	}
	if !slices.ContainsFunc(r.rows, (*row).looksTimed) {
		return nil // orderByTime explains what is wrong with the first time
	}
	r.rows = slices.DeleteFunc(r.rows, (*row).isComment)
	end := slices.IndexFunc(r.rows, func(row *row) bool { return !row.looksTimed() })
	if end < 0 {
		return nil
	}
	if rest := r.rows[end:]; len(rest) > maxTotals || slices.ContainsFunc(rest, (*row).looksTimed) {
		return malformedf(rest[0].line, "%.40q is not a time: add a time or remove the row", rest[0].timeText)
	}
	r.rows = r.rows[:end]
	return nil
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
	if beginsWithDigit(strings.TrimLeft(r.timeText, "+-'")) || beginsWithMonth(r.timeText) {
		return true
	}
	_, err := input.Time(r.timeText)
	return err == nil
}

// beginsWithMonth accepts "Feb 30", but not "Feb total".
func beginsWithMonth(text string) bool {
	word, rest, _ := strings.Cut(text, " ")
	_, err := time.Parse("Jan", word[:min(len(word), len("Jan"))])
	return err == nil && beginsWithDigit(rest)
}
