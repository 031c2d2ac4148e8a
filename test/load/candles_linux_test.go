//go:build slow

package load_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sys/unix"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/cluster"
)

const (
	historyPairs     = 20
	roundsPerDay     = 24 * 60 * 4
	unvacuumedRounds = 20_000 / historyPairs // the most that autovacuum leaves after a migration
	chartPatience    = time.Minute
	maxIndexGrowth   = 15.0 // the percentage that prices_candles may add to new rows
	maxGrowth        = 1.0  // the percentage that the migration may add to the table
)

// The test reads one table with the baseline, migrates it, and reads it with the checkout. Pass flags after "-args --".
func TestColdCandlesKeepUpWithBaseline(t *testing.T) { //nolint:paralleltest // other tests would skew the measurement
	flags := flag.NewFlagSet("candles", flag.ContinueOnError)
	days := flags.Int("days", 30, "days of history, with 20 pairs every 15 seconds")
	runs := flags.Int("runs", 3, "number of cold readings; the median counts")
	partition := flags.Bool("partition", false, "partition the table by month")
	var released, checkout string
	flags.StringVar(&released, "released", "", "binary of "+baseline+" (default: build it)")
	flags.StringVar(&checkout, "checkout", "", "binary of the checkout (default: build it)")
	check(t, flags.Parse(flag.Args()))
	if *days < 1 || *runs < 1 || *runs > historyPairs {
		t.Fatal("-days must be at least 1, and -runs from 1 to 20")
	}
	if released == "" {
		released = buildBaseline(t)
	}
	if checkout == "" {
		checkout = cluster.Build(t)
	}
	h := &longHistory{t: t, db: cluster.NewDatabase(t), end: time.Now().Truncate(time.Minute), rounds: *days * roundsPerDay}
	h.sql("ALTER SYSTEM SET autovacuum = off")
	h.sql("SELECT pg_reload_conf()")
	run(t, released, "migrate", "--database", h.db.URL(), fmt.Sprint("--partition=", *partition))
	if *partition {
		h.sql(fmt.Sprintf("SELECT prices_add_partitions(ARRAY(SELECT generate_series(now() - interval '%d days', now(), '1 day')))", *days))
	}
	// Formatting the JSON for this constraint would take most of the time. migrate compares constraints by name.
	h.sql("ALTER TABLE prices DROP CONSTRAINT prices_length, ADD CONSTRAINT prices_length CHECK (observers > 0)")
	h.insert(h.rounds, unvacuumedRounds)
	h.sql("VACUUM ANALYZE prices")
	h.insert(unvacuumedRounds, 0)

	before := h.measure(released, *runs)
	migration := run(t, checkout, "migrate", "--database", h.db.URL())
	after := h.measure(checkout, *runs)
	migrated := 100 * (after.bytes/before.bytes - 1)
	inserted := h.growthByInserts()

	out := t.Output()
	fmt.Fprintf(out, "\n| %d days of %d pairs | %s | This checkout |\n|---|---|---|\n", *days, historyPairs, baseline)
	fmt.Fprintf(out, "| Cold daily candles of one pair | %.2f s | %.2f s |\n", before.cold, after.cold)
	fmt.Fprintf(out, "| Cold Month chart (gives up after a minute) | %.1f s | %.1f s |\n", before.chart, after.chart)
	fmt.Fprintf(out, "| 20 cold requests at once: succeeded | %d | %d |\n", before.succeeded, after.succeeded)
	fmt.Fprintf(out, "| Of those, complete in one page | %d | %d |\n", before.complete, after.complete)
	fmt.Fprintf(out, "| Another read meanwhile | %.2f s | %.2f s |\n", before.otherRead, after.otherRead)
	fmt.Fprintf(out, "| Table with indexes | %.2f GB | %.2f GB |\n", before.bytes/1e9, after.bytes/1e9)
	fmt.Fprintf(out, "| The index for candles adds to new rows | | %.1f%% |\n", inserted)
	fmt.Fprintf(out, "| Migration | | %.0f s |\n", migration.seconds)
	if !reflect.DeepEqual(before.candles, after.candles) {
		t.Errorf("got the candles %v, want %v as from %s", after.candles, before.candles, baseline)
	}
	checkNoSlower(t, "cold candles", before.cold, after.cold)
	if after.chart >= chartPatience.Seconds() {
		t.Errorf("the Month chart is still loading after %s", chartPatience)
	}
	if after.succeeded != historyPairs {
		t.Errorf("%d simultaneous requests succeeded, want %d", after.succeeded, historyPairs)
	}
	if migrated > maxGrowth {
		t.Errorf("the migration added %.1f%% to the table, want at most %.0f%%", migrated, maxGrowth)
	}
	if inserted > maxIndexGrowth {
		t.Errorf("the index added %.1f%% to new rows, want at most %.0f%%", inserted, maxIndexGrowth)
	}
}

