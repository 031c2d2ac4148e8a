package mirror

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// bubbleStart is the time at which synctest's clock starts.
var bubbleStart = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// historyUntil returns the rows of the rounds before end, newest first.
func historyUntil(
	t *testing.T, end time.Time, interval time.Duration, rounds, pairs int,
) (*storetest.Network, []consensus.Row) {
	t.Helper()
	network := storetest.NewNetwork(t, "acme", 1, 1)
	network.Pairs = storetest.Pairs(pairs)
	var rows []consensus.Row
	for i := range rounds {
		round := consensus.Round(end.Add(-time.Duration(i+1) * interval).Unix())
		rows = append(rows, storetest.Rows(network.Certify(t, round, 3000), "acme")...)
	}
	return network, rows
}

// archive serves /v1/prices, and counts the rows that it sends. Create it outside the synctest bubble.
type archive struct {
	url  string
	mu   sync.Mutex
	sent int
}

// newArchive serves rows, which are newest first. A request that reaches the row at index broken fails.
func newArchive(t *testing.T, rows []consensus.Row, pageSize, broken int) *archive {
	t.Helper()
	a := new(archive)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close") // an idle connection would stop the bubble's clock
		since, _ := input.Time(r.FormValue("since"))
		until, _ := input.Time(r.FormValue("until"))
		i, _ := strconv.Atoi(r.FormValue("cursor"))
		var page []consensus.Row
		next := ""
		for ; i < len(rows) && !rows[i].RoundTime.Before(since) && next == ""; i++ {
			switch {
			case !until.IsZero() && !rows[i].RoundTime.Before(until):
			case len(page) == pageSize:
				next = fmt.Sprint(i)
			case i == broken:
				http.Error(w, "damaged", http.StatusServiceUnavailable)
				return
			default:
				page = append(page, rows[i])
			}
		}
		a.mu.Lock()
		a.sent += len(page)
		a.mu.Unlock()
		pageOf("", next, page...)(w, r)
	}))
	t.Cleanup(server.Close)
	a.url = server.URL
	return a
}

func (a *archive) rowsSent() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.sent
}

// follower returns a mirror whose database has the given rows, and that has read its sources before.
func follower(t *testing.T, network *storetest.Network, has []consensus.Row, sources ...*archive) *service {
	t.Helper()
	s := serviceOf(t, network)
	if _, err := s.mirror.prices.Insert(t.Context(), has); err != nil {
		t.Fatal(err)
	}
	if err := s.load(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.mirror.bookmarkDir = t.TempDir()
	for _, a := range sources {
		b := s.mirror.openBookmark(addSource(s, a))
		b.markRead(period{0, time.Now().Unix()}, tally{})
		b.setRescan(time.Now())
		if err := b.save(); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// addSource adds a source that the mirror has never read.
func addSource(s *service, a *archive) *source {
	src := &source{name: fmt.Sprint("source ", len(s.mirror.sources)), client: api.NewClient(a.url)}
	s.mirror.sources = append(s.mirror.sources, src)
	return src
}

// runFor starts the mirror's scans, apart from the polls, and stops them after d.
func runFor(t *testing.T, s *service, d time.Duration) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var scans sync.WaitGroup
	s.mirror.startScans(ctx, s, scans.Go)
	<-time.After(d)
	synctest.Wait()
	cancel()
	scans.Wait()
}

func expectStored(t *testing.T, s *service, want int) {
	t.Helper()
	got := 0
	for page, err := range store.Pages(t.Context(), s.mirror.prices.List, store.Query{Network: "acme"}) {
		if err != nil {
			t.Fatal(err)
		}
		got += len(page.Rows)
	}
	if got != want {
		t.Errorf("the database has %d rows, want %d", got, want)
	}
}

func TestRereadingIsLimitedWhateverTheHistory(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	const rowsPerPage, duration = 100, 25 * time.Second
	// Each source sends the rounds at the ends of each gap. The last ten days of daily rounds look like gaps.
	for interval, ends := range map[time.Duration]int{15 * time.Second: 2, 24 * time.Hour: 20} {
		network, rows := historyUntil(t, bubbleStart, interval, 150, 20)
		for _, sources := range []int{1, 8} {
			a := newArchive(t, rows, rowsPerPage, -1)
			synctest.Test(t, func(t *testing.T) {
				runFor(t, follower(t, network, rows, slices.Repeat([]*archive{a}, sources)...), duration)
			})
			limit := sources * ((len(windows)+1)*(int(duration/pausePerRow)+rowsPerPage) + ends*len(network.Pairs))
			if a.rowsSent() > limit {
				t.Errorf("%s rounds, %d sources: read %d rows, want at most %d", interval, sources, a.rowsSent(), limit)
			}
		}
	}
}

func TestRestartFillsGapsAtOnce(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	network, rows := historyUntil(t, bubbleStart, 20*time.Minute, 400, 2)
	for name, test := range map[string]struct {
		has     []consensus.Row
		since   string
		missing int // afterwards
	}{
		"new mirror":                        {},
		"first copy stopped within a round": {has: rows[:301]},
		"short downtime":                    {has: rows[3:]},
		"long downtime":                     {has: rows[601:]},
		"interrupted catch-up":              {has: slices.Concat(rows[:401], rows[551:])},
		"several gaps":                      {has: slices.Concat(rows[50:100], rows[200:300], rows[500:600])},
		"pruned":                            {has: rows[20:100], since: "1999-12-31T00:00:00Z", missing: 800 - 144},
		"not yet pruned":                    {has: rows[700:], since: "1999-12-31T00:00:00Z", missing: 700 - 144},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newArchive(t, rows, 50, -1)
			synctest.Test(t, func(t *testing.T) {
				s := follower(t, network, test.has, a)
				s.mirror.Since = test.since
				runFor(t, s, time.Second)
				expectStored(t, s, len(rows)-test.missing)
			})
			if limit := len(rows) - test.missing - len(test.has) + 16; a.rowsSent() > limit {
				t.Errorf("read %d rows, want at most %d: the missing ones and their neighbors", a.rowsSent(), limit)
			}
		})
	}
}

