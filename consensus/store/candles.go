package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Candles are built in three steps: Series.readRounds reads rounds, the rounds are aggregated into blocks of
// at most an hour, and a scan merges the blocks into candles. Blocks from expensive reads are cached.

// Candle summarizes the signed prices of a pair over a period. A period without prices has no candle.
type Candle struct {
	Start consensus.Time `json:"start" jsonschema:"start of the period, RFC 3339"`
	Pair  price.Pair     `json:"pair"`
	Open  price.Price    `json:"open"`
	High  price.Price    `json:"high"`
	Low   price.Price    `json:"low"`
	Close price.Price    `json:"close"`
	Count int            `json:"count" jsonschema:"number of rounds with a price"`
	// TWAP is the time-weighted average price, to 12 significant digits. Each price is weighted by the time
	// until the next one, capped at Pace.Longest and cut off at the end of the range or the current time. If
	// Pace.Holds is true, a price carried over from before the period is included.
	TWAP price.Price `json:"twap" jsonschema:"time-weighted average price as a decimal string"`

	// The remaining fields are only used for display.
	HasGap     bool        `json:"-"` // a price expired before the next one was signed
	OpenRound  time.Time   `json:"-"`
	CloseRound time.Time   `json:"-"`
	SeenLow    price.Price `json:"-"` // the lowest observation in CloseRound
	SeenHigh   price.Price `json:"-"` // the highest observation in CloseRound
}

// CandleQuery selects the candles to return. Since and Until filter rounds, as in Query, so a range that
// starts or ends inside a period yields a partial candle for that period.
type CandleQuery struct {
	Pair  price.Pair
	Every time.Duration // the length of a period; see ParseEvery
	Since time.Time     // if zero, starts at the first price
	Until time.Time     // if zero, ends at the current time
	Limit int           // maximum number of candles; MaxRows if below 1 or above MaxRows
}

// CandlePage is one page of results for a CandleQuery.
type CandlePage struct {
	Candles []Candle  // newest first
	Next    time.Time // pass as Until for the next page; zero on the last page
}

const (
	oneDay  = 24 * time.Hour
	oneWeek = 7 * oneDay

	// readBudget is how long Candles keeps starting new queries, provided it has at least one complete candle.
	readBudget = time.Second
	// Large queries are wasteful for a short range and risky on a slow disk. The first query therefore reads
	// minBatch rows, and the batch size doubles after each fast query, up to maxBatch.
	minBatch      = 500
	maxBatch      = 8000
	fastStatement = 100 * time.Millisecond
)

var errEvery = errors.New("must be 7d or a duration that divides a day evenly, such as 30s, 5m, 1h or 1d")

// ParseEvery parses a candle length: either a whole number of seconds that divides a day evenly, or one week.
// Periods are aligned to midnight UTC, and weeks start on Monday.
func ParseEvery(text string) (time.Duration, error) {
	every, err := input.Duration(text)
	if err != nil || !isEvery(every) {
		return 0, errEvery
	}
	return every, nil
}

func isEvery(length time.Duration) bool {
	dividesDay := length >= time.Second && length%time.Second == 0 && oneDay%length == 0
	return dividesDay || length == oneWeek
}

// Candles returns the newest candles in a range. If reading takes more than a second, it returns fewer than
// the limit, and CandlePage.Next marks where to continue.
func (s *Series) Candles(ctx context.Context, q CandleQuery) (CandlePage, error) {
	if !isEvery(q.Every) {
		return CandlePage{}, fmt.Errorf("invalid candle length %s: %w", q.Every, errEvery)
	}
	q.Limit = pageSize(q.Limit)
	q.Since, q.Until = boundRange(q.Since, q.Until)
	q.Until = earlier(q.Until, s.horizon())
	scan := &scan{
		CandleQuery: q,
		series:      s,
		blockLength: blockLength(q.Every),
		deadline:    time.Now().Add(s.budget),
		batch:       minBatch,
		reached:     q.Until,
	}
	if err := scan.run(ctx); err != nil {
		return CandlePage{}, fmt.Errorf("read candles: %w", err)
	}
	return scan.page(ctx)
}

// scan holds the state of one call to Candles, which reads backward in time.
type scan struct {
	CandleQuery
	series      *Series
	blockLength time.Duration
	deadline    time.Time
	batch       int // the row limit for the next query

	reached time.Time // blocks covers all rounds from this time to Until
	blocks  []block   // newest first; about Limit periods plus one batch
	periods int       // the number of periods that have a block
}

