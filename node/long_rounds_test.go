//go:build !race

// These tests spend up to hours of virtual time between rounds, which is slow with the race detector. Tests with
// shorter rounds run the same goroutines under it.

package node_test

import (
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/skip"
)

// With a deviation threshold, a row is stored when the price moves and after each GP_HEARTBEAT. Every node treats
// the rounds in between as healthy, even across restarts.
func TestQuietRoundsStoreNothingAndStayHealthy(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 4, func(t *testing.T, s network) {
		s.Settings.DeviationThreshold = 5_000
		var seen atomic.Pointer[string]
		seen.Store(new("3280.25"))
		s.Feed = func(int, consensus.Round, price.Pair) string { return *seen.Load() }
		interval := s.Settings.FetchPriceInterval
		s.NextRound()
		s.StartAll()
		pass(10 * interval) // most of them quiet
		for _, n := range s.Nodes {
			observed := 0
			for _, e := range n.Events(node.Observed) {
				observed += len(e.Quotes)
			}
			if observed != 10 && observed != 11 { // once per round, not per attempt; the last round has just begun
				t.Errorf("node %d observed %d times in ten rounds, want 10 or 11", n.Number, observed)
			}
			if failing := n.Ready(); len(failing) > 0 {
				t.Errorf("node %d: failing checks = %+v, want none", n.Number, failing)
			}
			latest, err := n.Latest("")
			if err != nil || latest.Stale || !latest.Stored {
				t.Errorf("node %d: Latest = %+v, %v; want a fresh, stored price", n.Number, latest, err)
			}
			for step, age := range ages(t, n) {
				if age > 3*interval {
					t.Errorf("node %d: the last %s price is %s old, want at most three rounds (the alert threshold)",
						n.Number, step, age)
				}
			}
			rounds, err := n.Rounds(t.Context(), history.Query{Limit: 3})
			check(t, err)
			if p := rounds[2].Prices[0]; p.State != history.Quiet {
				t.Errorf("node %d: got %+v, want a quiet price", n.Number, p)
			}
		}
		s.wantMissed(0, s.Nodes...)
		s.wantRows(1)
		s.StopAll() // in the middle of a round
		pass(interval + 40*time.Second)
		s.StartAll()
		pass(3 * interval)
		s.Nodes[0].Stop() // this node also loses its journal
		check(t, os.RemoveAll(s.Nodes[0].Folder()))
		pass(5 * time.Second)
		before := len(s.Nodes[0].Events(node.Observed))
		s.Nodes[0].Start()
		pass(time.Minute) // the others have already seen that nothing moved in this round
		if latest, err := s.Nodes[0].Latest(""); err != nil || latest.Stale {
			t.Errorf("after a restart: Latest = %+v, %v; want a fresh price", latest, err)
		}
		pass(3*interval - time.Minute)
		if observed := len(s.Nodes[0].Events(node.Observed)) - before; observed != 5 {
			t.Errorf("observed %d times, want once in each of four rounds, and once more for the extra price", observed)
		}
		s.wantRows(2) // a lost data directory costs one price (rule 7.7)
		seen.Store(new("3300"))
		s.NextRound()
		pass(90 * time.Second)
		s.wantRows(3)
		pass(time.Hour + interval)
		s.wantRows(4)
		s.wantMissed(0, s.Nodes...)
	})
}

func TestQuietRoundBecomesFinal(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	for name, test := range map[string]struct { //nolint:paralleltest // see simulate
		nodes, down       int
		removed, noPrices bool
	}{
		"single node":      {nodes: 1},
		"one of four down": {nodes: 4, down: 1},
		"six members":      {nodes: 6},
		"removed pair":     {nodes: 3, removed: true},
		"no prices":        {nodes: 3, noPrices: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, test.nodes, func(t *testing.T, s network) {
				s.Settings.DeviationThreshold, s.Settings.FetchPriceInterval = 5_000, 10*time.Minute
				first := s.NextRound()
				s.Feed = func(_ int, round consensus.Round, _ price.Pair) string {
					if test.noPrices && round > first {
						return ""
					}
					return "3200"
				}
				for _, n := range s.Nodes[:test.nodes-test.down] {
					n.Start()
				}
				pass(3 * time.Minute)
				wantFinal(t, s.Nodes[0], first, first, 0)
				if test.removed {
					s.StopAll()
					s.Settings.Pairs = []price.Pair{"BTC-USD"}
					s.StartAll()
				}
				quiet := s.NextRound()
				s.NextRound()
				pass(s.Settings.ClockSkew)
				wantNotFinal(t, s.Nodes[0], quiet, "while the round can be signed")
				wantFinal(t, s.Nodes[0], quiet, first, 70*time.Second)
			})
		})
	}
}

func TestDefaultRoundsAreSignedDespiteHangingSource(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulateHangingSource(t, 10*time.Minute)
}
