package storetest

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// Unsigned returns a well-formed row without signatures, for tests that read many rows but don't verify them.
// Lowest and Highest are 0.1% below and above the price.
func Unsigned(t testing.TB, network string, pair price.Pair, round time.Time, decimal string) consensus.Row {
	t.Helper()
	p, err := price.Parse(decimal)
	if err != nil {
		t.Fatal(err)
	}
	at := consensus.Time{Time: round.UTC()}
	return consensus.Row{
		ID:             sha256.Sum256(fmt.Append(nil, network, pair, round.Unix(), decimal)),
		Network:        network,
		Pair:           pair,
		Price:          p,
		SignData:       []consensus.Attestation{},
		Lowest:         p.Times(999, 1000),
		Highest:        p.Times(1001, 1000),
		Observers:      3,
		RoundTime:      at,
		ObservedTime:   at,
		LastSignedTime: at,
	}
}

// monday returns the time at the given offset from midnight UTC on Monday, November 24, 2025.
func monday(after time.Duration) time.Time {
	return time.Date(2025, time.November, 24, 0, 0, 0, 0, time.UTC).Add(after)
}

// insertAt inserts ETH-USD prices, keyed by their offset from that midnight.
func insertAt(t *testing.T, prices store.Prices, byTime map[time.Duration]string) {
	t.Helper()
	for after, decimal := range byTime {
		mustInsert(t, prices, []consensus.Row{Unsigned(t, network, "ETH-USD", monday(after), decimal)})
	}
}

// seriesOf returns a series whose clock is fixed at 03:20 on that Monday.
func seriesOf(prices store.Prices, interval, heartbeat time.Duration) *store.Series {
	now := func() time.Time { return monday(3*time.Hour + 20*time.Minute) }
	return store.NewSeries(prices, network, store.Pace{Interval: interval, Heartbeat: heartbeat}, now)
}

