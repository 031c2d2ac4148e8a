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

// Candles are made in three steps: Series.readRounds reads rounds, the rounds add up to blocks of at most an
// hour, and a scan joins the blocks into candles. The blocks of long reads are cached.

// Candle sums up the signed prices of a pair in a period. A period without a price has no candle.
type Candle struct {
	Start consensus.Time `json:"start" jsonschema:"start of the period, RFC 3339"`
	Pair  price.Pair     `json:"pair"`
	Open  price.Price    `json:"open"`
	High  price.Price    `json:"high"`
	Low   price.Price    `json:"low"`
	Close price.Price    `json:"close"`
	Count int            `json:"count" jsonschema:"rounds with a price"`
	// TWAP is the time-weighted average price, to 12 significant digits. Each price counts until the next
	// one, for Pace.Longest at most, and never beyond the range or the present. If the pace Holds, a price
	// from before the period counts too.
	TWAP price.Price `json:"twap" jsonschema:"time-weighted average price, a decimal"`

	// The fields below are for people: charts and notes.
	HasGap     bool        `json:"-"` // between two of its prices there is a time without a price
	OpenRound  time.Time   `json:"-"`
	CloseRound time.Time   `json:"-"`
	SeenLow    price.Price `json:"-"` // the lowest price that a node saw in CloseRound
	SeenHigh   price.Price `json:"-"` // the highest one
}

// CandleQuery says which candles are asked for. Since and Until select rounds, as in a Query. So a range
// that begins or ends within a period has only a part of that period's candle.
type CandleQuery struct {
	Pair  price.Pair
	Every time.Duration // the length of a period; see ParseEvery
	Since time.Time     // zero: from the first price on
	Until time.Time     // zero: up to the present
	Limit int           // how many candles at most; below 1 or above MaxRows it is MaxRows
}

// CandlePage is an answer to a CandleQuery.
type CandlePage struct {
	Candles []Candle  // the newest first
	Next    time.Time // pass it as Until to get the next page; zero: this is the last page
}

const (
	oneDay  = 24 * time.Hour
	oneWeek = 7 * oneDay

	// readBudget is the time after which Candles begins no further statement, if it has a whole candle.
	readBudget = time.Second
	// Neither a short range nor a slow disk should pay for a long statement. So the first one reads minBatch
	// rows, and each quick one doubles that, up to maxBatch.
	minBatch       = 500
	maxBatch       = 8000
	quickStatement = 100 * time.Millisecond
)

var errEvery = errors.New("want a length that divides a day, such as 30s, 5m, 1h or 1d, or else 7d")

// ParseEvery reads the length of candles: whole seconds that divide a day, or a week. Periods count from
// midnight in UTC, weeks from Monday.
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

// Candles returns the newest candles of a range. After a second of reading it returns fewer than the limit,
// and Next says where to go on.
func (s *Series) Candles(ctx context.Context, q CandleQuery) (CandlePage, error) {
	if !isEvery(q.Every) {
		return CandlePage{}, fmt.Errorf("read candles of %s: %w", q.Every, errEvery)
	}
	if q.Limit < 1 || q.Limit > MaxRows {
		q.Limit = MaxRows
	}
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

// scan is one call of Candles. It goes back in time.
type scan struct {
	CandleQuery
	series      *Series
	blockLength time.Duration
	deadline    time.Time
	batch       int // rows of the next statement

	reached time.Time // all rounds from here to Until are in blocks
	blocks  []block   // the newest first; about Limit periods, and a batch more
	periods int       // how many periods have a block
}

// run reads the range with the help of the cache. It keeps the blocks after an error too, so that the next
// try of a read that was too slow gets further.
func (s *scan) run(ctx context.Context) error {
	key := cacheKey{s.Pair, s.blockLength}
	cached, err := s.series.freshStretch(ctx, key)
	if err != nil {
		return err
	}
	err = s.readAround(ctx, cached.cut(roundUp(s.Since, s.blockLength), s.Until.Truncate(s.blockLength)))
	extended := cached.extend(s.wholeBlocks())
	s.series.cache.keep(key, extended, s.isPastDeadline())
	return err
}

// readAround reads the rounds after and before some blocks that are known.
func (s *scan) readAround(ctx context.Context, known stretch) error {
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

// readBackTo reads rounds until it has reached a time, or the page is full.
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
		if time.Since(began) < quickStatement {
			s.batch = min(2*s.batch, maxBatch)
		}
	}
	return nil
}

