package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// Series reads the prices of one network as time series, for the API, the commands and the page: candles and
// the change of each pair. Of several rows for a pair and round it takes the lower created_time, then the
// lower id (rule 8.6). It checks no signatures. It is safe for concurrent use.
type Series struct {
	network string
	pace    Pace
	now     func() time.Time
	lister  Lister
	db      *prices // nil: the lister is no price store of this package
	cache   *blockCache
	budget  time.Duration // see readBudget
}

// Pace says how often a network signs a price. It tells a price that holds from a time without a price.
type Pace struct {
	Interval  time.Duration // of the rounds
	Heartbeat time.Duration // GP_HEARTBEAT; zero in a network without GP_DEVIATIONTHRESHOLD
}

// PaceOf returns the pace of a policy.
func PaceOf(policy *consensus.Policy) Pace {
	return Pace{Interval: policy.Interval, Heartbeat: policy.LongestPause() - policy.Interval}
}

// Holds reports whether the network leaves out prices that did not move, so that a price holds beyond its
// round.
func (p Pace) Holds() bool { return p.Heartbeat > 0 }

// Longest returns how long after the start of its round a price is in force at most.
func (p Pace) Longest() time.Duration { return p.Interval + p.Heartbeat }

// NewSeries returns the series of a network. now is the wall clock.
//
// A Lister that is not from Open or OpenReader gives the same candles, but slower. It gives no tickers, no
// samples and no names.
func NewSeries(lister Lister, network string, pace Pace, now func() time.Time) *Series {
	db, _ := lister.(*prices)
	return &Series{
		network: network,
		pace:    pace,
		now:     now,
		lister:  lister,
		db:      db,
		cache:   newBlockCache(),
		budget:  readBudget,
	}
}

// maxAhead is how far a round may lie in the future of a reader's clock.
const maxAhead = time.Minute

// horizon returns the time from which on rounds are left out. The table takes rows of up to an hour ahead,
// but nobody can have signed them yet.
func (s *Series) horizon() time.Time { return s.now().Add(maxAhead) }

// Point is the price of a round. The zero value stands for no price.
type Point struct {
	Time  time.Time // start of the round
	Price price.Price
}

// HeldAt returns the price that holds at a time from a round before it. There is none unless the pace Holds.
func (s *Series) HeldAt(ctx context.Context, pair price.Pair, t time.Time) (Point, error) {
	if !s.pace.Holds() {
		return Point{}, nil
	}
	const entries = 20 // the first one that is a price counts
	q := Query{Pair: pair, Since: t.Add(-s.pace.Longest()), Until: t, Limit: entries}
	rounds, _, err := s.readRounds(ctx, q)
	if err != nil {
		return Point{}, fmt.Errorf("read the price that holds: %w", err)
	}
	if len(rounds) == 0 {
		return Point{}, nil
	}
	return rounds[0].Point, nil
}

// pricedRound is what a candle needs of a row.
type pricedRound struct {
	Point
	lowest, highest price.Price // of what the nodes saw
}

// readRounds returns the newest rounds of a query, the newest first. It also returns how far back it has
// read, which is always before q.Until.
func (s *Series) readRounds(ctx context.Context, q Query) ([]pricedRound, time.Time, error) {
	q.Network = s.network
	var rounds []pricedRound
	reached := q.Until
	more, err := s.visitRowsWithoutProofs(ctx, q, func(row *consensus.Row) {
		at := row.RoundTime.Time
		if at.Before(reached) && !at.Before(q.Since) { // of the rows of a round the first one counts
			rounds = append(rounds, pricedRound{Point{at, row.Price}, row.Lowest, row.Highest})
			reached = at
		}
	})
	switch {
	case err != nil:
		return nil, time.Time{}, err
	case !more:
		return rounds, q.Since, nil
	case len(rounds) == 0:
		return nil, time.Time{}, fmt.Errorf("%d entries of %s before %s can't be read, and may hide prices",
			q.Limit, q.Pair, timeText(q.Until))
	}
	return rounds, reached, nil
}

// visitRowsWithoutProofs is a faster List. It reports whether the limit was reached.
func (s *Series) visitRowsWithoutProofs(
	ctx context.Context, q Query, visit func(*consensus.Row),
) (bool, error) {
	if s.db == nil {
		page, err := s.lister.List(ctx, q)
		for i := range page.Rows {
			visit(&page.Rows[i])
		}
		return page.Next != "", err
	}
	where, err := q.conditions()
	if err != nil {
		return false, err
	}
	selected := columns.Named("round_time", "price", "lowest", "highest")
	text := fmt.Sprintf("SELECT %s FROM prices WHERE %s ORDER BY round_time DESC, created_time, id LIMIT %d",
		selectList(s.db, selected), strings.Join(where.texts, " AND "), q.Limit)
	entries := 0
	err = s.db.run(ctx, statement{text: text, arguments: where.arguments}, func(values [][]byte) error {
		entries++
		if row, err := selected.Decode(values); err == nil { // List counts the others
			visit(row)
		}
		return nil
	})
	return entries == q.Limit, err
}

// maxNames bounds the networks or pairs that are named.
const maxNames = 5000

