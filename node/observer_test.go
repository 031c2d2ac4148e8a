package node_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/test/skip"
)

// When a node gives up on a hanging source, the prices that it already has are signed in the same attempt, however
// short the rounds are. A clock change during a fetch costs only that fetch.
func TestRoundsAreSignedDespiteHangingSource(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	for _, interval := range []time.Duration{3 * time.Second, 15 * time.Second} { //nolint:paralleltest // see simulate
		t.Run(interval.String(), func(t *testing.T) { simulateHangingSource(t, interval) })
	}
}

func simulateHangingSource(t *testing.T, interval time.Duration) {
	simulate(t, 4, func(t *testing.T, s network) {
		s.Settings.FetchPriceInterval = interval
		for _, n := range s.Nodes {
			n.Late.Store(true)
		}
		s.StartAll()
		pass(10 * time.Second) // the nodes discover each other
		s.NextRound()
		before := len(certificates(s.Nodes[0]))
		pass(2*interval + min(interval, 30*time.Second)*99/100)
		if got := len(certificates(s.Nodes[0])) - before; got != 3 {
			t.Errorf("%d certificates in three rounds, want 3", got)
		}
		for _, ahead := range []time.Duration{-99 * time.Hour, 0} {
			s.NextRound()
			pass(min(interval, 30*time.Second) / 2)
			for _, n := range s.Nodes {
				n.Ahead.Store(int64(ahead))
			}
			before = len(certificates(s.Nodes[0]))
			pass(2*interval + min(interval, 30*time.Second))
			if got := len(certificates(s.Nodes[0])) - before; got < 1 {
				t.Errorf("%d certificates after the clock offset changed to %s, want at least 1", got, ahead)
			}
		}
	})
}

// hangingSource never returns a price. It reports each fetch that has ended.
type hangingSource chan struct{}

func (s hangingSource) Fetch(ctx context.Context, _ []price.Pair, _ func(price.Quote)) error {
	<-ctx.Done()
	global.Notify(s)
	return ctx.Err()
}

// A node that starts just before a round ends doesn't blame the source for the time that it didn't have. It does
// report the failure of the next round's fetch.
func TestStartAtEndOfRoundDoesNotBlameSource(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	cfg := processConfig(t.TempDir())
	cfg.MinimumSignerCount, cfg.FetchPriceInterval = 1, 2*time.Second
	end := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	var clock atomic.Pointer[time.Time]
	clock.Store(new(end.Add(-100 * time.Millisecond)))
	var log logBuffer
	source := make(hangingSource, 1)
	n, err := node.New(t.Context(), cfg, node.Parts{
		Log: slog.New(slog.NewTextHandler(&log, nil)), Now: func() time.Time { return *clock.Load() }, Source: source,
	})
	check(t, err)
	stopped := make(chan error, 1)
	go func() { stopped <- n.Run(t.Context()) }()
	t.Cleanup(func() { check(t, <-stopped) })
	<-source
	clock.Store(&end)
	if round := log.wait(t, `msg="prices missing".* round_time=(\S+)`); !strings.HasPrefix(round, "2026-01-02T12:00:00") {
		t.Errorf("the first warning is about round %s, want 2026-01-02T12:00:00", round)
	}
}
