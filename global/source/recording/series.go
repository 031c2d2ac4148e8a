package recording

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const maxExchanges = 16 // columns per file

// Series is one exchange's trades, oldest first.
type Series struct {
	Exchange    string
	Trades      []Trade
	First, Last time.Time     // of the file's rows, which may have no trade on this exchange
	Step        time.Duration // the median time between those rows
}

// Trade is a price, and when it was known.
type Trade struct {
	Unix  int64
	Price price.Price
}

// missingHeaders has the columns of the downloads that come without a header: Kraken's trades and candles, and Binance's
// candles. The number of cells tells them apart.
var missingHeaders = map[string][]string{
	"kraken":  {"time,price,volume", "time,open,high,low,close,volume,trades"},
	"binance": {"time,open,high,low,close,volume,end,turnover,trades,bought,spent,unused"},
}

// ReadSeries reads one exchange's file or, if exchange is empty, a file with a column for each. An empty cell means that
// there was no trade.
func ReadSeries(file io.Reader, exchange string, pair price.Pair) ([]Series, error) {
	text, err := global.Text(file)
	if err != nil {
		return nil, err
	}
	r, match := &recording{pair: pair, needsTimes: true}, matchColumns
	if exchange == "" {
		match = matchExchanges
	}
	if err := r.load(withHeader(text, exchange), match); err != nil {
		return nil, err
	}
	switch named := indexOfAny(r.keys, priceNames); {
	case exchange != "":
		series, err := r.series(exchange, func(row *row) string { return row.priceText })
		return []Series{series}, err
	case named != absent:
		return nil, fmt.Errorf("%w: a file with a %q column has one exchange's prices: name that exchange, as in kraken=FILE",
			global.ErrMalformed, r.keys[named])
	case len(r.exchanges) > maxExchanges:
		return nil, fmt.Errorf("%w: found %d exchanges: keep at most %d", global.ErrMalformed, len(r.exchanges), maxExchanges)
	}
	all := make([]Series, len(r.exchanges))
	for i, column := range r.exchanges {
		if all[i], err = r.series(r.keys[column], func(row *row) string { return row.cells[i] }); err != nil {
			return nil, fmt.Errorf("column %s: %w", r.keys[column], err)
		}
	}
	return all, nil
}

// withHeader returns the lines of an exchange's file, starting with its missing header if it needs one.
func withHeader(text *bufio.Reader, exchange string) *input.Lines {
	start, _ := text.Peek(text.Size()) // a short file is no error, and a later read reports any other
	first, _, _ := strings.Cut(string(start), "\n")
	for _, header := range missingHeaders[exchange] {
		if beginsWithDigit(first) && strings.Count(first, ",") == strings.Count(header, ",") {
			lines := input.NewLines(io.MultiReader(strings.NewReader(header+"\n"), text), maxRowBytes)
			lines.Number-- // so that errors have the file's own line numbers
			return lines
		}
	}
	return input.NewLines(text, maxRowBytes)
}

// matchExchanges takes every named column for an exchange, except those with the time, the pair or a count.
func matchExchanges(keys []string, pair price.Pair) columns {
	c, others := matchColumns(keys, pair), strings.Fields(timeNames+" "+dayNames+" "+symbolNames+" volume vol trades count index id")
	for i, key := range keys {
		if key != "" && !slices.Contains(others, key) {
			c.exchanges = append(c.exchanges, i)
			c.price = c.exchanges[0]
		}
	}
	return c
}

// series parses the prices in one cell of each row.
func (r *recording) series(exchange string, cell func(*row) string) (Series, error) {
	traded := &recording{columns: r.columns, rows: slices.DeleteFunc(slices.Clone(r.rows), func(row *row) bool {
		row.priceText = cell(row)
		return row.priceText == ""
	})}
	if len(traded.rows) == 0 {
		return Series{}, fmt.Errorf("%w: no prices: remove the column or the file", global.ErrMalformed)
	}
	if err := traded.parsePrices(); err != nil {
		return Series{}, err
	}
	s := Series{Exchange: exchange, Step: r.step(), Trades: make([]Trade, len(traded.rows))}
	var delay time.Duration
	if r.hasOpeningTimes() {
		delay = s.Step
	}
	known := func(row *row) time.Time { return time.UnixMicro(row.unixMicro).Add(delay).Truncate(time.Second).UTC() }
	for i, row := range traded.rows {
		s.Trades[i] = Trade{known(row).Unix(), row.price}
	}
	s.First, s.Last = known(r.rows[0]), known(r.rows[len(r.rows)-1])
	return s, nil
}

// hasOpeningTimes reports whether the rows are candles, whose closing prices are known only a step after their times.
func (c columns) hasOpeningTimes() bool {
	isOpen := func(key string) bool { return key == "o" || strings.Contains(key, "open") }
	return slices.ContainsFunc(c.keys, isOpen) && (c.time == absent || !strings.Contains(c.keys[c.time], "close"))
}

func (r *recording) step() time.Duration {
	steps := make([]int64, len(r.rows)) // the last one stays 0
	for i, row := range r.rows[1:] {
		steps[i] = row.unixMicro - r.rows[i].unixMicro
	}
	slices.Sort(steps)
	return max(time.Second, time.Duration(steps[len(steps)/2])*time.Microsecond).Round(time.Second)
}
