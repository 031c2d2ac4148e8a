package store

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// twapDigits are the significant digits of an average: more than prices have, and few enough for a float.
const twapDigits = 12

// block sums up the prices of successive rounds. Two blocks add up to exactly the block of all their rounds.
// So only figures that can be merged belong here: a median can't.
type block struct {
	first     Point
	last      pricedRound
	low, high price.Price
	count     int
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
func (b *block) prepend(older block) {
	b.mean.Merge(older.mean)
	b.mean.Add(older.last.Price, milliseconds(older.last.Time, b.first.Time))
	b.first = older.first
	b.low = price.Min(b.low, older.low)
	b.high = price.Max(b.high, older.high)
	b.count += older.count
}

// candle presents the block of a period. Its last price counts until the period ends, or until end.
func (b *block) candle(pair price.Pair, every time.Duration, end time.Time) Candle {
	start := b.start(every)
	mean := b.mean
	mean.Add(b.last.Price, milliseconds(b.last.Time, earlier(start.Add(every), end)))
	// Rounding may leave the range of the prices, and a single price may not have lasted any time yet.
	twap := price.Max(b.low, price.Min(b.high, mean.Price(twapDigits)))
	return Candle{
		Start:      consensus.Time{Time: start},
		Pair:       pair,
		Open:       b.first.Price,
		High:       b.high,
		Low:        b.low,
		Close:      b.last.Price,
		Count:      b.count,
		TWAP:       twap,
		OpenRound:  b.first.Time,
		CloseRound: b.last.Time,
		SeenLow:    b.last.lowest,
		SeenHigh:   b.last.highest,
	}
}

func milliseconds(from, to time.Time) uint64 { return uint64(max(0, to.Sub(from).Milliseconds())) }