// The first source withholds rows that only the second has. A round is larger than a page.
func TestRescansFindRowsOfAnyAge(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	network, rows := historyUntil(t, bubbleStart.AddDate(-1, 0, 0), time.Minute, 20, 30)
	partial := slices.Concat(rows[:45], rows[46:299], rows[300:560], rows[561:])
	withholding, complete := newArchive(t, partial, 25, -1), newArchive(t, rows, 25, -1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, partial, withholding, complete)
		runFor(t, s, 10*time.Minute)
		expectStored(t, s, len(rows))
	})
}

// With a pause after each page, the new pair would take ten minutes.
func TestRescansDoNotPauseWhileTheyFindRows(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	network, rows := historyUntil(t, bubbleStart.AddDate(0, 0, -3), time.Minute, 300, 2)
	onePair := slices.DeleteFunc(slices.Clone(rows), func(row consensus.Row) bool { return row.Pair == rows[0].Pair })
	a := newArchive(t, rows, 10, -1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, onePair, a)
		runFor(t, s, 2*time.Minute)
		expectStored(t, s, len(rows))
	})
}

// Each run rescans a quarter of the history, which is older than every window.
func TestFrequentRestartsStillCoverTheHistory(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart.AddDate(0, -2, 0), time.Hour, 200, 1)
	a := newArchive(t, rows, 10, -1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, slices.Concat(rows[:190], rows[191:]), a)
		for range 4 {
			runFor(t, s, 55*time.Second)
		}
		expectStored(t, s, len(rows))
	})
}

func TestFailingCopyIsReportedAndResumed(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	network, rows := historyUntil(t, bubbleStart.AddDate(0, 0, -3), time.Minute, 100, 20)
	a := newArchive(t, rows, 100, len(rows)-1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, nil, a)
		runFor(t, s, 5*time.Minute)
		if check := s.Checks()[0]; !strings.Contains(check.Detail, "503") {
			t.Errorf("the check %s says %q, want the source's error", check.Name, check.Detail)
		}
	})
	if limit := len(rows) + 2*int(5*time.Minute/pausePerRow) + 500; a.rowsSent() > limit {
		t.Errorf("read %d rows, want at most %d: one copy and two rescans", a.rowsSent(), limit)
	}
}

// After 30 days of downtime, the first run stops at a page that is two days from the old end of the gap.
func TestRestartFinishesInterruptedCatchUp(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart, 4*time.Hour, 45*6, 1)
	broken, healthy := newArchive(t, rows, 2, 28*6), newArchive(t, rows, 2, -1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, slices.Concat(rows[:1], rows[30*6:]), broken)
		runFor(t, s, 5*time.Second)
		s.mirror.sources[0].client = api.NewClient(healthy.url)
		runFor(t, s, 5*time.Second)
		expectStored(t, s, len(rows))
	})
}

// watched is a database whose Insert fails once, and that counts the listings that search without a lower bound
// and find nothing.
type watched struct {
	store.Prices
	insertsUntilFailure, unbounded int
}

func (w *watched) Insert(ctx context.Context, rows []consensus.Row) (done store.Inserted, err error) {
	if w.insertsUntilFailure--; w.insertsUntilFailure == 0 {
		return done, errors.New("the database is down")
	}
	return w.Prices.Insert(ctx, rows)
}

