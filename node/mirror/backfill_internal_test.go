package mirror

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// logsCopied runs a mirror for d, and reports whether it logged "history copied".
func logsCopied(t *testing.T, s *service, d time.Duration) bool {
	t.Helper()
	var log bytes.Buffer
	s.log = slog.New(slog.NewTextHandler(&log, nil))
	runFor(t, s, d)
	return strings.Contains(log.String(), "history copied")
}

// Every other round of the last five days is missing one pair, which the search for gaps can't see.
func TestRestartRepairsRecentHolesSoon(t *testing.T) {
	t.Parallel()
	const rowsPerPage = 20
	network, recent := historyUntil(t, bubbleStart, time.Hour, 5*24, 2)
	rows := slices.Clone(recent)
	for day := 6; day < 365; day++ {
		round := consensus.Round(bubbleStart.AddDate(0, 0, -day).Unix())
		rows = append(rows, storetest.Rows(network.Certify(t, round, 3000), "acme")...)
	}
	var has []consensus.Row
	for i, row := range rows {
		if i >= len(recent) || i%4 != 3 {
			has = append(has, row)
		}
	}
	pass := time.Duration(len(rows)/rowsPerPage) * minPause
	a := newArchive(t, rows, rowsPerPage, -1)
	for _, hasBookmark := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := follower(t, network, has, a)
			b := s.mirror.openBookmark(s.mirror.sources[0])
			b.setRescan(bubbleStart.AddDate(0, -1, 0))
			if err := b.save(); err != nil {
				t.Fatal(err)
			}
			if !hasBookmark {
				s.mirror.bookmarkDir = t.TempDir()
			}
			runFor(t, s, pass/10)
			expectStored(t, s, len(rows))
		})
	}
}

// Each run is stopped in the pause after its first chunk.
func TestAddedSourceIsReadOnceAcrossRestarts(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart.AddDate(0, -2, 0), time.Minute, 130, 3)
	a := newArchive(t, rows, 5, -1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, slices.Concat(rows[:370], rows[371:]))
		addSource(s, a)
		for run := range 4 {
			if got, want := logsCopied(t, s, 50*time.Millisecond), run == 3; got != want {
				t.Fatalf("run %d: logged history copied = %t, want %t", run, got, want)
			}
		}
		expectStored(t, s, len(rows))
		before := a.rowsSent()
		if !logsCopied(t, s, time.Second) || a.rowsSent()-before > 6 {
			t.Errorf("a restart read %d rows, want the first and last round and history copied", a.rowsSent()-before)
		}
	})
}

func TestBookmarkDoesNotHideUnreadRows(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart.AddDate(0, -2, 0), time.Minute, 20, 1)
	a := newArchive(t, rows, 5, -1)
	for name, prepare := range map[string]func(*testing.T, *service){
		"another database": func(_ *testing.T, s *service) { s.mirror.databaseID = "another" },
		"damaged file": func(t *testing.T, s *service) {
			t.Helper()
			if err := os.Truncate(s.mirror.openBookmark(s.mirror.sources[0]).path, 20); err != nil {
				t.Fatal(err)
			}
		},
		"unwritable directory": func(_ *testing.T, s *service) {
			s.mirror.bookmarkDir = s.mirror.openBookmark(s.mirror.sources[0]).path
		},
		"--since was later": func(t *testing.T, s *service) {
			t.Helper()
			s.mirror.bookmarkDir, s.mirror.Since = t.TempDir(), global.RFC3339(rows[5].RoundTime.Time)
			runFor(t, s, time.Second)
			s.mirror.Since = ""
		},
		"the roster was wrong": func(t *testing.T, s *service) {
			t.Helper()
			s.mirror.bookmarkDir, s.mirror.policy = t.TempDir(), storetest.NewNetwork(t, "acme", 1, 1).Policy
			runFor(t, s, time.Second)
			s.mirror.policy = network.Policy
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := follower(t, network, slices.Concat(rows[:10], rows[11:]), a)
				prepare(t, s)
				expectStored(t, s, len(rows)-1)
				runFor(t, s, time.Second)
				expectStored(t, s, len(rows))
			})
		})
	}
}

func TestRestartRereadsOnlyTheRoundOfAnInvalidRow(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart.AddDate(0, -2, 0), time.Minute, 50, 1)
	rows[20].SignData = rows[21].SignData
	a := newArchive(t, rows, 5, -1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, nil)
		addSource(s, a)
		runFor(t, s, time.Second)
		expectStored(t, s, len(rows)-1)
		before := a.rowsSent()
		runFor(t, s, time.Second)
		if got := a.rowsSent() - before; got > 3 {
			t.Errorf("a restart read %d rows, want at most the first, the last and the invalid one", got)
		}
	})
}

func TestRosterChangeRereadsSkippedRows(t *testing.T) {
	t.Parallel()
	network, rows := historyUntil(t, bubbleStart.AddDate(0, -2, 0), time.Minute, 20, 1)
	a := newArchive(t, rows, 5, -1)
	synctest.Test(t, func(t *testing.T) {
		s := follower(t, network, rows[19:], a)
		s.mirror.policy = storetest.NewNetwork(t, "acme", 1, 1).Policy
		var scans sync.WaitGroup
		defer scans.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		followers := s.mirror.startScans(ctx, s, scans.Go)
		<-time.After(time.Second)
		synctest.Wait()
		expectStored(t, s, 1)
		s.mirror.policy = network.Policy
		global.Notify(followers[0].rosterChanged)
		<-time.After(time.Second)
		expectStored(t, s, len(rows))
	})
}

func TestPeriodsAreBoundedAndLoseNoRound(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	var exact, bounded periods
	var want [5000]bool
	for range 2000 {
		from, add := random.Int64N(int64(len(want))-10), random.IntN(2) == 0
		p := period{from, from + random.Int64N(10)}
		if add {
			exact, bounded = exact.with(p), bounded.with(p).bounded()
		} else {
			exact, bounded = exact.without(p), bounded.without(p).bounded()
		}
		for round := p.From; round < p.To; round++ {
			want[round] = add
		}
	}
	if len(exact) <= maxPeriods || len(bounded) > maxPeriods {
		t.Fatalf("%d periods were bounded to %d, want the limit of %d to apply", len(exact), len(bounded), maxPeriods)
	}
	for round := range int64(len(want)) {
		covers := func(p period) bool { return p.From <= round && round < p.To }
		if got := slices.ContainsFunc(exact, covers); got != want[round] {
			t.Fatalf("round %d is in the set: %t, want %t", round, got, want[round])
		}
		if want[round] && !slices.ContainsFunc(bounded, covers) {
			t.Fatalf("round %d is missing from the bounded set", round)
		}
	}
}
