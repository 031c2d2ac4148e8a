package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// Series reads the prices of one network as time series (candles, tickers and samples) for the API, the
// commands and the status page. If a pair and round has several rows, it uses the one with the earliest
// created_time, then the lowest ID (rule 8.6). It doesn't verify signatures. It is safe for concurrent use.
type Series struct {
	network string
	pace    Pace
	now     func() time.Time
	lister  Lister
	db      *prices // nil unless lister came from Open or OpenReader
	cache   blockCache
	budget  time.Duration // see readBudget
}

// Pace describes how often a network signs prices. It distinguishes an unchanged price from a gap in the
// data.
type Pace struct {
	Interval  time.Duration // the length of a round
	Heartbeat time.Duration // GP_HEARTBEAT; zero in a network without GP_DEVIATIONTHRESHOLD
}

// Infer fills in a missing interval with the shortest gap between the recent rounds that match q. With fewer than two
// rounds, it uses fallback.
func (p Pace) Infer(ctx context.Context, prices Lister, q Query, fallback time.Duration) (Pace, error) {
	if p.Interval > 0 {
		return p, nil
	}
	q.Limit = 100
	page, err := prices.List(ctx, q)
	var gaps []time.Duration
	for i := 1; i < len(page.Rows); i++ {
		if gap := page.Rows[i-1].RoundTime.Sub(page.Rows[i].RoundTime.Time); gap > 0 {
			gaps = append(gaps, gap)
		}
	}
	p.Interval = fallback
	if len(gaps) > 0 {
		p.Interval = slices.Min(gaps)
	}
	return p, err
}

// PaceOf returns the pace of a policy.
func PaceOf(policy *consensus.Policy) Pace {
	return Pace{Interval: policy.Interval, Heartbeat: policy.LongestPause() - policy.Interval}
}

// Holds reports whether the network skips unchanged prices, so that a price stays current after its round.
func (p Pace) Holds() bool { return p.Heartbeat > 0 }

// Longest returns the maximum time that a price stays current, measured from the start of its round.
func (p Pace) Longest() time.Duration { return p.Interval + p.Heartbeat }

// NewSeries returns a Series for a network. now is the wall clock.
//
// If lister did not come from Open or OpenReader, Candles is slower, and Tickers, Samples, Networks and Pairs
// return no data.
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

// maxAhead is how far a round may be ahead of the reader's clock.
const maxAhead = time.Minute

// horizon returns the time after which rounds are ignored. The table accepts rows up to an hour in the
// future, but those can't have been signed yet.
func (s *Series) horizon() time.Time { return s.now().Add(maxAhead) }

// Point is the price of a round. The zero value means no price.
type Point struct {
	Time  time.Time // start of the round
	Price price.Price
}

// HeldAt returns the price from an earlier round that is still current at t. It returns the zero Point if
// there is none, which is always the case unless Pace.Holds is true.
func (s *Series) HeldAt(ctx context.Context, pair price.Pair, t time.Time) (Point, error) {
	if !s.pace.Holds() {
		return Point{}, nil
	}
	const entries = 20 // allows for unreadable rows; the first readable one is used
	q := Query{Pair: pair, Since: t.Add(-s.pace.Longest()), Until: t, Limit: entries}
	rounds, _, err := s.readRounds(ctx, q)
	if err != nil {
		return Point{}, fmt.Errorf("read carried-over price: %w", err)
	}
	if len(rounds) == 0 {
		return Point{}, nil
	}
	return rounds[0].Point, nil
}

// pricedRound holds the fields of a row that candles need.
type pricedRound struct {
	Point
	lowest, highest price.Price // the range of the observations
}

// readRounds returns the newest rounds that match q, newest first. It also returns how far back it has read,
// which is always before q.Until.
func (s *Series) readRounds(ctx context.Context, q Query) ([]pricedRound, time.Time, error) {
	q.Network = s.network
	var rounds []pricedRound
	reached := q.Until
	rows, more, err := s.listWithoutProofs(ctx, q)
	for _, row := range rows {
		if row.Time.Before(reached) && !row.Time.Before(q.Since) { // use only the first row of each round
			rounds = append(rounds, row)
			reached = row.Time
		}
	}
	switch {
	case err != nil:
		return nil, time.Time{}, err
	case !more:
		return rounds, q.Since, nil
	case len(rounds) == 0:
		return nil, time.Time{}, fmt.Errorf("%d unreadable %s rows before %s may be hiding prices",
			q.Limit, q.Pair, timeText(q.Until))
	}
	return rounds, reached, nil
}

func pricedRoundOf(row *consensus.Row) pricedRound {
	return pricedRound{Point{row.RoundTime.Time, row.Price}, row.Lowest, row.Highest}
}