// run reads the range, using cached blocks where possible. It caches its progress even on error, so that a
// read that timed out gets further on the next attempt.
func (s *scan) run(ctx context.Context) error {
	key := cacheKey{s.Pair, s.blockLength}
	cached, err := s.series.freshSpan(ctx, key)
	if err != nil {
		return err
	}
	err = s.readAround(ctx, cached.cut(roundUp(s.Since, s.blockLength), s.Until.Truncate(s.blockLength)))
	extended := cached.extend(s.wholeBlocks())
	s.series.cache.keep(key, extended, s.isPastDeadline())
	return err
}

// readAround reads the rounds on either side of the cached span known.
func (s *scan) readAround(ctx context.Context, known span) error {
	if known.isEmpty() {
		return s.readBackTo(ctx, s.Since)
	}
	if err := s.readBackTo(ctx, known.until); err != nil {
		return err
	}
	if s.reached.After(known.until) {
		return nil // the page is full
	}
	for _, b := range known.blocks {
		s.add(b)
	}
	s.reached = known.since
	return s.readBackTo(ctx, s.Since)
}

// readBackTo reads rounds until it reaches since or shouldStop is true.
func (s *scan) readBackTo(ctx context.Context, since time.Time) error {
	for s.reached.After(since) && !s.shouldStop() {
		began := time.Now()
		q := Query{Pair: s.Pair, Since: since, Until: s.reached, Limit: s.batch}
		rounds, reached, err := s.series.readRounds(ctx, q)
		if err != nil {
			return err
		}
		for _, r := range rounds {
			s.add(blockOf(r))
		}
		s.reached = reached
		if time.Since(began) < fastStatement {
			s.batch = min(2*s.batch, maxBatch)
		}
	}
	return nil
}

// shouldStop reports whether the page is full or the time budget is spent. It ignores the oldest period,
// which may be incomplete.
func (s *scan) shouldStop() bool {
	whole := s.periods - 1
	return whole >= s.Limit || (whole > 0 && s.isPastDeadline())
}

func (s *scan) isPastDeadline() bool { return !time.Now().Before(s.deadline) }

// add adds a block that is older than every block so far.
func (s *scan) add(older block) {
	if len(s.blocks) == 0 {
		s.blocks = append(s.blocks, older)
		s.periods++
		return
	}
	oldest := &s.blocks[len(s.blocks)-1]
	if !older.start(s.blockLength).Before(oldest.start(s.blockLength)) {
		oldest.prepend(older, s.series.pace)
		return
	}
	if older.start(s.Every).Before(oldest.start(s.Every)) {
		s.periods++
	}
	s.blocks = append(s.blocks, older)
}

// wholeBlocks returns the blocks whose rounds have all been read.
func (s *scan) wholeBlocks() span {
	read := span{since: s.reached, until: s.Until, blocks: s.blocks}
	return read.cut(roundUp(s.reached, s.blockLength), s.Until.Truncate(s.blockLength))
}

// page returns the candles of the completely read periods.
func (s *scan) page(ctx context.Context) (page CandlePage, err error) {
	periods := s.joinBlocks()
	whole := len(periods)
	if s.reached.After(s.Since) {
		whole--
	}
	for i := range min(whole, s.Limit) {
		var before Point
		if i+1 < len(periods) {
			before = periods[i+1].last.Point
		} else {
			before, err = s.series.HeldAt(ctx, s.Pair, s.Since)
		}
		if err != nil {
			return CandlePage{}, err
		}
		page.Candles = append(page.Candles, s.candle(&periods[i], before))
	}
	if len(page.Candles) < len(periods) {
		page.Next = page.Candles[len(page.Candles)-1].Start.Time
	}
	return page, nil
}

// joinBlocks merges the blocks into one per period.
func (s *scan) joinBlocks() []block {
	var periods []block
	for _, b := range s.blocks {
		last := len(periods) - 1
		if last >= 0 && periods[last].start(s.Every).Equal(b.start(s.Every)) {
			periods[last].prepend(b, s.series.pace)
		} else {
			periods = append(periods, b)
		}
	}
	return periods
}

// candle converts a period's block to a Candle. before is the last price before the period, and may be zero.
func (s *scan) candle(b *block, before Point) Candle {
	start := b.start(s.Every)
	end := earlier(start.Add(s.Every), earlier(s.Until, s.series.now()))
	return Candle{
		Start:      consensus.Time{Time: start},
		Pair:       s.Pair,
		Open:       b.first.Price,
		High:       b.high,
		Low:        b.low,
		Close:      b.last.Price,
		Count:      b.count,
		TWAP:       b.average(later(start, s.Since), end, before, s.series.pace),
		HasGap:     b.hasGap,
		OpenRound:  b.first.Time,
		CloseRound: b.last.Time,
		SeenLow:    b.last.lowest,
		SeenHigh:   b.last.highest,
	}
}

