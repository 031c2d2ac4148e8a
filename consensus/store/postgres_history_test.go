//go:build slow

package store_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const historyMonths = 36

// historySQL stores three years of rounds, in the order of time, for two networks. Only the other network still
// has the pair OLD-USD, which this one dropped after the first year, and NONE-USD, which this one never had.
const historySQL = `INSERT INTO prices (id, network, pair, price, first_signer, sign_data, proof, lowest, highest,
		observers, round_time, observed_time, lastsigned_time, created_time)
	SELECT '0x' || md5(network || pair || t) || md5(''), network, pair, 1, '0x' || repeat('0', 40), '[]', '[]', 1, 1,
		3, t, t, t, t
	FROM generate_series(timestamptz '2022-07-01 00:00Z', '2025-06-15 00:00Z', '4 hours') t,
		unnest(ARRAY['%s', 'other']) network, unnest(ARRAY['BTC-USD', 'ETH-USD', 'NONE-USD', 'OLD-USD']) pair
	WHERE network = 'other' OR pair < 'N' OR pair = 'OLD-USD' AND t < '2023-07-01'
	ORDER BY t;
	ANALYZE prices`

// planWork adds up the work in the plans of some statements.
type planWork struct {
	scans, buffers int // scans counts a table or partition once per appearance in a plan
	compiled       bool
	counted        bool // the first Buffers line of a plan covers all of it
	plans          strings.Builder
}

func (w *planWork) add(line string) {
	fmt.Fprintln(&w.plans, line)
	if !strings.HasPrefix(line, " ") {
		w.counted = !strings.Contains(line, "(cost=") // leaves out the catalog reads for planning
	}
	w.compiled = w.compiled || line == "JIT:"
	if strings.Contains(line, " on prices") && !strings.Contains(line, "Bitmap Index Scan") {
		w.scans++
	}
	if _, counts, found := strings.Cut(line, "Buffers: shared"); found && !w.counted {
		var hit, read int
		_, _ = fmt.Sscanf(counts, " hit=%d read=%d", &hit, &read)
		w.buffers, w.counted = w.buffers+hit+read, true
	}
}

// A query about recent rounds must not plan or read old partitions. A search for a pair's last price may probe
// every partition once, but must not read the rows of other pairs.
func TestQueriesSkipUnrelatedHistory(t *testing.T) {
	t.Parallel()
	// With this threshold, the server compiles any statement that doesn't opt out.
	server := postgrestest.Start(t, "-c", "autovacuum=off", "-c", "jit_above_cost=0")
	for name, partitioned := range map[string]bool{"plain": false, "partitioned": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reader := server.Database(t)
			address := reader + "&options=-cjit%3Doff"
			_, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: address, Partition: partitioned})
			if err != nil {
				t.Fatal(err)
			}
			if partitioned {
				run(t, address, `SELECT prices_add_partitions(array(
					SELECT generate_series(timestamptz '2022-07-15', '2025-06-15', '1 month')))`)
			}
			run(t, address, fmt.Sprintf(historySQL, network))
			prices := openPrices(t, reader)
			var work *planWork
			store.Explain(prices, func(line string) { work.add(line) })
			for _, q := range historyQueries(t, prices) {
				work = new(planWork)
				if err := q.run(); err != nil {
					t.Fatalf("%s: %v", q.name, err)
				}
				maxScans, maxBuffers := q.lookups, 30*q.lookups
				if partitioned {
					const others = 4 // the default partition, the current month and the next two
					maxScans += (historyMonths + others) * q.searches
					maxBuffers += 8 * historyMonths * q.searches
				}
				if work.scans > maxScans || work.buffers > maxBuffers || work.compiled {
					t.Errorf("%s: got %d scans, %d buffers and JIT %t, want at most %d and %d without JIT:\n%.3000s",
						q.name, work.scans, work.buffers, work.compiled, maxScans, maxBuffers, &work.plans)
				}
			}
		})
	}
}

func TestCandlesReadOnlyTheirIndex(t *testing.T) {
	t.Parallel()
	postgres := postgrestest.Start(t).Database(t)
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: postgres}); err != nil {
		t.Fatal(err)
	}
	run(t, postgres, fmt.Sprintf(historySQL, network))
	run(t, postgres, "CHECKPOINT") // a vacuum skips rows whose commit is not flushed yet
	run(t, postgres, "VACUUM prices")
	for address, want := range map[string]string{
		postgres: "Index Only Scan Backward using prices_candles",
		"sqlite:" + filepath.Join(t.TempDir(), "prices.db"): "COVERING INDEX prices_candles",
	} {
		prices := openPrices(t, address)
		var plan string
		store.Explain(prices, func(line string) { plan += line + "\n" })
		series := store.NewSeries(prices, network, store.Pace{Interval: time.Hour}, time.Now)
		_, err := series.Candles(t.Context(), store.CandleQuery{Pair: "ETH-USD", Every: time.Hour, Limit: 1})
		if err != nil || !strings.Contains(plan, want) || strings.Contains(plan, "B-TREE") {
			t.Errorf("got this plan (error: %v), want %s:\n%s", err, want, plan)
		}
	}
}

