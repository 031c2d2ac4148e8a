// Package recording reads recorded prices from CSV, as exchanges, data vendors and spreadsheets save them.
//
// The decimal mark and the order of day and month hold for a whole file. So the cells are collected first,
// and parsed afterwards. That also refuses a file with too many rows quickly.
package recording

import (
	"errors"
	"fmt"
	"io"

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