// roundUp rounds t up to a multiple of length.
func roundUp(t time.Time, length time.Duration) time.Time { return t.Add(length - 1).Truncate(length) }

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// twapDigits is the number of significant digits in a TWAP: more than exchanges quote, but few enough to fit
// in a float64.
const twapDigits = 12

// block aggregates the prices of consecutive rounds. Merging two blocks must give exactly the same result as
// aggregating all their rounds, so only mergeable statistics belong here. A median, for example, does not.
type block struct {
	first     Point
	last      pricedRound
	low, high price.Price
	count     int
	hasGap    bool       // a price expired before the next one was signed
	mean      price.Mean // of all prices except the last, weighted by duration in milliseconds
}

// blockLength returns the greatest common divisor of an hour and every. All candle lengths that are a whole
// number of hours therefore share their blocks.
func blockLength(every time.Duration) time.Duration {
	length := time.Hour
	for rest := every; rest > 0; {
		length, rest = rest, length%rest
	}
	return length
}

func blockOf(r pricedRound) block {
	return block{first: r.Point, last: r, low: r.Price, high: r.Price, count: 1}
}

// start returns the start of the period of the given length that contains the block.
func (b *block) start(length time.Duration) time.Time { return b.first.Time.Truncate(length) }

// prepend merges the immediately preceding block into b.
func (b *block) prepend(older block, pace Pace) {
	expiry := older.last.Time.Add(pace.Longest())
	b.mean.Merge(older.mean)
	b.mean.Add(older.last.Price, milliseconds(older.last.Time, earlier(b.first.Time, expiry)))
	b.hasGap = b.hasGap || older.hasGap || expiry.Before(b.first.Time)
	b.first = older.first
	b.low = price.Min(b.low, older.low)
	b.high = price.Max(b.high, older.high)
	b.count += older.count
}

// average returns the time-weighted average between from and to. The block must contain all rounds in that
// range. before is the last price before the block, and may be zero.
func (b *block) average(from, to time.Time, before Point, pace Pace) price.Price {
	mean := b.mean
	low := b.low
	high := b.high
	mean.Add(b.last.Price, milliseconds(b.last.Time, earlier(to, b.last.Time.Add(pace.Longest()))))
	held := milliseconds(from, earlier(b.first.Time, before.Time.Add(pace.Longest())))
	if pace.Holds() && held > 0 {
		mean.Add(before.Price, held)
		low = price.Min(low, before.Price)
		high = price.Max(high, before.Price)
	}
	// Clamp the result: rounding can push it outside the price range, and a lone price may have no weight yet.
	return price.Max(low, price.Min(high, mean.Price(twapDigits)))
}

func milliseconds(from, to time.Time) uint64 { return uint64(max(0, to.Sub(from).Milliseconds())) }

// A month of short rounds is about a million rows, too many to read for every request. A Series therefore
// caches the blocks of expensive reads, and checks for newly stored rows before reusing them.

const (
	// minCachedRounds is the number of rounds at which a read is cached even if it was fast.
	minCachedRounds = 5000
	// maxSpans and maxBlocks limit the cache to 32 x 10,000 blocks of about 200 bytes. 10,000 hourly blocks
	// cover more than a year.
	maxSpans  = 32
	maxBlocks = 10_000
	// maxCacheAge limits how long a deleted or modified row can still affect candles.
	maxCacheAge = time.Hour
	// maxNewRows limits how many new rows are checked for late arrivals. Beyond that, the blocks are reread.
	maxNewRows = 100_000
)

// span holds the blocks for all rounds between two times. Its blocks are immutable.
type span struct {
	since, until time.Time // multiples of the block length
	blocks       []block   // newest first
}

func (s span) isEmpty() bool { return !s.since.Before(s.until) }

// cut returns the part of the span between since and until, which must be multiples of the block length.
func (s span) cut(since, until time.Time) span {
	part := span{since: later(s.since, since), until: earlier(s.until, until)}
	if part.isEmpty() {
		return span{}
	}
	part.blocks = s.blocks[s.countFrom(part.until):s.countFrom(part.since)]
	return part
}