// shouldStop reports whether the page is full, or the time is up. The oldest period does not count, because
// it may have more rounds.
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

// wholeBlocks returns the blocks of which all rounds were read.
func (s *scan) wholeBlocks() stretch {
	read := stretch{since: s.reached, until: s.Until, blocks: s.blocks}
	return read.cut(roundUp(s.reached, s.blockLength), s.Until.Truncate(s.blockLength))
}

// page returns the candles of the periods that were read whole.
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

// joinBlocks returns one block for each period.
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

// candle presents the block of a period. before is the last price before it, and may be zero.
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

// roundUp returns the first multiple of a length that is not before a time.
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

// twapDigits are the significant digits of an average: more than prices have, and few enough for a float.
const twapDigits = 12

// block sums up the prices of successive rounds. Two blocks add up to exactly the block of all their rounds.
// So only figures that can be merged belong here: a median can't.
type block struct {
	first     Point
	last      pricedRound
	low, high price.Price
	count     int
	hasGap    bool       // a price ran out before the next one came
	mean      price.Mean // of all prices but the last, each weighted by the milliseconds for which it held
}

// blockLength returns the longest time that divides both an hour and a period. So all periods of whole hours
// share their blocks.
func blockLength(every time.Duration) time.Duration {
	length := time.Hour
	for rest := every; rest > 0; {
		next := length % rest
		length = rest
		rest = next
	}
	return length
}

func blockOf(r pricedRound) block {
	return block{first: r.Point, last: r, low: r.Price, high: r.Price, count: 1}
}

// start returns the start of the period of some length in which the block lies.
func (b *block) start(length time.Duration) time.Time { return b.first.Time.Truncate(length) }

// prepend adds the block that comes right before.
func (b *block) prepend(older block, pace Pace) {
	runsOut := older.last.Time.Add(pace.Longest())
	b.mean.Merge(older.mean)
	b.mean.Add(older.last.Price, milliseconds(older.last.Time, earlier(b.first.Time, runsOut)))
	b.hasGap = b.hasGap || older.hasGap || runsOut.Before(b.first.Time)
	b.first = older.first
	b.low = price.Min(b.low, older.low)
	b.high = price.Max(b.high, older.high)
	b.count += older.count
}

// average returns the time-weighted average between two times, for a block with all rounds between them.
// before is the last price before the block, and may be zero.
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
	// Rounding may leave the range of the prices, and a single price may not have lasted any time yet.
	return price.Max(low, price.Min(high, mean.Price(twapDigits)))
}

func milliseconds(from, to time.Time) uint64 { return uint64(max(0, to.Sub(from).Milliseconds())) }

// A month of short rounds has a million rows, and no database reads them in a moment. So a Series keeps the
// blocks of long reads. Before it uses them, it asks which rows were stored since.

const (
	// minCachedRounds is the size of a read that is worth keeping, even if it was quick.
	minCachedRounds = 5000
	// maxStretches and maxBlocks bound the cache to 32 x 10,000 x about 200 bytes. That is a year of hours.
	maxStretches = 32
	maxBlocks    = 10_000
	// maxCacheAge bounds how long a row that the owner has deleted or changed stays in candles.
	maxCacheAge = time.Hour
	// maxNewRows bounds the rows that are checked for late ones. With more the blocks are read again.
	maxNewRows = 100_000
)

// stretch has the blocks of all rounds between two times. Its blocks are never changed.
type stretch struct {
	since, until time.Time // multiples of the blocks' length
	blocks       []block   // the newest first
}

func (s stretch) isEmpty() bool { return !s.since.Before(s.until) }

// cut returns the part of a stretch between two multiples of the blocks' length.
func (s stretch) cut(since, until time.Time) stretch {
	part := stretch{since: later(s.since, since), until: earlier(s.until, until)}
	if part.isEmpty() {
		return stretch{}
	}
	part.blocks = s.blocks[s.countFrom(part.until):s.countFrom(part.since)]
	return part
}

// countFrom returns how many blocks begin at a time or later.
func (s stretch) countFrom(t time.Time) int {
	count, _ := slices.BinarySearchFunc(s.blocks, t, func(b block, t time.Time) int {
		if b.first.Time.Before(t) {
			return 1
		}
		return -1
	})
	return count
}

