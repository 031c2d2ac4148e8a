package dashboard

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// This file reads the ranges of an hour to a month from the price store.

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

// periods returns the choices, the shortest first. The first one shows the rounds that are in memory.
func periods() []period {
	return []period{
		{Name: "Latest"},
		{"Hour", "hour", time.Hour},
		{"Day", "day", api.ChangeRange},
		{"Week", "week", 7 * day},
		{"Month", "month", 30 * day},
	}
}

// periodIndex returns the place of a key in periods, or -1.
func periodIndex(key string) int {
	return slices.IndexFunc(periods(), func(p period) bool { return p.Key == key })
}

// readRange returns the stored prices of a view, and how long they may be cached.
func readRange(ctx context.Context, n api.SeriesNode, v view) (*priceRange, time.Duration, error) {
	policy := n.Policy()
	series := n.Series()
	now := n.Network().Time.Time
	since := now.Add(-periods()[periodIndex(v.period)].length)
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
		faultlog.Record(ctx, "the page lacks the detail of its chart", err)
		return store.CandlePage{}, false
	}
	return page, page.Next.IsZero()
}

// candleLength returns the shortest length of candles with which a time fits into a chart. If a candle for
// each round fits, it returns the longest length with at most one round a candle.
func candleLength(shown, interval time.Duration) time.Duration {
	lengths := []time.Duration{
		time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second, 30 * time.Second,
		time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute,
		time.Hour, 2 * time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, day,
	}
	for i, length := range lengths[:len(lengths)-1] {
		nextHasTwoRounds := lengths[i+1] > interval
		if nextHasTwoRounds && length*chartPoints >= shown {
			return length
		}
	}
	return day
}
