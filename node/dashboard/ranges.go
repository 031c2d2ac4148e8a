package dashboard

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

// This file has the prices that a chart shows, and their figures. The price store has the older prices, and
// the node's memory the newest.

const (
	// chartRounds is how many rounds the chart of the latest prices has.
	chartRounds = 60
	// maxUnstoredRounds bounds the rounds that memory adds to a range of the price store.
	maxUnstoredRounds = 600
)

// priceRange is all prices of a pair from a time on.
type priceRange struct {
	since      time.Time      // zero: the rounds in memory
	every      time.Duration  // the length of the candles
	candles    []store.Candle // the oldest first. One with a Count of 0 repeats a price that did not move
	heldRound  time.Time      // of the price that the first candle repeats; zero: it repeats none
	unfinished bool           // older prices are still being read
}

// shownRange returns the prices of a view. It has none if the view needs the price store, and that is away.
func shownRange(v view, stored *priceRange, rounds []history.Round) *priceRange {
	switch {
	case v.period == "":
		return latestRange(rounds, v.pair)
	case stored == nil:
		return &priceRange{}
	}
	return stored.withRounds(rounds, v.pair)
}

func rangeOf(page *store.CandlePage, since time.Time, every time.Duration) *priceRange {
	slices.Reverse(page.Candles)
	return &priceRange{since: since, every: every, candles: page.Candles, unfinished: !page.Next.IsZero()}
}

// latestRange has a candle for each of rounds, which is newest first. A quiet round repeats the price that
// held in it.
func latestRange(rounds []history.Round, pair price.Pair) *priceRange {
	var candles []store.Candle
	var heldRound time.Time
	for _, r := range slices.Backward(rounds) {
		p := priceOf(&r, pair)
		switch {
		case p.Price != nil:
			candles = append(candles, candleOf(r.RoundTime.Time, &p))
		case !p.Held.IsZero():
			if len(candles) == 0 {
				heldRound = p.HeldRound.Start()
			}
			candles = append(candles, repeatedAt(r.RoundTime.Time, p.Held))
		}
	}
	return &priceRange{every: time.Second, candles: candles, heldRound: heldRound}
}

// repeatedAt returns a candle for a time at which a price still held.
func repeatedAt(t time.Time, p price.Price) store.Candle {
	return store.Candle{Open: p, High: p, Low: p, Close: p, OpenRound: t, CloseRound: t, SeenLow: p, SeenHigh: p}
}

// candleOf returns the candle of one round.
func candleOf(round time.Time, p *history.Price) store.Candle {
	c := repeatedAt(round, *p.Price)
	c.Count = 1
	c.SeenLow = *p.Lowest
	c.SeenHigh = *p.Highest
	return c
}

// roundsToAdd returns how many of the last rounds withRounds needs.
func (r *priceRange) roundsToAdd(interval time.Duration, now time.Time) int {
	storedUntil := r.since
	if len(r.candles) > 0 {
		storedUntil = r.candles[len(r.candles)-1].CloseRound
	}
	return min(chartRounds+max(0, int(now.Sub(storedUntil)/interval)), maxUnstoredRounds)
}

// withRounds returns a copy of the range that has the prices of rounds too, which may not be stored yet.
func (r *priceRange) withRounds(rounds []history.Round, pair price.Pair) *priceRange {
	merged := *r
	merged.candles = slices.Clone(r.candles)
	for _, round := range slices.Backward(rounds) {
		p := priceOf(&round, pair)
		if p.Price != nil && !round.RoundTime.Before(r.since) {
			merged.add(candleOf(round.RoundTime.Time, &p))
		}
	}
	return &merged
}

// add joins a round to the candle of its period. Joining a round twice changes nothing.
func (r *priceRange) add(round store.Candle) {
	comparePeriod := func(c store.Candle, t time.Time) int {
		return c.OpenRound.Truncate(r.every).Compare(t.Truncate(r.every))
	}
	i, found := slices.BinarySearchFunc(r.candles, round.OpenRound, comparePeriod)
	if found {
		r.candles[i] = join(r.candles[i], round)
	} else {
		r.candles = slices.Insert(r.candles, i, round)
	}
}

// join returns the prices and rounds of a candle that covers two others. They may overlap.
func join(a, b store.Candle) store.Candle {
	joined := a
	if b.CloseRound.After(a.CloseRound) {
		joined = b
	}
	opener := a
	if b.OpenRound.Before(a.OpenRound) {
		opener = b
	}
	joined.Open = opener.Open
	joined.OpenRound = opener.OpenRound
	joined.Low = price.Min(a.Low, b.Low)
	joined.High = price.Max(a.High, b.High)
	return joined
}

// figures sum up the signed prices of a range.
type figures struct {
	Low, High  string
	Change     change
	Since      time.Time // of the first price; zero: the range has prices from its start on
	Unfinished bool      // older prices are still being read
	CSV        csvLinks
}

// newFigures returns nil for a range without a price.
func newFigures(r *priceRange, pair price.Pair, policy *consensus.Policy, format priceFormat) *figures {
	if len(r.candles) == 0 {
		return nil
	}
	whole := r.candles[0]
	for _, c := range r.candles {
		whole = join(whole, c)
	}
	return &figures{
		Low:        format.Price(whole.Low),
		High:       format.Price(whole.High),
		Change:     newChange(whole.Open, whole.Close),
		Since:      lateStart(whole.OpenRound, r.since, policy),
		Unfinished: r.unfinished,
		CSV:        newCSVLinks(r, pair),
	}
}

// csvLinks lead to the data of a range.
type csvLinks struct {
	Candles string // of the chart; empty: the chart shows single rounds from memory
	Prices  string // of all rounds
}

func newCSVLinks(r *priceRange, pair price.Pair) csvLinks {
	from := cmp.Or(r.heldRound, r.candles[0].OpenRound)
	query := url.Values{"pair": {string(pair)}, "from": {global.RFC3339(from)}}
	links := csvLinks{Prices: "v1/prices.csv?" + query.Encode()}
	if !r.since.IsZero() {
		query.Set("every", strconv.Itoa(int(r.every/time.Second))+"s")
		links.Candles = "v1/candles.csv?" + query.Encode()
	}
	return links
}

// lateStart returns the round of a range's first price, or the zero time if that is the range's first round.
func lateStart(first, since time.Time, policy *consensus.Policy) time.Time {
	if first.After(since.Add(policy.Interval)) {
		return first
	}
	return time.Time{}
}
