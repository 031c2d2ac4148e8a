package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// Candles are made in three steps: candles_rows.go reads rounds, candles_block.go adds them up to blocks of
// at most an hour, and this file joins blocks to candles. candles_cache.go keeps the blocks of long reads.

// Candle sums up the signed prices of a pair in a period. A period without a price has no candle.
type Candle struct {
	Start consensus.Time `json:"start" jsonschema:"of the period, RFC 3339"`
	Pair  price.Pair     `json:"pair"`
	Open  price.Price    `json:"open"`
	High  price.Price    `json:"high"`
	Low   price.Price    `json:"low"`
	Close price.Price    `json:"close"`
	Count int            `json:"count" jsonschema:"rounds with a price"`
	// TWAP is the time-weighted average price, to 12 significant digits. Each price counts until the next
	// one. The last one counts until the period or the range ends, and never beyond the present.
	TWAP price.Price `json:"twap" jsonschema:"time-weighted average price, a decimal"`

	// The fields below are for charts.
	OpenRound  time.Time   `json:"-"`
	CloseRound time.Time   `json:"-"`
	Lowest     price.Price `json:"-"` // of what the nodes saw in CloseRound
	Highest    price.Price `json:"-"`
}

// CandleQuery says which candles are asked for. Since and Until select rounds, as in a Query. So a range
// that begins or ends within a period has only a part of that period's candle.
type CandleQuery struct {
	Pair  price.Pair
	Every time.Duration // the length of a period; see CheckEvery
	Since time.Time     // zero: from the first price on
	Until time.Time     // zero: up to the newest price
	Limit int           // how many candles at most; below 1 or above MaxRows it is MaxRows
}

// CandlePage is an answer to a CandleQuery.
type CandlePage struct {
	Candles []Candle  // the newest first
	Next    time.Time // Until of the query for the older candles; zero: there are none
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

// CheckEvery returns an error unless candles can have this length: whole seconds that divide a day, or a
// week. Periods count from midnight in UTC, weeks from Monday.
func CheckEvery(every time.Duration) error {
	dividesDay := every >= time.Second && every%time.Second == 0 && oneDay%every == 0
	if dividesDay || every == oneWeek {
		return nil
	}
	return errors.New("want a length that divides a day, such as 30s, 5m, 1h or 1d, or else 7d")
}

// Candles returns the newest candles of a range. After a second of reading it returns fewer than the limit,
// and Next says where to go on.
func (s *Series) Candles(ctx context.Context, q CandleQuery) (CandlePage, error) {
	if err := CheckEvery(q.Every); err != nil {
		return CandlePage{}, fmt.Errorf("read candles of %s: %w", q.Every, err)
	}
	if q.Limit < 1 || q.Limit > MaxRows {
		q.Limit = MaxRows
	}
	q.Since, q.Until = boundRange(q.Since, q.Until)
	scan := &scan{
		CandleQuery: q,
		series:      s,
		length:      blockLength(q.Every),
		deadline:    time.Now().Add(s.budget),
		batch:       minBatch,
		reached:     q.Until,
	}
	if err := scan.run(ctx); err != nil {
		return CandlePage{}, fmt.Errorf("read candles: %w", err)
	}
	return scan.page(), nil
}

// scan is one call of Candles. It goes back in time.
type scan struct {
	CandleQuery
	series   *Series
	length   time.Duration // of a block
	deadline time.Time
	batch    int // rows of the next statement

	reached time.Time // all rounds from here to Until are in blocks
	blocks  []block   // the newest first; about Limit periods, and a batch more
	periods int       // how many periods have a block
}

// run takes the blocks that the cache has, and reads the rounds before and after them.
func (s *scan) run(ctx context.Context) error {
	key := cacheKey{s.Pair, s.length}
	cached, err := s.series.freshStretch(ctx, key)
	if err != nil {
		return err
	}
	// The blocks are kept after an error too. So the next try of a read that was too slow gets further.
	defer func() { s.series.cache.keep(key, cached.extend(s.wholeBlocks()), s.isLate()) }()

	known := cached.cut(roundUp(s.Since, s.length), s.Until.Truncate(s.length))
	if !known.isEmpty() {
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
	}
	return s.readBackTo(ctx, s.Since)
}

// readBackTo reads rounds until it has reached a time, or the page is full.
func (s *scan) readBackTo(ctx context.Context, since time.Time) error {
	for s.reached.After(since) && !s.isFull() {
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

// isFull reports whether to stop. The oldest period does not count, because it may have more rounds.
func (s *scan) isFull() bool {
	whole := s.periods - 1
	return whole >= s.Limit || (whole > 0 && s.isLate())
}

func (s *scan) isLate() bool { return !time.Now().Before(s.deadline) }

// add adds prices that are older than all before.
func (s *scan) add(older block) {
	if len(s.blocks) == 0 {
		s.blocks = append(s.blocks, older)
		s.periods++
		return
	}
	oldest := &s.blocks[len(s.blocks)-1]
	if !older.start(s.length).Before(oldest.start(s.length)) {
		oldest.prepend(older)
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
	return read.cut(roundUp(s.reached, s.length), s.Until.Truncate(s.length))
}

// page joins the blocks of each period.
func (s *scan) page() CandlePage {
	var periods []block
	for _, b := range s.blocks {
		last := len(periods) - 1
		if last >= 0 && periods[last].start(s.Every).Equal(b.start(s.Every)) {
			periods[last].prepend(b)
		} else {
			periods = append(periods, b)
		}
	}
	whole := len(periods)
	if s.reached.After(s.Since) {
		whole--
	}
	end := earlier(s.Until, s.series.now())
	var page CandlePage
	for _, p := range periods[:min(whole, s.Limit)] {
		page.Candles = append(page.Candles, p.candle(s.Pair, s.Every, end))
	}
	if len(page.Candles) < len(periods) {
		page.Next = page.Candles[len(page.Candles)-1].Start.Time
	}
	return page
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
