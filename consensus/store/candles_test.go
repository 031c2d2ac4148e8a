package store_test

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The test queries random ranges while late rows arrive. The candles must match the rows whether the series uses its
// cache, runs out of its time budget, or falls back to List.
func TestCandlesMatchRowsForRandomRanges(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	testAnyRange(t, 12)
}

func testAnyRange(t *testing.T, queries int) {
	for _, pace := range []store.Pace{{Interval: time.Minute}, {Interval: time.Second, Heartbeat: 3 * time.Minute}} {
		t.Run(fmt.Sprint(pace), func(t *testing.T) {
			t.Parallel()
			testAnyRangeAt(t, pace, queries)
		})
	}
}

func testAnyRangeAt(t *testing.T, pace store.Pace, queries int) {
	address := "sqlite:" + filepath.Join(t.TempDir(), "prices.db")
	prices := store.OpenWithTimeout(t, address, time.Minute)
	random := rand.New(rand.NewPCG(23, 1))
	const span = 30 * 3600 // seconds
	begin := time.Date(2025, time.November, 23, 9, 0, 0, 0, time.UTC)
	second := func(n int) time.Time { return begin.Add(time.Duration(n) * time.Second) }
	now := func() time.Time { return second(span) }

	var rows []consensus.Row
	unused := slices.DeleteFunc(random.Perm(span), func(n int) bool { return n/3600%10 == 3 }) // with gaps
	insert := func(count int) {
		for _, n := range unused[len(rows):][:count] {
			decimal := fmt.Sprintf("%d.%02d", 995+random.IntN(10), random.IntN(100))
			rows = append(rows, storetest.Unsigned(t, network, "ETH-USD", second(n), decimal))
		}
		if _, err := prices.Insert(t.Context(), rows[len(rows)-count:]); err != nil {
			t.Fatal(err)
		}
	}
	insert(1800)

	cached := store.NewSeries(prices, network, pace, now)
	cached.CacheEachRead()
	overBudget := store.NewSeries(prices, network, pace, now)
	overBudget.CacheEachRead()
	overBudget.SpendBudget()
	listed := store.NewSeries(struct{ store.Lister }{prices}, network, pace, now)
	lengths := []time.Duration{15 * time.Minute, 90 * time.Minute, time.Hour, 6 * time.Hour, 7 * 24 * time.Hour}
	for i := range queries {
		q := store.CandleQuery{
			Pair:  "ETH-USD",
			Every: lengths[random.IntN(len(lengths))],
			Since: second(random.IntN(span) - span/4),
			Until: second(span/2 + random.IntN(span)),
			Limit: 5 + random.IntN(100),
		}
		if i%4 == 0 {
			insert(1)
		}
		want := candlesOf(rows, q, pace, now())
		for name, series := range map[string]*store.Series{"cached": cached, "hurried": overBudget, "listed": listed} {
			if got := allCandles(t, series, q); !slices.Equal(got, want) {
				t.Fatalf("%s, %+v:\n got %q\nwant %q", name, q, got, want)
			}
		}
		if i%(queries/2) == 0 { // so that the cacheable range doesn't always end at the oldest row
			execSQLite(t, address, "UPDATE prices SET created_time = '2025-11-25T00:00:00.000Z'")
		}
	}
}

// allCandles reads all pages and returns one line per candle.
func allCandles(t *testing.T, series *store.Series, q store.CandleQuery) (lines []string) {
	t.Helper()
	for page, err := range store.CandlePages(t.Context(), series.Candles, q) {
		if err != nil || len(page.Candles) > q.Limit {
			t.Fatalf("got a page of %d candles, %v; want at most %d", len(page.Candles), err, q.Limit)
		}
		for _, c := range page.Candles {
			lines = append(lines, fmt.Sprint(c.Start.Unix(), c.Open, c.High, c.Low, c.Close, c.Count, c.TWAP,
				c.OpenRound.Unix(), c.CloseRound.Unix(), c.SeenLow, c.SeenHigh))
		}
	}
	return lines
}

// candlesOf is the reference implementation. It returns the lines that allCandles should return.
func candlesOf(rows []consensus.Row, q store.CandleQuery, pace store.Pace, now time.Time) (lines []string) {
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b consensus.Row) int { return a.RoundTime.Compare(b.RoundTime.Time) })
	periods := map[int64][]consensus.Row{}
	for _, r := range rows {
		if !r.RoundTime.Before(q.Since) && r.RoundTime.Before(q.Until) {
			start := r.RoundTime.Truncate(q.Every).Unix()
			periods[start] = append(periods[start], r)
		}
	}
	byPrice := func(a, b consensus.Row) int { return a.Price.Compare(b.Price) }
	for start, in := range periods {
		first, last := in[0], in[len(in)-1]
		counted := in
		if pace.Holds() {
			counted = rows
		}
		end := min(start+int64(q.Every/time.Second), q.Until.Unix(), now.Unix())
		average := averageOf(counted, max(start, q.Since.Unix()), end, int64(pace.Longest()/time.Second))
		lines = append(lines, fmt.Sprint(start, first.Price, slices.MaxFunc(in, byPrice).Price,
			slices.MinFunc(in, byPrice).Price, last.Price, len(in), " "+average+" ",
			first.RoundTime.Unix(), last.RoundTime.Unix(), last.Lowest, last.Highest))
	}
	slices.Sort(lines)
	slices.Reverse(lines)
	return lines
}

// averageOf returns the time-weighted average of prices near 1,000 between two unix seconds, with 12 digits.
func averageOf(rows []consensus.Row, from, to, longest int64) string {
	sum := new(big.Rat)
	var total int64
	for _, r := range slices.Backward(rows) {
		round := r.RoundTime.Unix()
		if seconds := min(to, round+longest) - max(from, round); seconds > 0 {
			p, _ := new(big.Rat).SetString(r.Price.String())
			sum.Add(sum, p.Mul(p, big.NewRat(seconds, 1)))
			total += seconds
		}
		to = min(to, round)
	}
	sum.Quo(sum, big.NewRat(total, 1))
	decimals := 9
	if sum.Cmp(big.NewRat(1000, 1)) >= 0 {
		decimals = 8
	}
	return strings.TrimSuffix(strings.TrimRight(sum.FloatString(decimals), "0"), ".")
}