// listWithoutProofs is a faster List that selects only the columns that candles need. The first row of each round is
// the one to use. more is true if it reached the limit.
func (s *Series) listWithoutProofs(ctx context.Context, q Query) (rows []pricedRound, more bool, err error) {
	if s.db == nil {
		page, err := s.lister.List(ctx, q)
		for i := range page.Rows {
			rows = append(rows, pricedRoundOf(&page.Rows[i]))
		}
		return rows, page.Next != "", err
	}
	where, err := q.conditions("pair")
	if err != nil {
		return nil, false, err
	}
	// This reads only the index prices_candles, which doesn't have the columns that order the rows of one round.
	rows, more, err = s.selectRounds(ctx, q, where, where.newestFirst)
	if err != nil {
		return nil, false, err
	}
	return rows, more, s.breakTies(ctx, q, rows, more)
}

// breakTies rereads the rounds that may have several rows, and puts the row to use first. If more is true, the limit
// may have cut off rows of the last round.
func (s *Series) breakTies(ctx context.Context, q Query, rows []pricedRound, more bool) error {
	firstOf := map[string]*pricedRound{} // by the round's time
	for i := len(rows) - 1; i >= 0; i-- {
		isLast := i == len(rows)-1
		if isLast && more || !isLast && rows[i].Time.Equal(rows[i+1].Time) {
			firstOf[timeText(rows[i].Time)] = &rows[i]
		}
	}
	if len(firstOf) == 0 {
		return nil
	}
	var where whereClause
	where.add("network = # AND pair = #", q.Network, string(q.Pair))
	where.add("round_time IN ('" + strings.Join(slices.Sorted(maps.Keys(firstOf)), "', '") + "')")
	ordered, _, err := s.selectRounds(ctx, q, where, "round_time DESC, created_time, id")
	for _, row := range slices.Backward(ordered) {
		if first := firstOf[timeText(row.Time)]; first != nil {
			*first = row
		}
	}
	return err
}

// selectRounds selects up to q.Limit rows. It skips unreadable ones, which List reports.
func (s *Series) selectRounds(
	ctx context.Context, q Query, where whereClause, order string,
) (rows []pricedRound, more bool, err error) {
	selected := columns.Named("round_time", "price", "lowest", "highest")
	text := fmt.Sprintf("SELECT %s FROM prices WHERE %s ORDER BY %s LIMIT %d",
		selectList(s.db, selected), strings.Join(where.texts, " AND "), order, q.Limit)
	entries := 0
	err = s.db.read(ctx, q, statement{text: text, arguments: where.arguments}, func(values [][]byte) {
		entries++
		if row, err := selected.Decode(values); err == nil {
			rows = append(rows, pricedRoundOf(row))
		}
	})
	return rows, entries == q.Limit, err
}

// maxNames limits the results of Networks and Pairs.
const maxNames = 5000

// Networks returns the networks that have rows, in the database's sort order.
func (s *Series) Networks(ctx context.Context) ([]string, error) {
	networks, err := s.distinct(ctx, "network", "")
	if err != nil {
		return nil, fmt.Errorf("list networks: %w", err)
	}
	return networks, nil
}

// Pairs returns the pairs that have rows in this network, in the database's sort order.
func (s *Series) Pairs(ctx context.Context) ([]price.Pair, error) {
	names, err := s.distinct(ctx, "pair", s.network)
	if err != nil {
		return nil, fmt.Errorf("list pairs: %w", err)
	}
	var pairs []price.Pair
	for _, name := range names {
		if pair, err := price.ParsePair(name); err == nil { // skip malformed names
			pairs = append(pairs, pair)
		}
	}
	return pairs, nil
}

// distinct returns the distinct values of a column, in one network unless column is network itself. It emulates an
// index skip scan, because SELECT DISTINCT would read every row.
func (s *Series) distinct(ctx context.Context, column, network string) ([]string, error) {
	if s.db == nil {
		return nil, nil
	}
	where, arguments := "network = $1", []any{network}
	if column == "network" {
		where, arguments = "1 = 1", nil // in SQLite, a column can be named true
	}
	text := fmt.Sprintf(`WITH RECURSIVE found (name) AS (
			SELECT min(%[1]s) FROM prices WHERE %[2]s
			UNION ALL
			SELECT (SELECT min(%[1]s) FROM prices WHERE %[2]s AND %[1]s > found.name)
			FROM found WHERE name IS NOT NULL
		) SELECT name FROM found WHERE name IS NOT NULL LIMIT %[3]d`,
		column, where, maxNames)
	var names []string
	st := statement{text: text, arguments: arguments}
	err := s.db.read(ctx, Query{Network: network}, st, func(values [][]byte) {
		names = append(names, string(values[0]))
	})
	return names, err
}

// Ticker holds the two prices needed to compute a pair's change over a range. Either may be zero.
type Ticker struct {
	Pair   price.Pair
	Open   Point // the first price in the range
	Newest Point // the latest price, which may predate the range
}

// Now returns the time on the clock that the Series was given.
func (s *Series) Now() time.Time { return s.now() }

