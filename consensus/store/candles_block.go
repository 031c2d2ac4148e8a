package store

import (
	"time"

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
