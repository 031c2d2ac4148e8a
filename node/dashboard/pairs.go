package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

const (
	// pairsTimeout bounds both the wait for the price store and its answer. Each page with the list waits.
	pairsTimeout = time.Second
	// lineSamples are the prices of a sparkline, besides the first and the newest.
	lineSamples = 23
	// maxLines bounds the pairs that have a sparkline: the first ones.
	maxLines = 100

	// The viewBox of a sparkline, also in node.html.
	lineWidth  = 100
	lineHeight = 24
)

// storedPairs is what the price store has of the last 24 hours, in the order of GP_PAIRS.
type storedPairs struct {
	since   time.Time
	tickers []store.Ticker
	samples [][]store.Point // of the first maxLines pairs
}

// readPairs also returns how long its result may be cached.
func readPairs(ctx context.Context, n api.SeriesNode, _ view) (*storedPairs, time.Duration, error) {
	policy := n.Policy()
	pairs := n.Pairs()
	now := n.Network().Time.Time
	since := now.Add(-api.ChangeRange)
	tickers, err := n.Series().Tickers(ctx, pairs, since)
	if err != nil {
		return nil, 0, err
	}
	times := sampleTimes(cmp.Or(firstOpen(tickers), now), now)
	samples, err := n.Series().Samples(ctx, pairs[:min(len(pairs), maxLines)], times)
	stored := &storedPairs{since: since, tickers: tickers, samples: samples}
	return stored, untilRoundLeaves(&policy, since), err
}

// firstOpen returns the round of the first price of any pair, or the zero time.
func firstOpen(tickers []store.Ticker) (first time.Time) {
	for i := range tickers {
		open := tickers[i].Open
		if !open.Price.IsZero() && (first.IsZero() || open.Time.Before(first)) {
			first = open.Time
		}
	}
	return first
}

// sampleTimes spreads the samples between the first price and now, so a young network has them all too.
func sampleTimes(first, now time.Time) []time.Time {
	step := now.Sub(first) / (lineSamples + 1)
	times := make([]time.Time, lineSamples)
	for i := range times {
		times[i] = first.Add(time.Duration(i+1) * step)
	}
	return times
}

// pairList is the list of all pairs.
type pairList struct {
	Rows  []pairRow
	Since time.Time // of the first price of any pair; zero: there are prices of all 24 hours
	Away  bool      // the price store can't be read
}

// pairRow is a pair in the list.
type pairRow struct {
	Pair   price.Pair
	Price  string
	Stale  bool
	MadeUp bool
	Change change    // empty: not known
	Since  time.Time // of the pair's first price; zero: that of the list
	Line   string    // SVG path data; may be empty
}

// newPairList returns nil for a single pair, which needs no list. stored is nil if the store is away.
// The chosen pair has the format of the page.
func newPairList(
	n api.SeriesNode, stored *storedPairs, chosen price.Pair, format priceFormat, now time.Time,
) *pairList {
	policy := n.Policy()
	pairs := n.Pairs()
	if len(pairs) < 2 {
		return nil
	}
	list := &pairList{Rows: make([]pairRow, len(pairs)), Away: stored == nil}
	if stored != nil {
		list.Since = lateStart(firstOpen(stored.tickers), stored.since, &policy)
	}
	for i, pair := range pairs {
		ticker, samples := stored.tickerAt(i, pair)
		newest, stale := api.Newest(n, &policy, &ticker, now)
		points := pointsFrom(ticker.Open, samples, newest)
		pairFormat := format
		if pair != chosen {
			pairFormat = formatOfPoints(append(points, newest))
		}
		list.Rows[i] = pairRow{
			Pair:   pair,
			Price:  pairFormat.Price(newest.Price),
			Stale:  stale && !newest.Price.IsZero(),
			MadeUp: n.MadeUp(pair),
			Change: newChange(ticker.Open.Price, newest.Price),
			Line:   sparkline(points),
		}
		if stored != nil && !ticker.Open.Time.Equal(list.Since) {
			list.Rows[i].Since = lateStart(ticker.Open.Time, stored.since, &policy)
		}
	}
	return list
}

// tickerAt returns what the store has of the pair with an index.
func (s *storedPairs) tickerAt(i int, pair price.Pair) (store.Ticker, []store.Point) {
	switch {
	case s == nil:
		return store.Ticker{Pair: pair}, nil
	case i >= len(s.samples):
		return s.tickers[i], nil
	}
	return s.tickers[i], s.samples[i]
}

// pointsFrom returns the points of a sparkline, each round once. There are none without samples.
func pointsFrom(open store.Point, samples []store.Point, newest store.Point) []store.Point {
	if open.Price.IsZero() || len(samples) == 0 {
		return nil
	}
	points := []store.Point{open}
	for _, p := range slices.Concat(samples, []store.Point{newest}) {
		if p.Time.After(points[len(points)-1].Time) {
			points = append(points, p)
		}
	}
	return points
}

func sparkline(points []store.Point) string {
	if len(points) < 2 {
		return ""
	}
	byPrice := func(a, b store.Point) int { return a.Price.Compare(b.Price) }
	low := toFloat(slices.MinFunc(points, byPrice).Price)
	high := toFloat(slices.MaxFunc(points, byPrice).Price)
	height := max(high-low, high/quietMarket)
	middle := (low + high) / 2
	length := points[len(points)-1].Time.Sub(points[0].Time)
	var svg strings.Builder
	pen := "M"
	for _, p := range points {
		x := lineWidth * p.Time.Sub(points[0].Time).Seconds() / length.Seconds()
		y := lineHeight * (0.5 - (toFloat(p.Price)-middle)/height)
		fmt.Fprintf(&svg, "%s%.0f %.0f", pen, x, y)
		pen = "L"
	}
	return svg.String()
}