// countFrom returns the number of blocks that start at or after t.
func (s span) countFrom(t time.Time) int {
	count, _ := slices.BinarySearchFunc(s.blocks, t, func(b block, t time.Time) int {
		if b.first.Time.Before(t) {
			return 1
		}
		return -1
	})
	return count
}

// cachedSpan is a span with the information needed to invalidate it.
type cachedSpan struct {
	span
	// The blocks include all rows stored up to validAt, by the database's clock. If validAt is zero, late rows
	// can't be detected and the span is not cached.
	validAt time.Time
	expires time.Time
}

// extend merges in blocks that were read after validAt. If the two spans neither touch nor overlap, only the
// new blocks are kept.
func (c cachedSpan) extend(read span) cachedSpan {
	if read.isEmpty() {
		return c
	}
	if c.isEmpty() || c.until.Before(read.since) || read.until.Before(c.since) {
		return cachedSpan{span: read, validAt: c.validAt, expires: time.Now().Add(maxCacheAge)}
	}
	newer := c.cut(read.until, c.until)
	older := c.cut(c.since, read.since)
	c.span = span{
		since:  earlier(c.since, read.since),
		until:  later(c.until, read.until),
		blocks: slices.Concat(newer.blocks, read.blocks, older.blocks),
	}
	return c
}

type cacheKey struct {
	pair   price.Pair
	length time.Duration // the block length
}

// blockCache holds one span per pair and block length. It is safe for concurrent use.
type blockCache struct {
	spans     *lru.Cache[cacheKey, cachedSpan]
	minRounds int // see minCachedRounds
}

func newBlockCache() blockCache {
	spans, _ := lru.New[cacheKey, cachedSpan](maxSpans) // fails only for a size below 1
	return blockCache{spans: spans, minRounds: minCachedRounds}
}

// keep caches a span if it would be expensive to read again.
func (c *blockCache) keep(key cacheKey, s cachedSpan, wasSlow bool) {
	if len(s.blocks) > maxBlocks {
		s.span = s.cut(s.blocks[maxBlocks-1].start(key.length), s.until)
	}
	rounds := 0
	for i := range s.blocks {
		rounds += s.blocks[i].count
	}
	isWorthIt := wasSlow || rounds >= c.minRounds
	if !isWorthIt || s.validAt.IsZero() {
		return
	}
	s.blocks = slices.Clone(s.blocks) // a subslice would pin the whole backing array
	c.spans.Add(key, s)
}

// freshSpan returns the cached blocks that are still valid: those before the oldest round that has received a
// new row. The result may be empty.
func (s *Series) freshSpan(ctx context.Context, key cacheKey) (cachedSpan, error) {
	if s.db == nil {
		return cachedSpan{}, nil
	}
	now, err := s.databaseTime(ctx)
	if err != nil {
		return cachedSpan{}, err
	}
	cached, found := s.cache.spans.Get(key)
	if !found || time.Now().After(cached.expires) || now.Before(cached.validAt) {
		return cachedSpan{validAt: now}, nil
	}
	unchangedUntil, err := s.oldestRoundStoredSince(ctx, cached.validAt.Add(-overlap))
	if err != nil {
		return cachedSpan{}, err
	}
	cached.span = cached.cut(cached.since, unchangedUntil.Truncate(key.length))
	cached.validAt = now
	return cached, nil
}

// databaseTime reads the clock that sets created_time. It returns the zero time if it can't parse the result.
func (s *Series) databaseTime(ctx context.Context) (now time.Time, err error) {
	text := "SELECT " + s.db.timeAsText("CURRENT_TIMESTAMP")
	err = s.db.run(ctx, statement{text: text}, func(values [][]byte) { now, _ = input.Time(string(values[0])) })
	return now, err
}

// oldestRoundStoredSince returns the start of the oldest round with a row created at or after stored. It
// returns endOfTime if there is no such row, and the zero time if the round can't be determined.
func (s *Series) oldestRoundStoredSince(ctx context.Context, stored time.Time) (oldest time.Time, err error) {
	text := fmt.Sprintf(`SELECT %[2]s FROM (
			SELECT round_time FROM prices WHERE created_time >= $1 ORDER BY created_time LIMIT %[1]d
		) AS recent HAVING count(*) < %[1]d`, maxNewRows, s.db.timeAsText("min(round_time)"))
	err = s.db.run(ctx, statement{text: text, arguments: []any{timeText(stored)}}, func(values [][]byte) {
		if values[0] == nil {
			oldest = endOfTime
		} else {
			oldest, _ = input.Time(string(values[0]))
		}
	})
	return oldest, err
}
