//go:build slow

package store_test

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestPostgresPassesConformanceSuite(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	storetest.Run(t, func(t *testing.T) string { return migrated(t, server) }, run)
}

func TestOwnersColumnsDoNotCaptureNamesInPostgres(t *testing.T) {
	t.Parallel()
	server, addColumns := postgrestest.Start(t), storetest.AddAliasColumns(t)
	storetest.Run(t, func(t *testing.T) string {
		t.Helper()
		address := migrated(t, server)
		run(t, address, addColumns)
		return address
	}, run)
}

// These databases can't finish a 30-row statement within half a second.
func TestWriterCatchesUpOnSlowPostgres(t *testing.T) {
	t.Parallel()
	const (
		trigger = `CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NEW; END $$;
			CREATE TRIGGER slow BEFORE INSERT ON prices FOR EACH ROW EXECUTE FUNCTION slow()`
		serverLimit = `DO $$ BEGIN
			EXECUTE format('ALTER DATABASE %I SET statement_timeout = 500', current_database()); END $$`
	)
	server := postgrestest.Start(t)
	for name, slowDown := range map[string]string{
		"insert": fmt.Sprintf(trigger, "PERFORM pg_sleep(0.025)"),
		// The first 20 rows stay locked for an hour, unless the statement is cancelled on the server.
		"locks": fmt.Sprintf(trigger, `PERFORM pg_sleep(3600)
			WHERE (SELECT count(*) FROM prices WHERE created_time = NEW.created_time) >= 20`),
		"read": `ALTER TABLE prices RENAME TO stored;
			CREATE FUNCTION slow(text) RETURNS boolean STABLE COST 10000 LANGUAGE plpgsql AS
				$$ BEGIN PERFORM pg_sleep(0.025); RETURN true; END $$;
			CREATE VIEW prices AS SELECT * FROM stored WHERE slow(id)`,
	} {
		t.Run(name+", the node's limit", func(t *testing.T) {
			t.Parallel()
			address := migrated(t, server)
			run(t, address, slowDown)
			catchUp(t, store.OpenWithTimeout(t, address, 500*time.Millisecond), 30)
		})
		t.Run(name+", the server's limit", func(t *testing.T) {
			t.Parallel()
			address := migrated(t, server)
			run(t, address, slowDown)
			run(t, address, serverLimit)
			catchUp(t, store.OpenWithTimeout(t, address, time.Minute), 30)
		})
	}
}

