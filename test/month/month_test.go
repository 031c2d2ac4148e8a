//go:build slow

package month_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

var (
	days     = flag.Int("days", 30, "number of days to simulate")
	nodes    = flag.Int("nodes", 4, "number of nodes")
	skipIdle = flag.Bool("skip-idle", true, "skip the time between rounds; without this, the run takes hours")
	profiles = flag.String("profiles", "", "write each day's heap profile to this `directory`")
)

const (
	day          = 24 * time.Hour
	roundLength  = 10 * time.Minute // the default, like all other intervals
	roundsPerDay = int(day / roundLength)
	// The services run from this long before each round starts until this long after.
	leadTime, workTime = 2500 * time.Millisecond, 12500 * time.Millisecond
	storeTime          = 90 * time.Second // for a day's last price to be stored, pushed and mirrored
	// fillDays is how long a node takes to fill its slowest buffer, the 4,096 events of /v1/stream. The journal
	// is full after 2 days, and the rounds in memory after 3.5.
	fillDays = 15
	// These allow for the sampling error of the heap profile, and for requests in flight.
	maxGrowth, maxGoroutineGrowth = 1.05, 1.01
)

// BenchmarkMonth runs nodes, a relay and a mirror without a restart, and prints what they hold at the end of each
// day. It fails if a round isn't signed, pushed and mirrored, or if anything grows once the buffers are full.
//
// Run it with "scripts/bench.sh month", which builds it with the Go runtime's faketime tag: whenever all goroutines
// are blocked, the clock jumps to the next timer. The clock of testing/synctest stops while a socket is being read.
func BenchmarkMonth(b *testing.B) {
	if clock == nil || runtime.GOMAXPROCS(0) != 1 { // with more threads, a jump can precede a socket read
		b.Fatal("the benchmark needs the faketime build tag and GOMAXPROCS=1; run scripts/bench.sh month")
	}
	runtime.MemProfileRate = heapSampleRate
	o := startOracle(b, *nodes)
	start := time.Now().Truncate(roundLength).Add(roundLength)
	o.countPushes(b, time.Now().Add(roundLength/2)) // the first price comes from a partial round

	fmt.Print("\n| Day | Live heap | Goroutines | Open files | Journal | WAL | Rounds signed | Pushed | Mirrored |\n")
	fmt.Print("\n|---|---|---|---|---|---|---|---|---|\n")
	var heap, running, files, journal, wal []int
	for d := 1; d <= *days; d, start = d+1, start.Add(day) {
		pushed := o.runDay(b, start)
		signed, mirrored := countRounds(b, o.nodes[len(o.nodes)-1], start), countRounds(b, o.mirror, start)
		heap, running = append(heap, liveHeap()), append(running, goroutines())
		files = append(files, openFiles(b))
		journal, wal = append(journal, largest(b, o.journals, "")), append(wal, largest(b, o.journals, "-wal"))
		fmt.Printf("\n| %d | %.1f MiB | %d | %d | %d KiB | %d KiB | %d | %d | %d |\n", d, float64(heap[d-1])/(1<<20),
			running[d-1], files[d-1], journal[d-1]>>10, wal[d-1]>>10, signed, pushed, mirrored)
		if min(signed, pushed, mirrored) != roundsPerDay {
			b.Errorf("day %d: %d rounds signed, %d pushed and %d mirrored, want %d",
				d, signed, pushed, mirrored, roundsPerDay)
		}
		if *profiles != "" {
			var out bytes.Buffer
			must(b, pprof.WriteHeapProfile(&out))
			must(b, os.WriteFile(filepath.Join(*profiles, fmt.Sprintf("day%d.pprof", d)), out.Bytes(), 0o600))
		}
	}
	checkLevel(b, "bytes of live heap", heap, maxGrowth)
	checkLevel(b, "goroutines", running, maxGoroutineGrowth)
	checkLevel(b, "open files", files, maxGrowth)
	checkLevel(b, "bytes of journal", journal, maxGrowth)
	checkLevel(b, "bytes of write-ahead log", wal, maxGrowth)
}

// runDay monitors the services for a day, and returns the number of rounds that reached the contract.
func (o *oracle) runDay(b *testing.B, start time.Time) (pushed int) {
	for round := start; round.Before(start.Add(day)); round = round.Add(roundLength) {
		if *skipIdle {
			skipTo(b, round.Add(-leadTime))
		}
		pushed += o.countPushes(b, round.Add(workTime))
		for _, url := range append([]string{o.relay, o.mirror}, o.nodes...) {
			get(b, url+"/readyz")
			if round.Minute() == 0 {
				get(b, url+"/metrics")
			}
		}
		if round.Minute() == 0 {
			get(b, o.nodes[round.Hour()%len(o.nodes)]+"/")
		}
	}
	return pushed + o.countPushes(b, time.Now().Add(storeTime))
}

// skipTo moves the clock forward in one step. Each periodic timer that was due in between fires only once, and the
// relay's streams time out and reconnect.
func skipTo(b *testing.B, at time.Time) {
	global.Wait(b.Context(), time.Millisecond) // so that no request is in flight
	*clock = max(*clock, at.UnixNano())
}

// countPushes reads the contract at every block until end, and returns how many new rounds it has stored.
func (o *oracle) countPushes(b *testing.B, end time.Time) (pushed int) {
	for time.Now().Before(end) && global.Wait(b.Context(), min(blockTime, time.Until(end))) {
		stored, err := o.contract.Newest(b.Context(), nil, []price.Pair{pair})
		must(b, err)
		if stored[0].Round.After(o.lastPushed) {
			o.lastPushed = stored[0].Round
			pushed++
		}
	}
	return pushed
}

func get(b *testing.B, url string) {
	request, err := http.NewRequestWithContext(b.Context(), http.MethodGet, url, http.NoBody)
	must(b, err)
	response, err := http.DefaultClient.Do(request)
	must(b, err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	must(b, err)
	if response.StatusCode != http.StatusOK {
		b.Fatalf("%v: GET %s: got %s, want 200: %.500s", time.Now(), url, response.Status, body)
	}
}

// countRounds returns the number of rounds that a node or a mirror has stored for a day.
func countRounds(b *testing.B, url string, start time.Time) int {
	page, err := api.NewClient(url).List(b.Context(), store.Query{Pair: pair, Since: start, Until: start.Add(day)})
	must(b, err)
	return len(page.Rows)
}

// checkLevel compares the medians of the first and the last third of the days after fillDays.
func checkLevel(b *testing.B, what string, daily []int, limit float64) {
	full := daily[min(len(daily), fillDays):]
	third := len(full) / 3
	if third == 0 {
		b.Logf("%d days are too few to check the %s for growth", len(daily), what)
		return
	}
	median := func(values []int) int { return slices.Sorted(slices.Values(values))[third/2] }
	if early, late := median(full[:third]), median(full[len(full)-third:]); float64(late) > limit*float64(early) {
		b.Errorf("the %s grew from %d to %d, want at most %.2f times as many", what, early, late, limit)
	}
}
