package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Ticker has the two prices from which the change of a pair follows. Either may be zero.
type Ticker struct {
	Pair   price.Pair
	Open   Point // the first price of the range
	Newest Point // it may be older than the range
}

// Tickers returns a ticker for each pair, for the range from a time up to the present. It reads two or three
// rows of a pair, however many there are. A price that holds when the range begins is its first price.
func (s *Series) Tickers(ctx context.Context, pairs []price.Pair, since time.Time) ([]Ticker, error) {
	const (
		newest = iota
		first
		held
	)
	until := s.horizon()
	lookups := []lookup{
		newest: lastBefore(until),
		first:  {since: since, until: until, order: "ASC"},
	}
	if s.pace.Holds() {
		lookups = append(lookups, lookup{since: since.Add(-s.pace.Longest()), until: since, order: "DESC"})
	}
	found, err := s.lookUp(ctx, pairs, lookups)
	if err != nil {
		return nil, fmt.Errorf("read the change of pairs: %w", err)
	}
	tickers := make([]Ticker, len(pairs))
	for i, points := range found {
		tickers[i] = Ticker{Pair: pairs[i], Open: points[first], Newest: points[newest]}
		if s.pace.Holds() && !points[held].Price.IsZero() {
			tickers[i].Open = points[held]
		}
	}
	return tickers, nil
}

// Samples returns for each pair the last price before each of a few times. The caller bounds both lists.
func (s *Series) Samples(ctx context.Context, pairs []price.Pair, times []time.Time) ([][]Point, error) {
	lookups := make([]lookup, len(times))
	for i, t := range times {
		lookups[i] = lastBefore(t)
	}
	found, err := s.lookUp(ctx, pairs, lookups)
	if err != nil {
		return nil, fmt.Errorf("read samples of pairs: %w", err)
	}
	return found, nil
}

// lookup finds the first or last price of a range with one probe of an index.
type lookup struct {
	since, until time.Time // as in a Query
	order        string    // of the rounds: ASC finds the first, DESC the last
}

func lastBefore(t time.Time) lookup { return lookup{until: t, order: "DESC"} }

// subquery returns SQL for "TIME PRICE" of the pair in wanted.column1.
func (l lookup) subquery() string {
	since, until := boundRange(l.since, l.until)
	return fmt.Sprintf(`(SELECT round_time || ' ' || price FROM prices
		WHERE network = $1 AND pair = wanted.column1 AND round_time >= '%s' AND round_time < '%s'
		ORDER BY round_time %s, created_time, id LIMIT 1)`,
		timeText(since), timeText(until), l.order)
}

// lookUp does each lookup for each pair, in one statement. The result is indexed by pair, then by lookup.
func (s *Series) lookUp(ctx context.Context, pairs []price.Pair, lookups []lookup) ([][]Point, error) {
	found := make([][]Point, len(pairs))
	arguments := []any{s.network}
	var wanted []string
	for i, pair := range pairs {
		found[i] = make([]Point, len(lookups))
		arguments = append(arguments, string(pair))
		wanted = append(wanted, fmt.Sprintf("($%d)", len(arguments)))
	}
	if s.db == nil || len(pairs) == 0 || len(lookups) == 0 {
		return found, nil
	}
	var subqueries []string
	for _, l := range lookups {
		subqueries = append(subqueries, l.subquery())
	}
	text := fmt.Sprintf("SELECT column1, %s FROM (VALUES %s) AS wanted",
		strings.Join(subqueries, ", "), strings.Join(wanted, ", "))
	err := s.db.run(ctx, statement{text: text, arguments: arguments}, func(values [][]byte) error {
		points := found[slices.Index(pairs, price.Pair(values[0]))]
		for i, value := range values[1:] {
			points[i] = parsePoint(string(value))
		}
		return nil
	})
	return found, err
}

// parsePoint reads "TIME PRICE". It returns the zero value for NULL and for junk.
func parsePoint(text string) Point {
	blank := strings.LastIndexByte(text, ' ')
	at, timeErr := input.Time(text[:blank+1])
	p, priceErr := price.Parse(text[blank+1:])
	if timeErr != nil || priceErr != nil {
		return Point{}
	}
	return Point{Time: at, Price: p}
}