// Tickers returns a ticker for each pair, for the range from since until now. It reads only two or three rows
// per pair, regardless of the table size. An earlier price that is still current at since is used as Open.
func (s *Series) Tickers(ctx context.Context, pairs []price.Pair, since time.Time) ([]Ticker, error) {
	const (
		newest = iota
		first
		held
	)
	until := s.horizon()
	lookups := []lookup{
		newest: {since: until.Add(-recentRange), until: until, order: "DESC"},
		first:  {since: since, until: until, order: "ASC"},
	}
	if s.pace.Holds() {
		lookups = append(lookups, lookup{since: since.Add(-s.pace.Longest()), until: since, order: "DESC"})
	}
	found, err := s.lookUpOrEarlier(ctx, pairs, lookups)
	if err != nil {
		return nil, fmt.Errorf("read price changes: %w", err)
	}
	if s.db != nil && slices.ContainsFunc(found, func(points []Point) bool { return points[newest].Price.IsZero() }) {
		if err := s.db.explainEmpty(ctx, Query{Network: s.network}); err != nil {
			return nil, fmt.Errorf("read price changes: %w", err)
		}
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

// Samples returns, for each pair, the last price before each of the given times. The caller must limit the
// length of both lists. Times in ascending order are the fastest to read.
func (s *Series) Samples(ctx context.Context, pairs []price.Pair, times []time.Time) ([][]Point, error) {
	lookups := make([]lookup, len(times))
	for i, t := range times {
		lookups[i] = lookup{until: t, order: "DESC"}
		if i == 0 {
			lookups[i].since = t.Add(-recentRange)
		} else if !t.Before(times[i-1]) {
			lookups[i].since = times[i-1] // the previous sample covers everything earlier
		}
	}
	found, err := s.lookUpOrEarlier(ctx, pairs, lookups)
	if err != nil {
		return nil, fmt.Errorf("read price samples: %w", err)
	}
	for _, points := range found {
		for i := 1; i < len(points); i++ {
			if points[i].Price.IsZero() && !lookups[i].since.IsZero() {
				points[i] = points[i-1]
			}
		}
	}
	return found, nil
}

// lookup finds the first or last price in a range with one index probe.
type lookup struct {
	since, until time.Time // as in Query
	order        string    // ASC finds the first price, DESC the last
}

// subquery returns SQL that selects "TIME PRICE" for the pair in wanted.column1, at the offset skipped. It
// selects the index in the same way as Query.conditions.
func (l lookup) subquery(db database, skipped int) string {
	since, until := boundRange(l.since, l.until)
	return fmt.Sprintf(`(SELECT %s || ' ' || price FROM prices
		WHERE network IN ($1, $1) AND pair = wanted.column1 AND round_time >= '%s' AND round_time < '%s'
		ORDER BY network %[4]s, round_time %[4]s, created_time, id LIMIT 1 OFFSET %d)`,
		db.timeAsText("round_time"), timeText(since), timeText(until), l.order, skipped)
}

// lookUpOrEarlier is like lookUp. Where the first lookup finds nothing, it uses the pair's last earlier price.
func (s *Series) lookUpOrEarlier(ctx context.Context, pairs []price.Pair, lookups []lookup) ([][]Point, error) {
	found, err := s.lookUp(ctx, pairs, lookups)
	if err != nil || len(lookups) == 0 {
		return found, err
	}
	var missing []price.Pair
	var targets []*Point
	for i, points := range found {
		if points[0].Price.IsZero() {
			missing, targets = append(missing, pairs[i]), append(targets, &points[0])
		}
	}
	older, err := s.lookUp(ctx, missing, []lookup{{until: later(lookups[0].since, time.Unix(0, 0)), order: "DESC"}})
	for i := range older {
		*targets[i] = older[i][0]
	}
	return found, err
}

// lookUp runs every lookup for every pair. The result is indexed by pair, then by lookup. It uses one
// statement, plus one more for each unreadable row that precedes a price.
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
	return nil, fmt.Errorf("%d unreadable %s rows may be hiding prices", maxStatements, unreadable)
}

// lookupStatement returns a SELECT with one row per pair: the pair's name, then one value per lookup.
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

// fillPoints runs a lookupStatement and fills in the points that are still zero. If it encounters unreadable
// rows, it returns one of the affected pairs.
func (s *Series) fillPoints(
	ctx context.Context, found [][]Point, pairs []price.Pair, st statement,
) (unreadable price.Pair, err error) {
	err = s.db.run(ctx, st, func(values [][]byte) {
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
	})
	return unreadable, err
}

// parsePoint parses "TIME PRICE". It returns the zero Point for malformed text.
func parsePoint(text string) Point {
	space := strings.LastIndexByte(text, ' ')
	at, timeErr := input.Time(text[:space+1])
	p, priceErr := price.Parse(text[space+1:])
	if timeErr != nil || priceErr != nil {
		return Point{}
	}
	return Point{Time: at, Price: p}
}
