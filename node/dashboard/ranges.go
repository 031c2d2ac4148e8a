package dashboard

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

const (
	chartWait    = 5 * time.Second // bounds the wait while other charts are read
	chartTimeout = 2 * time.Second // bounds the reading of one chart
	chartPoints  = 150             // bounds the candles of a chart; a day of 10 min has a point for each round

	day = 24 * time.Hour
)

// period is a choice of the reader: how far back the chart goes.
type period struct {
	Name   string
	Key    string // in the page's URL
	length time.Duration
}

// periods has the choices, the shortest first. The first one shows the rounds that are in memory.
var periods = []period{
	{Name: "Latest"},
	{"Hour", "hour", time.Hour},
	{"Day", "day", api.ChangeRange},
	{"Week", "week", 7 * day},
	{"Month", "month", 30 * day},
}

// periodIndex returns the place of a key in periods, or -1.
func periodIndex(key string) int {
	return slices.IndexFunc(periods, func(p period) bool { return p.Key == key })
}

// readRange returns the stored prices of a view, and how long they may be cached.
func readRange(ctx context.Context, n api.SeriesNode, v view) (*priceRange, time.Duration, error) {
	policy := n.Policy()
	series := n.Series()
	now := n.Network().Time.Time
	since := now.Add(-periods[periodIndex(v.period)].length)
	held, err := series.HeldAt(ctx, v.pair, since)
	if err != nil {
		return nil, 0, err
	}
	q := store.CandleQuery{
		Pair:  v.pair,
		Every: candleLength(now.Sub(since), policy.Interval),
		Since: cmp.Or(held.Time, since),
	}
	page, err := series.Candles(ctx, q)
	if err != nil {
		return nil, 0, err
	}
	if !page.Next.IsZero() { // the series keeps what it has read, so the next try gets further
		return rangeOf(&page, since, q.Every), minStoredAge, nil
	}
	cacheFor := untilRoundLeaves(&policy, since)

	// A young network has prices for a part of the period. That part is shown in more detail.
	first := now
	if len(page.Candles) > 0 {
		first = page.Candles[len(page.Candles)-1].OpenRound
	}
	finer := q
	finer.Every = candleLength(now.Sub(first), policy.Interval)
	if finer.Every < q.Every {
		if detailed, ok := readDetail(ctx, series, finer); ok {
			return rangeOf(&detailed, since, finer.Every), cacheFor, nil
		}
	}
	return rangeOf(&page, since, q.Every), cacheFor, nil
}

// readDetail reads a range again in shorter candles. ok is false if that fails or is cut short.
func readDetail(ctx context.Context, s *store.Series, q store.CandleQuery) (_ store.CandlePage, ok bool) {
	page, err := s.Candles(ctx, q)
	if err != nil {
		faultlog.Record(ctx, "status page: load chart detail", err)
		return store.CandlePage{}, false
	}
	return page, page.Next.IsZero()
}

var candleLengths = []time.Duration{
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, day,
}

// candleLength returns the shortest length of candles with which a time fits into a chart. If a candle for
// each round fits, it returns the longest length with at most one round a candle.
func candleLength(shown, interval time.Duration) time.Duration {
	for i, length := range candleLengths[:len(candleLengths)-1] {
		nextHasTwoRounds := candleLengths[i+1] > interval
		if nextHasTwoRounds && length*chartPoints >= shown {
			return length
		}
	}
	return day
}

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