// cachedStretch is a stretch, and what tells when it is out of date.
type cachedStretch struct {
	stretch
	// The blocks have all rows that were stored until validAt, by the database's clock. If that is zero, late
	// rows can't be found, and the blocks are not kept.
	validAt time.Time
	expires time.Time
}

// extend returns the stretch with blocks that were read after its validAt. If there is a gap between
// them, only the new blocks remain.
func (c cachedStretch) extend(read stretch) cachedStretch {
	if read.isEmpty() {
		return c
	}
	if c.isEmpty() || c.until.Before(read.since) || read.until.Before(c.since) {
		return cachedStretch{stretch: read, validAt: c.validAt, expires: time.Now().Add(maxCacheAge)}
	}
	newer := c.cut(read.until, c.until)
	older := c.cut(c.since, read.since)
	c.stretch = stretch{
		since:  earlier(c.since, read.since),
		until:  later(c.until, read.until),
		blocks: slices.Concat(newer.blocks, read.blocks, older.blocks),
	}
	return c
}

type cacheKey struct {
	pair   price.Pair
	length time.Duration // of the blocks
}

// blockCache has one stretch for a pair and length. It is safe for concurrent use.
type blockCache struct {
	stretches *lru.Cache[cacheKey, cachedStretch]
	minRounds int // see minCachedRounds
}

func newBlockCache() *blockCache {
	stretches, _ := lru.New[cacheKey, cachedStretch](maxStretches) // fails only for a size below 1
	return &blockCache{stretches: stretches, minRounds: minCachedRounds}
}

// keep caches a stretch, if reading it again would take long.
func (c *blockCache) keep(key cacheKey, s cachedStretch, wasSlow bool) {
	if len(s.blocks) > maxBlocks {
		s.stretch = s.cut(s.blocks[maxBlocks-1].start(key.length), s.until)
	}
	rounds := 0
	for i := range s.blocks {
		rounds += s.blocks[i].count
	}
	isWorthIt := wasSlow || rounds >= c.minRounds
	if !isWorthIt || s.validAt.IsZero() {
		return
	}
	s.blocks = slices.Clone(s.blocks) // a part would hold the memory of the whole
	c.stretches.Add(key, s)
}

// freshStretch returns the cached blocks that are older than every newly stored row. There may be none.
func (s *Series) freshStretch(ctx context.Context, key cacheKey) (cachedStretch, error) {
	if s.db == nil {
		return cachedStretch{}, nil
	}
	now, err := s.databaseTime(ctx)
	if err != nil {
		return cachedStretch{}, err
	}
	cached, found := s.cache.stretches.Get(key)
	if !found || time.Now().After(cached.expires) || now.Before(cached.validAt) {
		return cachedStretch{validAt: now}, nil
	}
	unchangedUntil, err := s.oldestRoundStoredSince(ctx, cached.validAt.Add(-overlap))
	if err != nil {
		return cachedStretch{}, err
	}
	cached.stretch = cached.cut(cached.since, unchangedUntil.Truncate(key.length))
	cached.validAt = now
	return cached, nil
}

// databaseTime reads the clock that sets created_time. It returns the zero time for an unknown form.
func (s *Series) databaseTime(ctx context.Context) (now time.Time, err error) {
	text := "SELECT " + s.db.timeAsText("CURRENT_TIMESTAMP")
	err = s.db.run(ctx, statement{text: text}, func(values [][]byte) error {
		now, _ = input.Time(string(values[0]))
		return nil
	})
	return now, err
}

// oldestRoundStoredSince returns the start of the oldest round that got a row at a time or later. That is
// the end of time if there is no such row, and the zero time if it can't be told.
func (s *Series) oldestRoundStoredSince(ctx context.Context, stored time.Time) (oldest time.Time, err error) {
	text := fmt.Sprintf(`SELECT %[2]s FROM (
			SELECT round_time FROM prices WHERE created_time >= $1 ORDER BY created_time LIMIT %[1]d
		) AS recent HAVING count(*) < %[1]d`, maxNewRows, s.db.timeAsText("min(round_time)"))
	err = s.db.run(ctx, statement{text: text, arguments: []any{timeText(stored)}}, func(values [][]byte) error {
		if values[0] == nil {
			oldest = endOfTime
		} else {
			oldest, _ = input.Time(string(values[0]))
		}
		return nil
	})
	return oldest, err
}