// longHistory is a database with generated rounds.
type longHistory struct {
	t      *testing.T
	db     *cluster.Database
	end    time.Time
	rounds int
}

// sql runs a statement, and scans its result if there is a target.
func (h *longHistory) sql(statement string, targets ...any) {
	ctx := h.t.Context()
	conn, err := pgx.Connect(ctx, h.db.URL())
	check(h.t, err)
	if len(targets) > 0 {
		err = conn.QueryRow(ctx, statement).Scan(targets...)
	} else {
		_, err = conn.Exec(ctx, statement)
	}
	check(h.t, errors.Join(err, conn.Close(ctx)))
}

// insert adds rounds in the order that a node would. from and until count rounds before the end. IDs ascend, which is
// faster than random ones, and makes the table a little smaller.
func (h *longHistory) insert(from, until int) {
	hex := func(bytes int) string { return "0x" + strings.Repeat("ab", bytes) }
	array := func(item string, count int) string { return "[" + strings.Repeat(item+",", count-1) + item + "]" }
	signatures := array(fmt.Sprintf(`{"signer": %q, "signature": %q}`, hex(20), hex(65)), 3)
	proof := array(`"`+hex(32)+`"`, 4)
	h.sql(fmt.Sprintf(`INSERT INTO prices
		SELECT '0x' || lpad(to_hex(n), 64, '0'), 'acme', 'P' || n %% %[1]d || '-USD', price, '%[2]s', '%[3]s', '%[4]s',
			price - 0.5, price + 0.5, 4, round, round, round, round
		FROM generate_series(%[5]d, %[6]d) n, LATERAL (SELECT 3000 + n::bigint * 7919 %% 100003 * 0.00012345 AS price,
			to_timestamp(%[7]d + n / %[1]d * 15) AS round) generated`,
		historyPairs, hex(20), signatures, proof, (h.rounds-from)*historyPairs, (h.rounds-until)*historyPairs-1,
		h.end.Unix()-15*int64(h.rounds)))
}

func (h *longHistory) size() (bytes float64) {
	h.sql("SELECT sum(pg_total_relation_size(oid))::float8 FROM pg_class WHERE relkind = 'r' AND relname ~ '^prices'", &bytes)
	return bytes
}

// growthByInserts returns the percentage that the index adds to a day of new rows. It destroys the history.
func (h *longHistory) growthByInserts() float64 {
	h.sql("TRUNCATE prices")
	h.insert(roundsPerDay, 0)
	indexed := h.size()
	h.sql("DROP INDEX prices_candles")
	return 100 * (indexed/h.size() - 1)
}

// historyResult describes how one program reads the history.
type historyResult struct {
	cold, chart, otherRead float64 // seconds
	succeeded, complete    int32
	bytes                  float64
	candles                []store.Candle
}

func (h *longHistory) measure(program string, runs int) (r historyResult) {
	var seconds []float64
	for pair := range runs {
		seconds = append(seconds, h.timeCold(program, func(node string) {
			r.candles = append(r.candles, h.allCandles(node, pair)...)
		}))
	}
	r.cold = median(seconds)
	r.chart = h.timeCold(program, func(node string) {
		for end := time.Now().Add(chartPatience); time.Now().Before(end); global.Wait(h.t.Context(), 100*time.Millisecond) {
			page, err := h.get(node + "/?pair=P0-USD&chart=month")
			if err == nil && strings.Contains(page, `id="figures"`) && !strings.Contains(page, "loading older prices") {
				return
			}
		}
	})
	h.timeCold(program, func(node string) { h.requestAllPairs(node, &r) })
	r.bytes = h.size()
	h.t.Logf("%s read cold candles in %.2f s", program, seconds)
	return r
}