func (w *watched) List(ctx context.Context, q store.Query) (store.Page, error) {
	page, err := w.Prices.List(ctx, q)
	if q.Pair == "" && q.Since.IsZero() && len(page.Rows) == 0 {
		w.unbounded++
	}
	return page, err
}

// By the time of the retry, --since has moved past the first rows of the file, which is oldest first.
func TestFileIsCopiedInFullAfterDatabaseError(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart, 15*time.Second, 100, 20)
	var export []byte
	for _, row := range slices.Backward(rows) {
		line, _ := json.Marshal(row)
		export = append(append(export, line...), '\n')
	}
	file := filepath.Join(t.TempDir(), "prices.jsonl")
	if err := os.WriteFile(file, export, 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, nil)
		s.mirror.sources, s.mirror.Since = []*source{{name: file}}, "25m"
		s.mirror.prices = &watched{Prices: s.mirror.prices, insertsUntilFailure: 2}
		runFor(t, s, 2*retryPause)
		expectStored(t, s, len(rows))
	})
}

// Postgres would walk the older rows of another network in the same table.
func TestGapSearchStopsAtFirstRound(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart, 20*time.Minute, 20, 1)
	synctest.Test(t, func(t *testing.T) {
		m := follower(t, network, rows).mirror
		prices := &watched{Prices: m.prices}
		m.prices = prices
		if m.gaps(t.Context()); prices.unbounded > 0 {
			t.Errorf("%d queries searched all the time before the first round, want 0", prices.unbounded)
		}
	})
}

// The run ends before a rescan could reach the older gap.
func TestFailingGapDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart, time.Hour, 300, 1)
	a := newArchive(t, rows, 5, 0)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, rows[1:200], a)
		var log bytes.Buffer
		s.log = slog.New(slog.NewTextHandler(&log, nil))
		runFor(t, s, retryPause+time.Second)
		expectStored(t, s, len(rows)-1)
		if text := log.String(); strings.Contains(text, "recovered") || strings.Contains(text, "history copied") {
			t.Errorf("the log reports success although a gap remains:\n%s", text)
		}
	})
}

func TestBrokenOldPageWarnsUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	network, rows := historyUntil(t, bubbleStart.AddDate(0, 0, -3), time.Minute, 60, 1)
	broken, healthy := newArchive(t, rows, 10, 30), newArchive(t, rows, 10, -1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, rows, broken)
		var log bytes.Buffer
		s.log = slog.New(slog.NewTextHandler(&log, nil))
		runFor(t, s, 20*time.Minute)
		if text := log.String(); !strings.Contains(text, "503") || strings.Contains(text, "recovered") {
			t.Errorf("want a failure and no recovery in the log:\n%s", text)
		}
		s.mirror.sources[0].client = api.NewClient(healthy.url)
		runFor(t, s, 3*time.Minute)
		if check := s.Checks()[0]; strings.Contains(check.Detail, "503") {
			t.Errorf("after the repair, the check %s says %q, want no error", check.Name, check.Detail)
		}
	})
}

// Only the first of many sources has a recent row.
func TestManySourcesDoNotSlowRescans(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	network, rows := historyUntil(t, bubbleStart, time.Second, 20, 20)
	partial := slices.Concat(rows[:150], rows[151:])
	complete, empty := newArchive(t, rows, 100, -1), newArchive(t, nil, 100, -1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, partial, append([]*archive{complete}, slices.Repeat([]*archive{empty}, 31)...)...)
		runFor(t, s, 90*time.Second)
		expectStored(t, s, len(rows))
	})
}

// The mirror has only the oldest of 60 rounds that are ten minutes apart, and starts in the middle of a second.
func TestBackfillLeavesNoHolesBetweenParts(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart, 10*time.Minute, 60, 1)
	for name, test := range map[string]struct {
		since        string
		broken, want int
	}{
		"relative --since":          {since: "5h", broken: -1, want: 30},
		"the oldest page is broken": {broken: 57, want: 54},
	} {
		archive := newArchive(t, rows, 500, test.broken)
		synctest.Test(t, func(t *testing.T) {
			s := follower(t, network, rows[59:], archive)
			s.mirror.Since = test.since
			<-time.After(time.Second / 2)
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
			defer cancel()
			f := &nodeFollower{mirror: s.mirror, src: s.mirror.sources[0], served: s, bookmark: new(bookmark)}
			f.backfill(ctx, s.mirror.gaps(ctx))
			page, err := s.mirror.prices.List(t.Context(), store.Query{Network: "acme"})
			if err != nil || len(page.Rows) < test.want {
				t.Errorf("%s: got %d rows, error %v; want at least %d", name, len(page.Rows), err, test.want)
			}
		})
	}
}
