package node_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store/stagger"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
	"github.com/gossip-price/gossip-price/test/skip"
)

// A hash picks the writer, so one member may write many windows in a row. The others must still see the rows.
func TestNodesWithoutWriteTurnSeeStoredRows(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	const windows = 8
	simulate(t, 4, func(t *testing.T, s network) {
		round := s.roundWithOneWriter(windows)
		pass(time.Until(round))
		s.StartAll()

		s.wantNoBacklog((windows + 1) * s.Settings.FlushInterval)
		if seen := s.countNodesThatSawRows(); seen != 4 {
			t.Errorf("%d nodes have seen rows, want 4", seen)
		}
	})
}

// A pair that is signed in a later attempt makes its round incomplete in the database again. The round's first
// price was stored long before, and must not count as overdue.
func TestLatePairRaisesNoBacklogAlert(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	const rounds = 3
	simulate(t, 4, func(_ *testing.T, s network) {
		s.Settings.FetchPriceInterval = 10 * time.Minute
		s.SetPairs(2)
		s.Feed = func(_ int, round consensus.Round, pair price.Pair) string {
			if pair == s.Settings.Pairs[1] && time.Since(round.Start()) < 4*time.Minute {
				return ""
			}
			return "3000.25"
		}
		s.StartAll()
		s.wantNoBacklog(rounds * s.Settings.FetchPriceInterval)
		s.wantRows(2 * rounds)
	})
}

// The first row is tampered with after its writer has seen it, so the writer still claims that it is stored. Every
// other node finds the invalid row in its own turn, and must then warn.
func TestBacklogWarnsOfInvalidRowDespiteWritersClaim(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 4, func(t *testing.T, s network) {
		s.StartAll()
		pass(45 * time.Second) // the first row is stored, and no other node has read it yet
		if seen := s.countNodesThatSawRows(); seen != 1 {
			t.Fatalf("%d nodes have seen the first row, want only its writer", seen)
		}
		s.exec("UPDATE prices SET price = '1'")
		pass(20 * time.Minute) // every node has had a turn, and the price is overdue

		alerts := 0
		for _, n := range s.Nodes {
			if backlogCheck(n).State != health.OK {
				alerts++
			}
		}
		if alerts != 3 {
			t.Errorf("%d nodes warn about the backlog, want 3 (all but the writer)", alerts)
		}
		s.exec("DELETE FROM prices WHERE price = '1'") // the simulation audits the rows
	})
}

// wantNoBacklog lets time pass, and fails as soon as any node's backlog check is not ok.
func (n network) wantNoBacklog(during time.Duration) {
	n.T.Helper()
	for end := time.Now().Add(during); time.Now().Before(end); pass(time.Second) {
		for _, member := range n.Nodes {
			if c := backlogCheck(member); c.State != health.OK {
				n.T.Fatalf("node %d, with %d rows stored: backlog check says %q, want ok", member.Number, len(n.Rows()), c.Detail)
			}
		}
	}
}

func backlogCheck(n *simulation.Node) health.Check {
	checks := n.Checks()
	return checks[slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == "backlog" })]
}

// countNodesThatSawRows counts the nodes that have seen rows in the database themselves.
func (n network) countNodesThatSawRows() (count int) {
	for _, member := range n.Nodes {
		if len(member.Events(node.Stored)) > 0 {
			count++
		}
	}
	return count
}

// roundWithOneWriter returns the start of a round in which the first node begins a run of write turns. The run
// lasts the given number of flush windows, starting with the round's second.
func (n network) roundWithOneWriter(windows int) time.Time {
	first := stagger.Schedule{Policy: n.Policy(), Self: n.Settings.Signers[0]}
	flush := n.Settings.FlushInterval
	hasAllTurns := func(round time.Time) bool {
		for i := range windows {
			window := round.Add(time.Duration(i+1) * flush)
			if first.WriteDelay(window, flush, flush) > 0 { // only the lowest hash has no delay
				return false
			}
		}
		return true
	}
	round := time.Now()
	for !hasAllTurns(round) {
		round = round.Add(n.Settings.FetchPriceInterval)
	}
	return round
}