// candleLines formats each candle as "START OPEN HIGH LOW CLOSE COUNT TWAP", followed by the next-page
// cursor.
func candleLines(t *testing.T, series *store.Series, q store.CandleQuery) string {
	t.Helper()
	q.Pair = "ETH-USD"
	page, err := series.Candles(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for i := range page.Candles {
		c := &page.Candles[i]
		lines = append(lines, c.Start.Format("Mon 15:04 ")+strings.Join(store.CandleRecord(c)[2:], " "))
	}
	if !page.Next.IsZero() {
		lines = append(lines, page.Next.Format("next 15:04"))
	}
	return strings.Join(lines, "; ")
}

func candles(t *testing.T, prices store.Prices, exec func(string)) {
	const minute, hour = time.Minute, time.Hour
	series := seriesOf(prices, 20*minute, 0)
	insertAt(t, prices, map[time.Duration]string{
		-minute: "7", 0: "100", 10 * minute: "9.5", 30 * minute: "1000", 45 * minute: "200",
		3 * hour: "300", 3*hour + 10*minute: "301",
		3*hour + 30*minute: "5", // in the future
	})
	exec("UPDATE prices SET created_time = '2025-11-25T00:00:00.000Z'")
	mustInsert(t, prices, []consensus.Row{
		Unsigned(t, network, "ETH-USD", monday(10*minute), "1"), // a second row for the same round
		Unsigned(t, network, "BTC-USD", monday(hour), "5"),
		Unsigned(t, "other", "ETH-USD", monday(hour), "5"),
	})
	const (
		running = "Mon 03:00 300 301 300 301 2 300.5" // the last price is weighted up to the current time
		first   = "Mon 00:00 100 1000 9.5 200 4 319.833333333"
		sunday  = "Sun 23:00 7 7 7 7 1 7"
	)
	for want, q := range map[string]store.CandleQuery{
		running + "; " + first + "; " + sunday: {Every: hour},
		running + "; next 03:00":               {Every: hour, Limit: 1},
		first + "; " + sunday:                  {Every: hour, Until: monday(3 * hour), Limit: 2},
		"Mon 00:00 9.5 1000 9.5 1000 2 339.666666667": {
			Every: hour, Since: monday(minute), Until: monday(40 * minute),
		},
		"Mon 00:00 100 1000 9.5 301 6 308.235294118; Mon 00:00 7 7 7 7 1 7": {Every: 7 * 24 * hour},
		"": {Every: minute, Since: monday(hour), Until: monday(2 * hour)},
	} {
		if got := candleLines(t, series, q); got != want {
			t.Errorf("%+v:\n got %s\nwant %s", q, got, want)
		}
	}
	// With a heartbeat interval, the price of 200 from 00:45 carries over into the next period. It affects that
	// period's TWAP, but not its open, high, low or count.
	for heartbeat, twap := range map[time.Duration]string{hour: "300.5", 95 * minute: "250.25", 9 * hour: "225.125"} {
		got := candleLines(t, seriesOf(prices, 0, heartbeat), store.CandleQuery{Every: 2 * hour, Since: monday(hour)})
		if got != "Mon 02:00 300 301 300 301 2 "+twap {
			t.Errorf("heartbeat interval %s: got %s, want Mon 02:00 300 301 300 301 2 %s", heartbeat, got, twap)
		}
	}
	for _, every := range []time.Duration{0, -hour, 7 * minute, 48 * hour, 500 * time.Millisecond} {
		if _, err := series.Candles(t.Context(), store.CandleQuery{Pair: "ETH-USD", Every: every}); err == nil {
			t.Errorf("candle length %s was accepted", every)
		}
	}
}

// tiedRounds checks that candles use each round's first stored row, wherever a batch of rows ends. That row is in the
// middle both by price and by insertion order, so no index finds it first.
func tiedRounds(t *testing.T, prices store.Prices, exec func(string)) {
	rows := []consensus.Row{Unsigned(t, network, "ETH-USD", monday(200*time.Second), "200")}
	for _, decimal := range []string{"100", "200", "300"} {
		for i := range 200 {
			rows = append(rows, Unsigned(t, network, "ETH-USD", monday(time.Duration(i)*time.Second), decimal))
		}
		mustInsert(t, prices, rows)
		rows = nil
	}
	exec("UPDATE prices SET created_time = '2025-11-25T00:00:00.000Z' WHERE price = '200'")
	const want = "Mon 00:00 200 200 200 200 201 200"
	if got := candleLines(t, seriesOf(prices, time.Second, 0), store.CandleQuery{Every: time.Hour}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// lateRow checks that a late row invalidates cached candles. The range is long enough to be cached.
func lateRow(t *testing.T, prices store.Prices, exec func(string)) {
	var rows []consensus.Row
	for i := 1; i < 3*3600; i += 2 {
		rows = append(rows, Unsigned(t, network, "ETH-USD", monday(time.Duration(i)*time.Second), "100"))
	}
	mustInsert(t, prices, rows)
	exec("UPDATE prices SET created_time = '2025-11-25T00:00:00.000Z'")
	series := seriesOf(prices, 2*time.Second, 0)
	q := store.CandleQuery{Every: 24 * time.Hour}
	const before = "Mon 00:00 100 100 100 100 5400 100"
	if got := candleLines(t, series, q); got != before {
		t.Errorf("first read: got %s, want %s", got, before)
	}
	exec("DELETE FROM prices WHERE id = '" + rows[1].ID.String() + "'")
	if got := candleLines(t, series, q); got != before {
		t.Errorf("after deleting a row: got %s, want the cached %s", got, before)
	}
	mustInsert(t, prices, []consensus.Row{Unsigned(t, network, "ETH-USD", monday(90*time.Minute), "11999")})
	if got := candleLines(t, series, q); !strings.HasPrefix(got, "Mon 00:00 100 11999 100 100 5401 101.1") {
		t.Errorf("with a late row: got %s, want a high of 11999, 5401 rounds and a TWAP of about 101.1", got)
	}
}

func tickers(t *testing.T, prices store.Prices, exec func(string)) {
	const hour = time.Hour
	insertAt(t, prices, map[time.Duration]string{-hour: "7", hour: "100.5", 2 * hour: "9.5", 4 * hour: "2"})
	exec("UPDATE prices SET created_time = '2025-11-25T00:00:00.000Z'")
	mustInsert(t, prices, []consensus.Row{
		Unsigned(t, network, "ETH-USD", monday(hour), "1"), // second rows for the same rounds
		Unsigned(t, network, "ETH-USD", monday(2*hour), "1"),
		Unsigned(t, network, "OLD-USD", monday(-48*hour), "5"),
		Unsigned(t, "other", "NO-USD", monday(hour), "5"),
	})
	pairs := []price.Pair{"OLD-USD", "ETH-USD", "NO-USD"}
	for hold, want := range map[time.Duration]string{
		0:        "OLD-USD 0 5; ETH-USD 100.5 9.5; NO-USD 0 0",
		hour / 2: "OLD-USD 0 5; ETH-USD 100.5 9.5; NO-USD 0 0",
		hour:     "OLD-USD 0 5; ETH-USD 7 9.5; NO-USD 0 0",
	} {
		list, err := seriesOf(prices, time.Second, hold).Tickers(t.Context(), pairs, monday(0))
		var got []string
		for _, ticker := range list {
			got = append(got, fmt.Sprint(ticker.Pair, " ", ticker.Open.Price, ticker.Newest.Price))
		}
		if err != nil || strings.Join(got, "; ") != want {
			t.Errorf("heartbeat interval %s: Tickers = %q, %v; want %s", hold, got, err, want)
		}
	}
	series := seriesOf(prices, time.Second, 0)
	samples, err := series.Samples(t.Context(), pairs, []time.Time{monday(-hour), monday(hour + 1e9)})
	if err != nil || !samples[1][0].Price.IsZero() || !samples[1][1].Time.Equal(monday(hour)) {
		t.Errorf("Samples = %v, %v; want no ETH-USD price at 23:00, then the round of 01:00", samples, err)
	}
	networks, networksErr := series.Networks(t.Context())
	stored, pairsErr := series.Pairs(t.Context())
	if !slices.Equal(networks, []string{network, "other"}) || fmt.Sprint(stored) != "[ETH-USD OLD-USD]" {
		t.Errorf("Networks = %q, %v and Pairs = %q, %v; want [%s other] and [ETH-USD OLD-USD]",
			networks, networksErr, stored, pairsErr, network)
	}
}
