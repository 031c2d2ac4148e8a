package recording

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Recognized column names in order of preference, in the form that columnKey returns.
const (
	timeNames = "roundtime unix unixtime unixtimestamp epoch timestamp datetime time ts tsevent opentime " +
		"timeopen starttime start timeperiodstart windowstart closetime timeclose transacttime snappedat " +
		"gmttime localtime uhrzeit zeit heure hora t"
	dayNames   = "date day observationdate tradedate datum fecha"
	priceNames = "close closeprice closingprice priceclose closelast price last lastprice adjclose " +
		"schlusskurs schluss zuletzt kurs preis prix precio mid rate value c"
	symbolNames = "pair currencypair tradingpair symbol symbolid ticker market product productid instrument " +
		"instrumentname instid asset coin"
)

const absent = -1 // the index of a column that is not in the file

// matcher finds the relevant columns among the results of columnKeys.
type matcher func(keys []string, pair price.Pair) columns

// openTable reads a file up to its header.
func openTable(lines *input.Lines, pair price.Pair, match matcher) (*input.Table, error) {
	var widest []string // the line most likely meant as the header
	isHeader := func(names []string) bool {
		if len(names) > len(widest) {
			widest = names
		}
		c := match(columnKeys(names, pair), pair)
		hasTime := c.time != absent || c.day != absent
		return c.price != absent && hasTime
	}
	table, err := input.NewTable(lines, isHeader)
	if errors.Is(err, global.ErrMalformed) {
		return nil, fmt.Errorf("%w: want CSV with a time column (time, date, timestamp) and a price column "+
			"(close, price, last), such as time,close; found %.80q", err, strings.Join(widest, ","))
	}
	return table, err
}

// findColumns identifies the relevant columns. It fails if the price column's name appears more than once.
func findColumns(table *input.Table, pair price.Pair, match matcher) (columns, error) {
	keys := columnKeys(table.Names, pair)
	c := match(keys, pair)
	c.keys, c.separator = keys, table.Separator
	if slices.Contains(keys[c.price+1:], keys[c.price]) {
		return c, malformedf(int32(table.HeaderLine), "several columns are named %q: keep only one", keys[c.price])
	}
	return c, nil
}

func matchColumns(keys []string, pair price.Pair) columns {
	c := columns{
		time:   indexOfAny(keys, timeNames),
		day:    indexOfAny(keys, dayNames),
		price:  indexOfAny(keys, priceNames+" "+columnKey(string(pair), pair)),
		symbol: indexOfAny(keys, symbolNames),
	}
	// pandas writes its index as the first column, either unnamed or, for Yahoo data, named "Price".
	isIndexName := func(key string) bool { return key == "" || key == "price" }
	hasIndex := c.price > 0 && isIndexName(keys[0])
	if hasIndex && c.time == absent && c.day == absent && keys[c.price] == "close" {
		c.time = 0
	}
	return c
}

func indexOfAny(keys []string, names string) int {
	for name := range strings.FieldsSeq(names) {
		if i := slices.Index(keys, name); i != absent {
			return i
		}
	}
	return absent
}

func columnKeys(names []string, pair price.Pair) []string {
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = columnKey(name, pair)
	}
	return keys
}

// columnKey strips punctuation and units from a column name, so <CLOSE>, Close (USD) and close_usd all become
// close.
func columnKey(name string, pair price.Pair) string {
	if i := strings.IndexAny(name, "(["); i > 0 {
		name = name[:i]
	}
	key := plainName(name)
	for _, unit := range []string{"utc", "ms", strings.ToLower(pair.Quote())} {
		key = strings.TrimSuffix(key, unit)
	}
	return key
}

// plainName lowercases a name and keeps only letters, digits and %, so that "Close %" is not mistaken for a
// price.
func plainName(name string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsLetter(c) || unicode.IsDigit(c) || c == '%' {
			return unicode.ToLower(c)
		}
		return -1
	}, name)
}

const maxCell = 128 // bytes kept per cell; no time or price is longer

// columns locates the relevant cells in a row.
type columns struct {
	time, day, price, symbol int   // indexes, or absent
	exchanges                []int // in a file with a price column for each exchange
	keys                     []string
	separator                rune
}

func (c columns) extract(cells input.Row) *row {
	r := &row{
		line:       int32(cells.Line),
		timeText:   joinTime(copyCell(cells, c.day), copyCell(cells, c.time)),
		priceText:  copyCell(cells, c.price),
		symbol:     copyCell(cells, c.symbol),
		maybeSplit: c.maybeSplit(cells),
		cells:      make([]string, len(c.exchanges)),
	}
	for i, column := range c.exchanges {
		r.cells[i] = copyCell(cells, column)
		r.priceText = cmp.Or(r.priceText, r.cells[i]) // a row with any price is no comment
	}
	return r
}

// maybeSplit reports whether an unquoted comma may have split the price, pushing an empty last cell off the
// row.
func (c columns) maybeSplit(cells input.Row) bool {
	after := cells.Cells[c.price+1:]
	return c.separator == ',' && cells.Width > len(cells.Cells) && len(after) > 0 && beginsWithDigit(after[0])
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

// copyCell returns a trimmed cell, copied if necessary so that it does not keep a long line in memory.
func copyCell(cells input.Row, column int) string {
	if column == absent {
		return ""
	}
	text := input.Trim(cells.Cells[column])
	if len(text) > maxCell {
		return text[:maxCell] + "..."
	}
	if !utf8.ValidString(text) { // Excel's plain CSV uses Windows-1252 for € and no-break spaces
		text, _ = charmap.Windows1252.NewDecoder().String(text) // never fails
	}
	if len(cells.Text) > maxCell {
		return strings.Clone(text)
	}
	return text
}

// joinTime combines the date and time cells. clock may be a full timestamp or just a time of day.
func joinTime(day, clock string) string {
	if day == "" || clock == "" {
		return cmp.Or(day, clock)
	}
	if len(clock) <= len("231100") && isDigits(clock) && isDigits(day) {
		return day + "000000"[len(clock):] + clock // restore leading zeros that the exporter dropped
	}
	hour, _, hasMinutes := strings.Cut(clock, ":")
	if !hasMinutes || !isDigits(hour) {
		return clock
	}
	if len(day) == len("20251104") && isDigits(day) {
		day = day[:4] + "-" + day[4:6] + "-" + day[6:]
	}
	return day + " " + clock
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

func beginsWithDigit(text string) bool { return text != "" && '0' <= text[0] && text[0] <= '9' }