// Networks returns the networks of which the store has rows, in the order of the database.
func (s *Series) Networks(ctx context.Context) ([]string, error) {
	networks, err := s.distinct(ctx, "network", "true")
	if err != nil {
		return nil, fmt.Errorf("list networks: %w", err)
	}
	return networks, nil
}

// Pairs returns the pairs of which the network has rows, in the order of the database.
func (s *Series) Pairs(ctx context.Context) ([]price.Pair, error) {
	names, err := s.distinct(ctx, "pair", "network = $1", s.network)
	if err != nil {
		return nil, fmt.Errorf("list pairs: %w", err)
	}
	var pairs []price.Pair
	for _, name := range names {
		if pair, err := price.ParsePair(name); err == nil { // other names are junk
			pairs = append(pairs, pair)
		}
	}
	return pairs, nil
}

// distinct returns the values of a column. SELECT DISTINCT would read all rows, so this statement jumps
// from one value to the next in an index.
func (s *Series) distinct(ctx context.Context, column, where string, arguments ...any) ([]string, error) {
	if s.db == nil {
		return nil, nil
	}
	text := fmt.Sprintf(`WITH RECURSIVE found (name) AS (
			SELECT min(%[1]s) FROM prices WHERE %[2]s
			UNION ALL
			SELECT (SELECT min(%[1]s) FROM prices WHERE %[2]s AND %[1]s > found.name)
			FROM found WHERE name IS NOT NULL
		) SELECT name FROM found WHERE name IS NOT NULL LIMIT %[3]d`,
		column, where, maxNames)
	var names []string
	err := s.db.run(ctx, statement{text: text, arguments: arguments}, func(values [][]byte) error {
		names = append(names, string(values[0]))
		return nil
	})
	return names, err
}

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

// subquery returns SQL for "TIME PRICE" of the pair in wanted.column1. It passes over some entries first.
func (l lookup) subquery(db database, skipped int) string {
	since, until := boundRange(l.since, l.until)
	return fmt.Sprintf(`(SELECT %s || ' ' || price FROM prices
		WHERE network = $1 AND pair = wanted.column1 AND round_time >= '%s' AND round_time < '%s'
		ORDER BY round_time %s, created_time, id LIMIT 1 OFFSET %d)`,
		db.timeAsText("round_time"), timeText(since), timeText(until), l.order, skipped)
}

// lookUp does each lookup for each pair. The result is indexed by pair, then by lookup. That is one
// statement, and one more for each entry that can't be read and stands before a price.
func (s *Series) lookUp(ctx context.Context, pairs []price.Pair, lookups []lookup) ([][]Point, error) {
	found := make([][]Point, len(pairs))
	for i := range found {
		found[i] = make([]Point, len(lookups))
	}
	if s.db == nil || len(pairs) == 0 || len(lookups) == 0 {
		return found, nil
	}
	var unreadable price.Pair
	for skipped := range maxStatements {
		var err error
		unreadable, err = s.fillPoints(ctx, found, pairs, s.lookupStatement(pairs, lookups, skipped))
		if err != nil || unreadable == "" {
			return found, err
		}
	}
	return nil, fmt.Errorf("%d entries of %s can't be read, and may hide prices", maxStatements, unreadable)
}

// lookupStatement returns a SELECT with a row for each pair: its name, and a value for each lookup.
func (s *Series) lookupStatement(pairs []price.Pair, lookups []lookup, skipped int) statement {
	arguments := []any{s.network}
	var wanted []string
	for _, pair := range pairs {
		arguments = append(arguments, string(pair))
		wanted = append(wanted, fmt.Sprintf("($%d)", len(arguments)))
	}
	var subqueries []string
	for _, l := range lookups {
		subqueries = append(subqueries, l.subquery(s.db, skipped))
	}
	text := fmt.Sprintf("SELECT column1, %s FROM (VALUES %s) AS wanted",
		strings.Join(subqueries, ", "), strings.Join(wanted, ", "))
	return statement{text: text, arguments: arguments}
}

// fillPoints runs a lookupStatement, and sets the points that are still zero. It returns a pair that has an
// entry that can't be read, if there is one.
func (s *Series) fillPoints(
	ctx context.Context, found [][]Point, pairs []price.Pair, st statement,
) (unreadable price.Pair, err error) {
	err = s.db.run(ctx, st, func(values [][]byte) error {
		pair := price.Pair(values[0])
		points := found[slices.Index(pairs, pair)]
		for i, value := range values[1:] {
			if value == nil || !points[i].Price.IsZero() {
				continue
			}
			points[i] = parsePoint(string(value))
			if points[i].Price.IsZero() {
				unreadable = pair
			}
		}
		return nil
	})
	return unreadable, err
}

// parsePoint reads "TIME PRICE". It returns the zero value for any other text.
func parsePoint(text string) Point {
	blank := strings.LastIndexByte(text, ' ')
	at, timeErr := input.Time(text[:blank+1])
	p, priceErr := price.Parse(text[blank+1:])
	if timeErr != nil || priceErr != nil {
		return Point{}
	}
	return Point{Time: at, Price: p}
}