func (h *longHistory) requestAllPairs(node string, r *historyResult) {
	var succeeded, complete atomic.Int32
	var requests sync.WaitGroup
	for pair := range historyPairs {
		requests.Go(func() {
			page, err := h.candles(node, pair, "")
			if err != nil {
				return
			}
			succeeded.Add(1)
			if page.Next == nil {
				complete.Add(1)
			}
		})
	}
	global.Wait(h.t.Context(), 200*time.Millisecond)
	began := time.Now()
	_, err := h.get(node + "/v1/prices?limit=1")
	r.otherRead = time.Since(began).Seconds()
	requests.Wait()
	check(h.t, err)
	r.succeeded, r.complete = succeeded.Load(), complete.Load()
}

// allCandles reads every page of a pair's candles, and checks that they cover every round.
func (h *longHistory) allCandles(node string, pair int) (all []store.Candle) {
	for cursor := new(""); cursor != nil; {
		page, err := h.candles(node, pair, *cursor)
		check(h.t, err)
		all, cursor = append(all, page.Candles...), page.Next
	}
	rounds := 0
	for i := range all {
		rounds += all[i].Count
	}
	if rounds != h.rounds {
		h.t.Errorf("the candles of pair %d cover %d rounds, want %d", pair, rounds, h.rounds)
	}
	return all
}

func (h *longHistory) candles(node string, pair int, cursor string) (page api.Candles, err error) {
	body, err := h.get(fmt.Sprintf("%s/v1/candles?pair=P%d-USD&every=1d&cursor=%s", node, pair, cursor))
	if err == nil {
		err = json.Unmarshal([]byte(body), &page)
	}
	return page, err
}

func (h *longHistory) get(url string) (string, error) {
	request, err := http.NewRequestWithContext(h.t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		return "", err
	}
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("GET %s: %s", url, body)
	}
	return string(body), err
}

// timeCold starts a node on a cold database, and returns the seconds that read takes. The node signs nothing.
func (h *longHistory) timeCold(program string, read func(node string)) float64 {
	h.restartCold()
	noPrices := httptest.NewServer(http.NotFoundHandler())
	defer noPrices.Close()
	var pairs []string
	for pair := range historyPairs {
		pairs = append(pairs, fmt.Sprintf("P%d-USD", pair))
	}
	addr := fmt.Sprint("127.0.0.1:", cluster.FreePort(h.t))
	ctx, kill := context.WithCancel(h.t.Context())
	node := exec.CommandContext(ctx, program)
	defer func() {
		kill()
		_ = node.Wait()
	}()
	node.Env = []string{
		"GP_NETWORK=acme", "GP_PAIRS=" + strings.Join(pairs, ","), "GP_FETCHPRICEINTERVAL=15s", "GP_MINIMUMSIGNERCOUNT=1",
		"GP_PRICEURL=" + noPrices.URL, "GP_DATABASEURL=" + h.db.URL(), "GP_DATADIR=" + h.t.TempDir(), "GP_APIADDR=" + addr,
		fmt.Sprint("GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/", cluster.FreePort(h.t)),
	}
	check(h.t, node.Start())
	cluster.Eventually(h.t, time.Minute, "the node reads its database", func() bool {
		_, err := h.get("http://" + addr + "/v1/prices?limit=1")
		return err == nil
	})
	began := time.Now()
	read("http://" + addr)
	return time.Since(began).Seconds()
}

// restartCold empties the server's buffers, and evicts its files, and no others, from the page cache.
func (h *longHistory) restartCold() {
	var dir string
	h.sql("SHOW data_directory", &dir)
	h.db.Stop(syscall.SIGINT) // syncs the files; dirty pages can't be evicted
	err := filepath.WalkDir(filepath.Join(dir, "base"), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close())
	})
	h.db.Start()
	check(h.t, err)
}