// The table's owner drops a length check, which could otherwise let them exhaust the nodes' memory.
func TestReadRejectsHugeRow(t *testing.T) {
	t.Parallel()
	address := migrated(t, postgrestest.Start(t))
	prices, err := store.Open(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	own := storetest.Rows(storetest.NewNetwork(t, network, 1, 1).Certify(t, first, 1), network)
	if _, err := prices.Insert(t.Context(), own); err != nil {
		t.Fatal(err)
	}
	run(t, address, `ALTER TABLE prices DROP CONSTRAINT prices_length;
		UPDATE prices SET proof = jsonb_build_array(repeat('x', 1000000))`)
	if _, err := prices.Read(t.Context(), own, nil); err == nil {
		t.Error("Read returned a 1 MB row, want an error")
	}
}

// The test times the queries on a large table, and checks that none of them does a sequential scan.
func TestLargeTableQueriesUseIndexes(t *testing.T) { //nolint:paralleltest // it measures
	address := migrated(t, postgrestest.Start(t, "-c", "max_wal_size=4GB"))
	run(t, address, "ALTER TABLE prices SET UNLOGGED")
	largeTable(t, "Postgres", address, tableRows(t), func(rounds int) {
		run(t, address, fmt.Sprintf(`INSERT INTO prices (`+grants.Written+`, created_time)
			SELECT '0x' || lpad(to_hex(n), 10, '0') || substr(id, 13), network, pair, price, first_signer, sign_data, proof, lowest,
				highest, observers, round_time - n * interval '3 s', observed_time, lastsigned_time, created_time - n * interval '3 s'
			FROM generate_series(1, %d) AS n, prices WHERE pair < 'COIN0009' OR n > %[1]d - 10`, rounds))
		run(t, address, "VACUUM ANALYZE prices")
		run(t, address, "SELECT pg_stat_reset()")
	})
	run(t, address, `SELECT pg_sleep(1)`) // wait for the statistics to be published
	run(t, address, `DO $$ BEGIN
		IF (SELECT seq_scan > 0 OR idx_scan = 0 FROM pg_stat_user_tables WHERE relname = 'prices') THEN
			RAISE 'a statement reads the whole table';
		END IF; END $$`)
}

// This is the SQLite counterpart of TestLargeTableQueriesUseIndexes.
func TestLargeFileQueriesAreFast(t *testing.T) { //nolint:paralleltest // it measures
	if os.Getenv("TEST_ROWS") == "" {
		t.Skip("benchmark only; run scripts/bench.sh table")
	}
	address := "sqlite:" + filepath.Join(t.TempDir(), "prices.db")
	largeTable(t, "SQLite", address, tableRows(t), func(rounds int) {
		for first := 1; first <= rounds; first += 50_000 { // a single transaction would make the WAL as large as the table
			execSQLite(t, address, fmt.Sprintf(`INSERT INTO prices (`+grants.Written+`, created_time)
				SELECT '0x' || printf('%%010x', n) || substr(id, 13), network, pair, price, first_signer, sign_data, proof, lowest,
					highest, observers, strftime('%%Y-%%m-%%dT%%H:%%M:%%fZ', round_time, (-n * 3) || ' seconds'), observed_time,
					lastsigned_time, strftime('%%Y-%%m-%%dT%%H:%%M:%%fZ', created_time, (-n * 3) || ' seconds')
				FROM (WITH RECURSIVE s(n) AS (SELECT %d UNION ALL SELECT n + 1 FROM s WHERE n < %d) SELECT n FROM s), prices
				WHERE network = 'large' AND round_time = strftime('%%Y-%%m-%%dT%%H:%%M:%%fZ', 1763800200, 'unixepoch')
					AND (pair < 'COIN0009' OR n > %d)`, first, min(first+49_999, rounds), rounds-10))
		}
	})
}

// migrated returns the URL of a new, migrated database with unusual settings.
func migrated(t *testing.T, server *postgrestest.Server) string {
	t.Helper()
	address := server.Database(t)
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: address}); err != nil {
		t.Fatal(err)
	}
	run(t, address, `DO $$ BEGIN
		EXECUTE format('ALTER DATABASE %I SET DateStyle = ''German''', current_database());
		EXECUTE format('ALTER DATABASE %I SET default_transaction_isolation = ''serializable''', current_database());
		EXECUTE format('ALTER DATABASE %I SET TimeZone = ''Asia/Kolkata''', current_database()); END $$`)
	return address
}

func run(t *testing.T, address, statement string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), address)
	if err == nil {
		_, err = conn.Exec(t.Context(), statement)
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close(t.Context())
}

