//go:build slow

package docs_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The query in docs/guides/prices.md must agree with the program on a day that has gaps and rounds with two rows.
func TestDocumentedSQLYieldsSameCandles(t *testing.T) {
	t.Parallel()
	address := postgrestest.Start(t).Database(t)
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: address}); err != nil {
		t.Fatal(err)
	}
	prices, err := store.Open(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	day := time.Date(2025, time.November, 27, 0, 0, 0, 0, time.UTC)
	if _, err := prices.Insert(t.Context(), rowsAround(t, day)); err != nil {
		t.Fatal(err)
	}

	q := store.CandleQuery{Pair: "ETH-USD", Every: time.Hour, Since: day, Until: day.AddDate(0, 0, 1)}
	var got []string
	series := store.NewSeries(prices, "acme", store.Pace{Interval: 10 * time.Minute}, time.Now)
	for !q.Until.IsZero() {
		page, err := series.Candles(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range page.Candles {
			got = append(got, strings.Join([]string{
				c.Start.Format(time.DateTime), c.Open.Fixed(2), c.High.Fixed(2), c.Low.Fixed(2), c.Close.Fixed(2),
				fmt.Sprint(c.Count), c.TWAP.Fixed(8),
			}, " "))
		}
		q.Until = page.Next
	}
	if want := candlesBySQL(t, address); len(want) != 22 || !slices.Equal(got, want) {
		t.Errorf("the program's candles:\n%s\nwant the same 22 as the query:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// rowsAround returns rows for 10 s rounds, from an hour before the day until an hour after it. A fifth of the rounds
// have no price, nor do those during two outages. Some rounds have two.
func rowsAround(t *testing.T, day time.Time) (rows []consensus.Row) {
	t.Helper()
	isOutage := func(round time.Time) bool {
		clock := round.Format("15:04")
		return (clock >= "06:20" && clock < "09:15") || (clock >= "13:05" && clock < "13:50")
	}
	random := rand.New(rand.NewPCG(23, 2))
	for round := day.Add(-time.Hour); round.Before(day.Add(25 * time.Hour)); round = round.Add(10 * time.Second) {
		if random.IntN(5) == 0 || isOutage(round) {
			continue
		}
		for i := range 1 + random.IntN(20)/19 {
			decimal := fmt.Sprintf("%d.%02d", 3000+200*i+random.IntN(200), random.IntN(100))
			rows = append(rows, storetest.Unsigned(t, "acme", "ETH-USD", round, decimal))
		}
	}
	return rows
}

// candlesBySQL runs the guide's query for the previous year, in a time zone with a half-hour offset from UTC.
func candlesBySQL(t *testing.T, address string) []string {
	t.Helper()
	all := blocks(read(t, "docs/guides/prices.md"))
	query := all[slices.IndexFunc(all, func(block string) bool { return strings.HasPrefix(block, "WITH rounds") })]
	query = strings.NewReplacer("2026-", "2025-", ";", "").Replace(query)
	conn, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	if _, err := conn.Exec(t.Context(), "SET TimeZone = 'Asia/Kolkata'"); err != nil {
		t.Fatal(err)
	}
	rows, _ := conn.Query(t.Context(), `SELECT concat_ws(' ', start AT TIME ZONE 'UTC', open::numeric(9, 2),
		high::numeric(9, 2), low::numeric(9, 2), close::numeric(9, 2), count, round(twap, 8)) FROM (`+query+`) AS candles`)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	return lines
}