// SQLite has no statistics, so its plans don't depend on the rows.
func TestSQLiteQueriesSearchAnIndex(t *testing.T) {
	t.Parallel()
	prices := openPrices(t, "sqlite:"+filepath.Join(t.TempDir(), "prices.db"))
	var plan string
	store.Explain(prices, func(line string) { plan += line + "\n" })
	for _, q := range historyQueries(t, prices) {
		plan = ""
		if err := q.run(); err != nil {
			t.Fatalf("%s: %v", q.name, err)
		}
		unwanted := []string{"SCAN prices"}
		if strings.HasSuffix(q.name, "-USD") {
			unwanted = append(unwanted, "prices_round_time", "B-TREE FOR ORDER BY")
		}
		for _, step := range unwanted {
			if strings.Contains(plan, step) {
				t.Errorf("%s: got this plan, want one without %q:\n%s", q.name, step, plan)
			}
		}
	}
}

// A sample is the last price before its time, however old that price is and in whatever order the times are.
func TestSamplesFindOldPrices(t *testing.T) {
	t.Parallel()
	prices := openPrices(t, "sqlite:"+filepath.Join(t.TempDir(), "prices.db"))
	day := func(n int) time.Time { return time.Date(2024, time.January, n, 0, 0, 0, 0, time.UTC) }
	rows := []consensus.Row{
		storetest.Unsigned(t, network, "ETH-USD", day(10), "1"),
		storetest.Unsigned(t, network, "ETH-USD", day(200), "2"),
	}
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	series := store.NewSeries(prices, network, store.Pace{Interval: time.Second}, time.Now)
	times := []time.Time{day(100), day(200), day(201), day(201), day(300), day(5), day(11)}
	samples, err := series.Samples(t.Context(), []price.Pair{"NONE-USD", "ETH-USD"}, times)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"1", "1", "2", "2", "2", "0", "1"} {
		if none, got := samples[0][i].Price, samples[1][i].Price; !none.IsZero() || got.String() != want {
			t.Errorf("before %s: got prices %s and %s, want 0 and %s", times[i], none, got, want)
		}
	}
}

type historyQuery struct {
	name     string
	lookups  int // index lookups that the job needs
	searches int // how many of them can't be limited to a range of time
	run      func() error
}

func historyQueries(t *testing.T, prices store.Prices) []historyQuery {
	t.Helper()
	ctx, now := t.Context(), time.Date(2025, time.June, 15, 1, 0, 0, 0, time.UTC)
	pace := store.Pace{Interval: 4 * time.Hour, Heartbeat: 4 * time.Hour}
	series := store.NewSeries(prices, network, pace, func() time.Time { return now })
	yesterday := now.Add(-24 * time.Hour)
	var hours []time.Time
	for hour := range 23 {
		hours = append(hours, yesterday.Add(time.Duration(hour)*time.Hour))
	}
	own := []consensus.Row{storetest.Unsigned(t, network, "ETH-USD", now.Add(-time.Hour), "1")}
	queries := []historyQuery{
		{"Read", 1, 0, func() error { return errorOf(prices.Read(ctx, own, nil)) }},
		{"Read with an ID", 2, 1, func() error { return errorOf(prices.Read(ctx, own, []string{"0x1"})) }},
		{"Price", 1, 1, func() error { return errorOf(prices.Price(ctx, own[0].ID)) }},
		{"List", 2, 0, func() error {
			return errorOf(prices.List(ctx, store.Query{Network: network, Until: now, Limit: 5}))
		}},
		{"List of new rows", 1, 1, func() error {
			return errorOf(prices.List(ctx, store.Query{Network: network, Created: yesterday}))
		}},
		{"Networks", 3, 3, func() error { return errorOf(series.Networks(ctx)) }},
		{"Pairs", 4, 4, func() error { return errorOf(series.Pairs(ctx)) }},
	}
	for pair, searches := range map[price.Pair]int{"ETH-USD": 0, "OLD-USD": 1, "NONE-USD": 1} {
		pairs, of := []price.Pair{pair}, " of "+string(pair)
		list := store.Query{Network: network, Pair: pair, Until: now, Limit: 5}
		day := store.CandleQuery{Pair: pair, Every: time.Hour, Since: yesterday}
		latest := store.CandleQuery{Pair: pair, Every: time.Hour, Limit: 1} // reads 500 rows
		queries = append(queries, []historyQuery{
			{"List" + of, 2, searches, func() error { return errorOf(prices.List(ctx, list)) }},
			{"Tickers" + of, 4, searches, func() error { return errorOf(series.Tickers(ctx, pairs, yesterday)) }},
			{"Samples" + of, 25, searches, func() error { return errorOf(series.Samples(ctx, pairs, hours)) }},
			{"Candles" + of, 2, 0, func() error { return errorOf(series.Candles(ctx, day)) }},
			{"Latest candle" + of, 5, 1, func() error { return errorOf(series.Candles(ctx, latest)) }},
		}...)
	}
	return queries
}

func errorOf[T any](_ T, err error) error { return err }
