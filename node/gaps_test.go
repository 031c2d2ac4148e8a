package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
	"github.com/gossip-price/gossip-price/test/skip"
)

// runAfter stops the network for a pause, which takes no real time, and then runs some nodes for two rounds.
func (n network) runAfter(pause time.Duration, nodes []*simulation.Node) {
	n.StopAll()
	pass(pause)
	n.NextRound()
	for _, member := range nodes {
		member.Start()
	}
	pass(3*time.Minute + 50*time.Second)
}

func wantHistory(t *testing.T, n *simulation.Node, want health.State, when string) health.Check {
	t.Helper()
	checks := n.Checks()
	got := checks[slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == "history" })]
	if got.State != want {
		t.Errorf("%s: node %d has the check %+v, want %s", when, n.Number, got, want)
	}
	return got
}

func TestGapIsReportedUntilItIsFilled(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 5, func(t *testing.T, s network) {
		away := s.Nodes[4]
		away.UseOwnDatabase()
		s.runAfter(0, s.Nodes)
		last := global.RFC3339(away.Rows()[0].RoundTime.Time)
		s.runAfter(time.Hour, s.Nodes[:3])
		s.runAfter(29*time.Hour, s.Nodes[3:]) // its only peer was away too, and can't rule out a gap
		s.StartAll()
		pass(4 * time.Minute)
		report := wantHistory(t, away, health.Warning, "after 30 hours")
		if !strings.Contains(report.Remedy, "--network sim --since "+last) {
			t.Errorf("remedy = %q, want a command that copies the rounds since %s", report.Remedy, last)
		}
		if failing := away.Ready(); len(failing) > 0 {
			t.Errorf("failing checks = %v, want none", failing)
		}
		wantHistory(t, s.Nodes[3], health.OK, "with a shared database")

		s.runAfter(72*time.Hour, s.Nodes)
		wantHistory(t, away, health.Warning, "after a restart, when no journal has the rounds")

		own, err := store.Open(t.Context(), "sqlite:"+away.Folder()+"-prices.db")
		check(t, err)
		defer own.Close()
		_, err = own.Insert(t.Context(), s.Rows())
		check(t, err)
		pass(time.Minute)
		wantHistory(t, away, health.OK, "after the copy")
	})
}

// With short rounds, the search skips through the journal, and must not skip the absence that follows.
func TestGapIsFoundAfterAFullJournal(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 2, func(t *testing.T, s network) {
		s.Settings.FetchPriceInterval, s.Settings.MinimumSignerCount = 30*time.Second, 1
		away := s.Nodes[1]
		away.UseOwnDatabase()
		s.StartAll()
		pass(35 * time.Minute)
		s.runAfter(time.Hour, s.Nodes[:1])
		s.runAfter(29*time.Hour, s.Nodes)
		wantHistory(t, away, health.Warning, "after 30 hours")
	})
}

// To a journal, a halt of every pair looks like this outage.
func TestOutageAndNewMemberAreNoGaps(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 4, func(t *testing.T, s network) {
		s.Nodes[2].UseOwnDatabase()
		s.Nodes[3].UseOwnDatabase()
		s.runAfter(0, s.Nodes[:3])
		s.runAfter(30*time.Hour, s.Nodes)
		for _, n := range s.Nodes {
			wantHistory(t, n, health.OK, "after the outage")
		}
	})
}

// The rows that a node missed are deleted from the shared database, and later the older ones too.
func TestPrunedHistoryIsNoGap(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 4, func(t *testing.T, s network) {
		s.runAfter(0, s.Nodes)
		s.runAfter(time.Hour, s.Nodes[:3])
		s.runAfter(29*time.Hour, s.Nodes[:3])
		s.exec(`CREATE TABLE backup AS SELECT * FROM prices;
			DELETE FROM prices WHERE round_time BETWEEN '2000-01-01T01' AND '2000-01-02'`)
		s.runAfter(0, s.Nodes)
		wantHistory(t, s.Nodes[3], health.Warning, "before pruning")
		s.exec("DELETE FROM prices WHERE round_time < '2000-01-02'")
		pass(time.Minute)
		wantHistory(t, s.Nodes[3], health.OK, "after pruning")
		s.exec("INSERT OR IGNORE INTO prices SELECT * FROM backup") // for the simulation's audit
	})
}
