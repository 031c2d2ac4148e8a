package node_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/members"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// A hash picks the writer, so one member may write many windows in a row. The others must see the rows anyway.
func TestBacklogWithoutTurn(t *testing.T) { //nolint:paralleltest // see simulate
	const windows = 8
	simulate(t, 4, func(t *testing.T, s network) {
		round := s.roundWithOneWriter(windows)
		pass(time.Until(round))
		s.StartAll()

		s.wantNoBacklog((windows + 1) * s.Settings.FlushInterval)
		if seen := s.countNodesThatSawRows(); seen != 4 {
			t.Errorf("%d nodes have seen rows, want all", seen)
		}
	})
}

// A pair that is signed in a later attempt makes its round incomplete in the store again.
// That must not make the round's first price late, which was stored long before.
func TestBacklogWithLatePair(t *testing.T) { //nolint:paralleltest // see simulate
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

// The first row is falsified after its writer has seen it, so the writer still says that it is stored.
// Each other node finds the false row in its own turn, and must then warn.
func TestBacklogDistrustsOneMember(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 4, func(t *testing.T, s network) {
		s.StartAll()
		pass(70 * time.Second) // the first row is written, and no second turn has read it
		if seen := s.countNodesThatSawRows(); seen != 1 {
			t.Fatalf("%d nodes have seen the first row, want its writer", seen)
		}
		s.exec("UPDATE prices SET price = '1'")
		pass(20 * time.Minute) // each node has had a turn, and the price is late

		alarms := 0
		for _, n := range s.Nodes {
			if backlogCheck(n).State != health.OK {
				alarms++
			}
		}
		if alarms != 3 {
			t.Errorf("%d nodes warn of the backlog, want all but the writer", alarms)
		}
		s.exec("DELETE FROM prices WHERE price = '1'") // the simulation audits the rows
	})
}

// wantNoBacklog lets time pass, and fails as soon as a node's check backlog has an alarm.
func (n network) wantNoBacklog(during time.Duration) {
	n.T.Helper()
	for end := time.Now().Add(during); time.Now().Before(end); pass(time.Second) {
		for _, member := range n.Nodes {
			if c := backlogCheck(member); c.State != health.OK {
				n.T.Fatalf("node %d, with %d rows stored: %s", member.Number, len(n.Rows()), c.Detail)
			}
		}
	}
}

func backlogCheck(n *simulation.Node) health.Check {
	checks := n.Checks()
	return checks[slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == "backlog" })]
}

// countNodesThatSawRows counts the nodes that have seen rows in the price store themselves.
func (n network) countNodesThatSawRows() (count int) {
	for _, member := range n.Nodes {
		if len(member.Events(node.Stored)) > 0 {
			count++
		}
	}
	return count
}

// roundWithOneWriter returns the start of a round after which the first node has all turns for a while.
// windows is the number of those turns. They begin with the round's second flush window.
func (n network) roundWithOneWriter(windows int) time.Time {
	first := members.New(n.Policy(), n.Settings.Signers[0])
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
