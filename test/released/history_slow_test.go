//go:build slow

package released_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// Rebuilding the index of a large table takes long, so an upgrade must keep it, and read the same candles.
func TestReleasedCandlesIndexIsKept(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, sixthRelease, func(t *testing.T, r release) {
		for kind, file := range databaseFiles {
			t.Run(kind, func(t *testing.T) {
				database := r.openCopy(t, file)
				query := `SELECT indexrelid || ' ' || pg_get_indexdef(indexrelid) FROM pg_index
					WHERE indexrelid = 'prices_candles'::regclass AND indisvalid`
				if kind == "sqlite" {
					query = `SELECT rootpage || ' ' || sql FROM sqlite_schema, pragma_integrity_check
						WHERE name = 'prices_candles' AND integrity_check = 'ok'`
				}
				before := queryText(t, database, query)
				migrate(t, currentProgram(t), database)
				prices, err := store.Open(t.Context(), database) // this is what upgrades a SQLite file
				if err == nil {
					err = prices.Close()
				}
				if err != nil {
					t.Fatal(err)
				}
				if after := queryText(t, database, query); after != before {
					t.Errorf("the index is now %q, want it to stay %q", after, before)
				}
				checkFields(t, r.read(t, "candles/"+kind+".jsonl"), candlesOf(t, currentProgram(t), database))
			})
		}
	})
}

// A mirror that can't find or parse a bookmark silently starts over, so the test watches what the mirror requests.
func TestMirrorResumesFromReleasedBookmark(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, sixthRelease, func(t *testing.T, r release) {
		var running sync.WaitGroup
		for _, kind := range []string{"sqlite", "postgres"} {
			running.Go(func() { t.Run(kind, func(t *testing.T) { resumeMirror(t, r, kind) }) })
		}
		running.Wait()
	})
}

func resumeMirror(t *testing.T, r release, kind string) {
	var rows []consensus.Row
	if err := json.Unmarshal(r.read(t, "bookmarks/source.json"), &rows); err != nil {
		t.Fatal(err)
	}
	bookmark := r.read(t, "bookmarks/"+kind+".json")
	var (
		mu        sync.Mutex // guards read
		read      []int
		rescanned atomic.Bool
	)
	source := serveRows(t, rows, func(until time.Time, indexes []int) {
		mu.Lock()
		defer mu.Unlock()
		if until.Unix() == rescanOf(bookmark).Unix() {
			rescanned.Store(true)
		} else if !rescanned.Load() {
			read = append(read, indexes...)
		}
	})
	owner, dataDir := r.openCopy(t, "bookmarks/"+databaseFiles[kind]), t.TempDir()
	migrate(t, currentProgram(t), owner)
	database := strings.Replace(owner, "postgres@", "released_node2:password@", 1)
	path := bookmarkPath(t, source, database, dataDir)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, bookmark, 0o600)); err != nil {
		t.Fatal(err)
	}

	r.follow(t, currentProgram(t), source, database, dataDir, rescanned.Load)

	mu.Lock()
	defer mu.Unlock()
	slices.Sort(read)
	// Row 0 is new. Every start also reads the database's newest and oldest rounds, which may be incomplete.
	if got, want := slices.Compact(read), []int{0, 1, skippedRow, len(rows) - 1}; !slices.Equal(got, want) {
		t.Errorf("the mirror read rows %v before its rescan, want %v", got, want)
	}
	if got := queryText(t, database, "SELECT count(*) FROM prices"); got != fmt.Sprint(len(rows)) {
		t.Errorf("the database has %s rows, want %d", got, len(rows))
	}
}

// The node has no peers, so it can know the two gaps only from the file. It must report both when it starts, and only
// the second once it notices that the first was filled.
func TestNodeReportsReleasedGapsUntilFilled(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, sixthRelease, func(t *testing.T, r release) {
		dir, want := r.copyOf(t, "gaps"), gapsOf(r.read(t, "gaps/"+gapFile))
		database := "sqlite:" + filepath.Join(dir, "prices.db")
		p := newNetwork(t, currentProgram(t)).Nodes[1]
		p.Set("GP_DATADIR="+dir, "GP_DATABASEURL="+database)
		p.Start()
		defer p.Stop()
		awaitGaps(t, p, want)
		mustRun(t, currentProgram(t), dir, nil, r.mirrorArguments(t, "missing.jsonl", database)...)
		awaitGaps(t, p, want[2:])
	})
}

// awaitGaps waits until a node's history check names the given times. The last may be later, because no row follows
// that gap, so it grows with the clock.
func awaitGaps(t *testing.T, p *cluster.Process, want []string) {
	t.Helper()
	times := regexp.MustCompile(`[\d-]+T[\d:.]+Z`)
	var detail string
	cluster.Eventually(t, 2*time.Minute, fmt.Sprint("the history check names ", want), func() bool {
		var response struct{ Checks []health.Check }
		body, _ := p.Get("/v1/checks")
		_ = json.Unmarshal([]byte(body), &response) // it fails until the node has started
		for _, check := range response.Checks {
			if check.Name == "history" && check.Detail != detail {
				detail = check.Detail
				t.Log(detail)
			}
		}
		got, last := times.FindAllString(detail, -1), len(want)-1
		return len(got) == len(want) && slices.Equal(got[:last], want[:last]) && got[last] >= want[last]
	})
}