// tableRows returns the size of a large table. Unless TEST_ROWS sets it, the table spans just over a day, and Postgres
// chooses the same indexes as for a million rows.
func tableRows(t *testing.T) int {
	t.Helper()
	text := os.Getenv("TEST_ROWS")
	if text == "" {
		return 300_000
	}
	rows, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// largeTable times the queries of nodes and readers. With TEST_ROWS set, each must take at most 50 ms, whatever the
// table's size. fill adds 3-second rounds before the newest one. They have nine of the ten pairs, and only the oldest
// ten rounds also have the last pair. With -v, the timings are printed as a table.
func largeTable(t *testing.T, name, address string, rows int, fill func(rounds int)) {
	t.Helper()
	w := storetest.NewNetwork(t, "large", 3, 2)
	w.Pairs = storetest.Pairs(10)
	last := w.Pairs[len(w.Pairs)-1]
	prices, err := store.Open(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	newest := w.Certify(t, 1_763_800_200, 1)
	own := storetest.Rows(newest, w.Network)
	if _, err := prices.Insert(t.Context(), own); err != nil {
		t.Fatal(err)
	}
	rounds := rows / (len(w.Pairs) - 1)
	fill(rounds)
	list := func(want int, q store.Query) func() error {
		return func() error {
			q.Network = cmp.Or(q.Network, w.Network)
			page, err := prices.List(t.Context(), q)
			if err == nil && len(page.Rows) != want {
				err = fmt.Errorf("%d rows, want %d", len(page.Rows), want)
			}
			return err
		}
	}
	start, some, next := newest.Round.Start(), w.Pairs[5], 1
	past := start.Add(-time.Duration(rounds/2) * 3 * time.Second)
	halfway, err := prices.List(t.Context(), store.Query{Network: w.Network, Until: past, Limit: 1})
	if err != nil {
		t.Fatal(err)
	}
	calls := append(seriesCalls(t, prices, &w.Policy, start), []call{
		{"the newest prices", list(20, store.Query{Limit: 20})},
		{"a page halfway through the table", list(20, store.Query{Below: halfway.Next, Limit: 20})},
		{"of a pair", list(20, store.Query{Pair: some, Limit: 20})},
		{"of a pair that has no new ones", list(10, store.Query{Pair: last, Until: start, Limit: 20})},
		{"of a pair that has none", list(0, store.Query{Pair: "NO-USD", Limit: 20})},
		{"of a network that has none", list(0, store.Query{Network: "none", Limit: 20})},
		{"the price of a pair at a past time", list(1, store.Query{Pair: some, Until: past, Limit: 1})},
		{"of a pair that had none for long", list(1, store.Query{Pair: last, Until: past, Limit: 1})},
		{"new rows", list(0, store.Query{Created: time.Now().Add(time.Minute)})},
		{"what a writer reads", func() error {
			found, err := prices.Read(t.Context(), own, nil)
			if err == nil && len(found) != len(own) {
				err = fmt.Errorf("found %d rows, want %d", len(found), len(own))
			}
			return err
		}},
		{"what a writer inserts", func() error {
			rows := slices.Clone(own)
			for i := range rows {
				rows[i].ID[0], rows[i].ID[1], rows[i].RoundTime.Time = 0xff, byte(next), start.Add(time.Duration(next)*3*time.Second)
			}
			next++
			_, err := prices.Insert(t.Context(), rows)
			return err
		}},
	}...)
	repeats := 2 // without TEST_ROWS the timings are mostly noise, so only the plans count
	if os.Getenv("TEST_ROWS") != "" {
		repeats = 50
	}
	for _, call := range calls {
		var took []time.Duration
		for range repeats {
			began := time.Now()
			if err := call.query(); err != nil {
				t.Fatalf("%s: %v", call.what, err)
			}
			took = append(took, time.Since(began))
		}
		firstTime := took[0]
		slices.Sort(took)
		median := took[repeats/2]
		fmt.Fprintf(t.Output(), "| %s, %d rows | %s | first %.1f ms | p50 %.1f ms | p95 %.1f ms |\n",
			name, rows, call.what, ms(firstTime), ms(median), ms(took[repeats*95/100]))
		if os.Getenv("TEST_ROWS") != "" && median > 50*time.Millisecond {
			t.Errorf("%s: %s takes %s, want at most 50 ms", name, call.what, median)
		}
	}
}

// call is one query against a large table.
type call struct {
	what  string
	query func() error
}

// seriesCalls returns the queries that the API and the web page run on a series with the given newest round. Each
// range starts in the middle of a period, which is the worst case.
func seriesCalls(t *testing.T, prices store.Prices, policy *consensus.Policy, newest time.Time) []call {
	t.Helper()
	const day = 24 * time.Hour
	pace := store.Pace{Interval: 3 * time.Second, Heartbeat: time.Hour} // a heartbeat takes one more lookup
	newSeries := func() *store.Series { return store.NewSeries(prices, policy.Network, pace, time.Now) }
	candles := func(every, length time.Duration) func() error {
		series := newSeries()
		return func() error {
			q := store.CandleQuery{Pair: policy.Pairs[5], Every: every, Since: newest.Add(-length)}
			for {
				page, err := series.Candles(t.Context(), q)
				if err == nil && len(page.Candles) == 0 {
					err = errors.New("no candles")
				}
				if err != nil || page.Next.IsZero() {
					return err
				}
				q.Until = page.Next
			}
		}
	}
	var hours []time.Time
	for i := range 24 {
		hours = append(hours, newest.Add(-time.Duration(i)*time.Hour))
	}
	return []call{
		{"candles of an hour, 1,200 rounds", candles(30*time.Second, time.Hour)},
		{"of a day, 28,800 rounds", candles(time.Hour, day)},
		{"of a week", candles(2*time.Hour, 7*day)},
		{"of a month", candles(6*time.Hour, 30*day)},
		{"all pairs with their change and 24 samples", func() error {
			series := newSeries()
			pairs, pairsErr := series.Pairs(t.Context())
			_, tickersErr := series.Tickers(t.Context(), pairs, newest.Add(-day))
			_, samplesErr := series.Samples(t.Context(), pairs, hours)
			return errors.Join(pairsErr, tickersErr, samplesErr)
		}},
		{"the networks", func() error {
			_, err := newSeries().Networks(t.Context())
			return err
		}},
	}
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
