package dashboard

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// This file reads the charts of an hour to a month. They are the only part of a page that needs a database.

const (
	chartAge     = time.Minute     // how long a chart is cached, and how long a store that failed is left alone
	turnTimeout  = 5 * time.Second // bounds the wait while other charts are read
	chartTimeout = 2 * time.Second // bounds the reading of one chart
	chartRows    = 480             // bounds the rounds that are read for a chart, however many the store has
	chartPoints  = 120             // bounds the points that are made of them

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
		{"Day", "day", day},
		{"Week", "week", 7 * day},
		{"Month", "month", 30 * day},
	}
}

// periodIndex returns the place of a key in periods, or -1.
func periodIndex(key string) int {
	return slices.IndexFunc(periods(), func(p period) bool { return p.Key == key })
}

// storedCharts reads charts from the price store, one at a time, and caches them. It is safe for concurrent
// use.
type storedCharts struct {
	node api.Node
	turn chan struct{} // full while a request reads the store

	mu        sync.Mutex           // guards what follows; never held while the store is read
	cache     map[view]cachedChart // at most maxViews
	awayUntil time.Time            // the store failed, and is not asked before this time
}

type cachedChart struct {
	chart   *chart
	expires time.Time
}

// storedChart is what the price store gave for a view.
type storedChart struct {
	chart *chart // nil: there are too few prices, or the store is away
	away  bool
}

func newStoredCharts(n api.Node) *storedCharts {
	return &storedCharts{node: n, turn: make(chan struct{}, 1), cache: map[view]cachedChart{}}
}

// fetch returns the chart of a view. It waits for the price store only if the chart is not cached.
func (s *storedCharts) fetch(ctx context.Context, v view) storedChart {
	if stored, found := s.cached(v); found {
		return stored
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-time.After(turnTimeout):
		return storedChart{away: true}
	}
	// The chart is for all readers, so it is finished even if this one goes away.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), chartTimeout)
	defer cancel()
	return s.fetchInTurn(ctx, v)
}

// fetchInTurn is fetch for the request that holds the turn.
func (s *storedCharts) fetchInTurn(ctx context.Context, v view) storedChart {
	if stored, found := s.cached(v); found { // by a request that had its turn earlier
		return stored
	}
	now := s.node.Network().Time.Time
	chosen := periodIndex(v.period)
	points, gap, err := s.readPoints(ctx, v.pair, periods()[chosen].length, now)
	if err != nil {
		s.recordFailure()
		return storedChart{away: true}
	}
	var stored storedChart
	shorter := periods()[chosen-1]
	fitsShorter := len(points) == 0 || points[0].round.After(now.Add(-shorter.length))
	if shorter.length > 0 && fitsShorter {
		// The network is young. The shorter period has all its prices, in more detail.
		stored = s.fetchInTurn(ctx, view{v.pair, shorter.Key})
	} else {
		stored.chart = newChart(points, gap, now.Add(-2*s.node.Policy().Interval))
	}
	s.recordChart(v, stored.chart)
	return stored
}

// cached returns what is known of a view without asking the store: its chart, or that the store is away.
func (s *storedCharts) cached(v view) (stored storedChart, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	away := time.Now().Before(s.awayUntil)
	if entry := s.cache[v]; time.Now().Before(entry.expires) {
		return storedChart{chart: entry.chart, away: away}, true
	}
	return storedChart{away: away}, away
}

func (s *storedCharts) recordFailure() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awayUntil = time.Now().Add(chartAge)
}

func (s *storedCharts) recordChart(v view, c *chart) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.cache) >= maxViews {
		clear(s.cache)
	}
	s.cache[v] = cachedChart{chart: c, expires: time.Now().Add(chartAge)}
}

// readPoints returns the points of a period that ends now, the oldest first. Prices are missing between two
// points that are further apart than gap.
func (s *storedCharts) readPoints(
	ctx context.Context, pair price.Pair, length time.Duration, now time.Time,
) (points []point, gap time.Duration, err error) {
	policy := s.node.Policy()
	since := now.Add(-length)
	step := roundUp(length/chartRows, policy.Interval)
	width := roundUp(length/chartPoints, step)
	gap = width * 3 / 2
	q := store.Query{Pair: pair, Since: since, Step: step}

	// With a threshold, rows are few and each price holds until the next one. So all rows are read, including
	// the last one before the period, and the newest price is drawn up to the present.
	pricesHold := policy.DeviationThreshold > 0
	if pricesHold {
		q = store.Query{Pair: pair, Since: since.Add(-policy.Heartbeat)}
		gap += policy.Heartbeat
	}
	page, err := s.node.StoredPrices(ctx, q)
	if err != nil {
		return nil, 0, err
	}
	points = mergeRows(page.Rows, since, width)
	if pricesHold && len(points) > 0 {
		last := points[len(points)-1]
		if now.Sub(last.round) <= gap {
			points = append(points, point{now, last.price, last.price, last.price})
		}
	}
	return points, gap, nil
}

// roundUp returns the lowest positive multiple of a step that is at least d.
func roundUp(d, step time.Duration) time.Duration {
	return max(step, (d + step - 1).Truncate(step))
}

// mergeRows makes one point of the rows of each width of time. The rows come newest first. Of several rows of
// a round the first one counts, so it is merged last.
func mergeRows(rows []consensus.Row, since time.Time, width time.Duration) []point {
	var points []point
	for _, r := range slices.Backward(rows) {
		p := point{r.RoundTime.Time, r.Price, r.Lowest, r.Highest}
		if p.round.Before(since) {
			p.round = since
		}
		last := len(points) - 1
		if last >= 0 && points[last].round.Truncate(width).Equal(p.round.Truncate(width)) {
			p.cover(points[last])
			points[last] = p
		} else {
			points = append(points, p)
		}
	}
	return points
}
