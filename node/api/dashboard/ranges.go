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
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
	"github.com/gossip-price/gossip-price/node/status/history"
)

const (
	chartWait    = 5 * time.Second // maximum wait for other chart queries
	chartTimeout = 2 * time.Second // time limit for loading one chart
	chartPoints  = 150             // maximum candles; fits a day of 10-minute rounds, one each

	day = 24 * time.Hour
)

// period is a time range that the user can select for the chart.
type period struct {
	Name   string
	Key    string // value of the chart query parameter
	length time.Duration
}

// periods lists the selectable ranges in display order. The first shows the rounds in memory.
var periods = []period{
	{Name: "Latest"},
	{"Hour", "hour", time.Hour},
	{"Day", "day", api.ChangeRange},
	{"Week", "week", 7 * day},
	{"Month", "month", 30 * day},
}

// periodIndex returns the index of key in periods, or -1.
func periodIndex(key string) int {
	return slices.IndexFunc(periods, func(p period) bool { return p.Key == key })
}

// readRange loads the candles for v from the database and returns them with their cache TTL.
func readRange(ctx context.Context, n api.Node, v view) (*priceRange, time.Duration, error) {
	policy := n.Policy()
	series := n.Series()
	now := series.Now()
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
	coarse, err := readCandles(ctx, series, q, since)
	if err != nil || coarse.partial { // Series caches a partial result, so the next load gets further
		return coarse, minStoredAge, err
	}
	cacheFor := untilWindowShifts(&policy, since)

	// If the prices cover only part of the period, as on a new network, use shorter candles.
	first := now
	if len(coarse.candles) > 0 {
		first = coarse.candles[0].OpenRound
	}
	if q.Every = candleLength(now.Sub(first), policy.Interval); q.Every < coarse.every {
		if detailed, err := readCandles(ctx, series, q, since); err != nil {
			faultlog.Record(ctx, "status page: load chart detail", err)
		} else if !detailed.partial {
			return detailed, cacheFor, nil
		}
	}
	return coarse, cacheFor, nil
}

// readCandles loads the range that starts at since. q starts earlier if a price is carried into the range.
func readCandles(ctx context.Context, s *store.Series, q store.CandleQuery, since time.Time) (*priceRange, error) {
	page, err := s.Candles(ctx, q)
	slices.Reverse(page.Candles)
	return &priceRange{since: since, every: q.Every, candles: page.Candles, partial: !page.Next.IsZero()}, err
}

var candleLengths = []time.Duration{
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, day,
}

// candleLength returns the shortest candle length that fits the shown duration into chartPoints candles. If
// one candle per round fits, it returns the longest length that does not exceed the round interval.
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
	// chartRounds is the number of rounds in the "Latest" chart.
	chartRounds = 60
	// maxUnstoredRounds limits how many in-memory rounds are merged into a range loaded from the database.
	maxUnstoredRounds = 600
)

// priceRange holds a pair's prices from a start time to the present, as candles.
type priceRange struct {
	since     time.Time      // zero for the in-memory rounds
	every     time.Duration  // candle length
	candles   []store.Candle // oldest first; a Count of 0 marks a price carried forward
	heldRound time.Time      // round of the price carried into the first candle, if any
	partial   bool           // older prices are still loading
}

// shownRange returns the prices to chart for v: a copy of stored, merged with the rounds in memory, which may not be
// stored yet. rounds are newest first. The range is empty if v needs the database and the database is unavailable.
//
// The "Latest" chart has one candle per round. There, a quiet round carries the previous price forward.
func shownRange(v view, stored *priceRange, rounds []history.Round) *priceRange {
	isLatest := v.period == ""
	if isLatest {
		stored = &priceRange{every: time.Second}
	} else if stored == nil {
		return &priceRange{}
	}
	shown := *stored
	shown.candles = slices.Clone(stored.candles)
	for _, r := range slices.Backward(rounds) {
		switch p := priceOf(&r, v.pair); {
		case p.Price != nil && !r.RoundTime.Before(shown.since):
			shown.add(candleOf(r.RoundTime.Time, &p))
		case isLatest && !p.Held.IsZero():
			if len(shown.candles) == 0 {
				shown.heldRound = p.HeldRound.Start()
			}
			shown.add(flatCandle(r.RoundTime.Time, p.Held))
		}
	}
	return &shown
}

// flatCandle returns a candle that carries price p forward to time t.
func flatCandle(t time.Time, p price.Price) store.Candle {
	return store.Candle{Open: p, High: p, Low: p, Close: p, OpenRound: t, CloseRound: t, SeenLow: p, SeenHigh: p}
}

// candleOf returns a candle for a single round.
func candleOf(round time.Time, p *history.Price) store.Candle {
	c := flatCandle(round, *p.Price)
	c.Count = 1
	c.SeenLow = *p.Lowest
	c.SeenHigh = *p.Highest
	return c
}

// roundsToAdd returns how many recent rounds to pass to shownRange.
func (r *priceRange) roundsToAdd(interval time.Duration, now time.Time) int {
	storedUntil := r.since
	if len(r.candles) > 0 {
		storedUntil = r.candles[len(r.candles)-1].CloseRound
	}
	return min(chartRounds+max(0, int(now.Sub(storedUntil)/interval)), maxUnstoredRounds)
}

// add merges a round into the candle that covers it. It is idempotent.
func (r *priceRange) add(round store.Candle) {
	comparePeriod := func(c store.Candle, t time.Time) int {
		return c.OpenRound.Truncate(r.every).Compare(t.Truncate(r.every))
	}
	i, found := slices.BinarySearchFunc(r.candles, round.OpenRound, comparePeriod)
	if found {
		r.candles[i] = mergeCandles(r.candles[i], round)
	} else {
		r.candles = slices.Insert(r.candles, i, round)
	}
}

// mergeCandles combines the prices and round times of two candles, which may overlap. It does not combine
// Count or TWAP.
func mergeCandles(a, b store.Candle) store.Candle {
	merged := a
	if b.CloseRound.After(a.CloseRound) {
		merged = b
	}
	opener := a
	if b.OpenRound.Before(a.OpenRound) {
		opener = b
	}
	merged.Open = opener.Open
	merged.OpenRound = opener.OpenRound
	merged.Low = price.Min(a.Low, b.Low)
	merged.High = price.Max(a.High, b.High)
	return merged
}

// rangeStats summarizes the signed prices in a range.
type rangeStats struct {
	Low, High string
	Change    change
	Since     time.Time // time of the first price; zero if the prices cover the whole range
	Partial   bool      // older prices are still loading
	CSV       csvLinks
}

// newRangeStats returns nil if the range has no prices.
func newRangeStats(r *priceRange, pair price.Pair, policy *consensus.Policy, format priceFormat) *rangeStats {
	if len(r.candles) == 0 {
		return nil
	}
	whole := r.candles[0]
	for _, c := range r.candles {
		whole = mergeCandles(whole, c)
	}
	return &rangeStats{
		Low:     format.Price(whole.Low),
		High:    format.Price(whole.High),
		Change:  newChange(whole.Open, whole.Close),
		Since:   lateStart(whole.OpenRound, r.since, policy),
		Partial: r.partial,
		CSV:     newCSVLinks(r, pair),
	}
}

// csvLinks holds the download URLs for a range.
type csvLinks struct {
	Candles string // the chart's candles; empty for the in-memory chart
	Prices  string // every price in the range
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

// lateStart returns first if it is more than one round after since, and the zero time otherwise.
func lateStart(first, since time.Time, policy *consensus.Policy) time.Time {
	if first.After(since.Add(policy.Interval)) {
		return first
	}
	return time.Time{}
}
