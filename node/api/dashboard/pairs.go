package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/status/history"
)

const (
	// pairsTimeout limits both the wait for the cache and the query itself. It is short because every page
	// with a pair list blocks on it.
	pairsTimeout = time.Second
	// sparklineSamples is the number of points in a sparkline, excluding the first and last.
	sparklineSamples = 23
	// Only the first maxSparklines pairs get a sparkline.
	maxSparklines = 100

	// Size of a sparkline. Keep in sync with the viewBox in node.html.
	sparklineWidth  = 100
	sparklineHeight = 24
)

// storedPairs holds the last 24 hours of data for each pair, in GP_PAIRS order.
type storedPairs struct {
	since   time.Time
	tickers []store.Ticker
	samples map[price.Pair][]store.Point // for the pairs that get a sparkline
}

// readPairs loads the data for the pair list and returns it with its cache TTL.
func readPairs(ctx context.Context, n api.Node, _ view) (*storedPairs, time.Duration, error) {
	policy := n.Policy()
	now := n.Series().Now()
	since := now.Add(-api.ChangeRange)
	tickers, err := n.Series().Tickers(ctx, n.Pairs(), since)
	if err != nil {
		return nil, 0, err
	}
	var active []price.Pair // the others have no sparkline, and their samples would take a search of all history
	for _, ticker := range tickers[:min(len(tickers), maxSparklines)] {
		if !ticker.Open.Price.IsZero() {
			active = append(active, ticker.Pair)
		}
	}
	samples, err := n.Series().Samples(ctx, active, sampleTimes(cmp.Or(firstOpen(tickers), now), now))
	stored := &storedPairs{since: since, tickers: tickers, samples: map[price.Pair][]store.Point{}}
	for i, points := range samples {
		stored.samples[active[i]] = points
	}
	return stored, untilWindowShifts(&policy, since), err
}

// firstOpen returns the round time of the earliest opening price, or the zero time if there is none.
func firstOpen(tickers []store.Ticker) (first time.Time) {
	for i := range tickers {
		open := tickers[i].Open
		if !open.Price.IsZero() && (first.IsZero() || open.Time.Before(first)) {
			first = open.Time
		}
	}
	return first
}

// sampleTimes spaces the samples evenly between first and now, so that a network less than a day old still
// gets full sparklines.
func sampleTimes(first, now time.Time) []time.Time {
	step := now.Sub(first) / (sparklineSamples + 1)
	times := make([]time.Time, sparklineSamples)
	for i := range times {
		times[i] = first.Add(time.Duration(i+1) * step)
	}
	return times
}

// pairList is the data for the list of all pairs.
type pairList struct {
	Rows          []pairRow
	Since         time.Time // time of the earliest price; zero if the data covers the full 24 hours
	DBUnavailable bool      // the database query failed
}

type pairRow struct {
	Pair   price.Pair
	Price  string
	Stale  bool
	Halted bool
	Capped bool
	MadeUp bool
	Change change    // zero if unknown
	Since  time.Time // time of the pair's first price, if it is later than pairList.Since
	Line   string    // SVG path data; may be empty
}

// newPairList builds the pair list, or returns nil if the node has only one pair. stored is nil if the
// database is unavailable. The selected pair uses format, so that it matches the rest of the page.
func newPairList(
	n api.Node, latest []history.Latest, stored *storedPairs, selected price.Pair, format priceFormat,
	now time.Time,
) *pairList {
	policy := n.Policy()
	pairs := n.Pairs()
	if len(pairs) < 2 {
		return nil
	}
	list := &pairList{Rows: make([]pairRow, len(pairs)), DBUnavailable: stored == nil}
	if stored != nil {
		list.Since = lateStart(firstOpen(stored.tickers), stored.since, &policy)
	}
	for i, pair := range pairs {
		ticker, samples := stored.tickerAt(i, pair)
		newest, stale := api.Newest(n, &policy, &ticker, now)
		points := pointsFrom(ticker.Open, samples, newest)
		pairFormat := format
		if pair != selected {
			pairFormat = formatOfPoints(append(points, newest))
		}
		list.Rows[i] = pairRow{
			Pair:   pair,
			Price:  pairFormat.Price(newest.Price),
			Capped: policy.Limits[pair].Cap.IsReachedBy(newest.Price, newest.Time),
			Stale:  stale && !newest.Price.IsZero(),
			Halted: latest[i].Halted,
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

// tickerAt returns the ticker and sparkline samples for pair i. s may be nil.
func (s *storedPairs) tickerAt(i int, pair price.Pair) (store.Ticker, []store.Point) {
	if s == nil {
		return store.Ticker{Pair: pair}, nil
	}
	return s.tickers[i], s.samples[pair]
}

// pointsFrom returns a sparkline's points, at most one per round. It returns nil if there is no opening price
// or there are no samples.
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
	low := slices.MinFunc(points, byPrice).Price.Float()
	high := slices.MaxFunc(points, byPrice).Price.Float()
	height := max(high-low, high/minRangeDivisor)
	middle := (low + high) / 2
	length := points[len(points)-1].Time.Sub(points[0].Time)
	var line []string
	for _, p := range points {
		x := sparklineWidth * p.Time.Sub(points[0].Time).Seconds() / length.Seconds()
		y := sparklineHeight * (0.5 - (p.Price.Float()-middle)/height)
		line = append(line, fmt.Sprintf("%.0f %.0f", x, y))
	}
	return polyline(line)
}
