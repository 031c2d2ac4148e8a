//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// These tests show changes of the roster that do not go by the book.

func raisedQuorum() change { return changes()[3] }

// A node that joined today answers for yesterday as the others do, though a member has left since.
func TestRosterNewcomerKnowsThePast(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		c := replacement()
		c.start(n)
		n.Nodes[1].Stop() // so each row needs the signature of the member that leaves
		simulation.Pass(2 * time.Minute)
		n.StopAll()
		yesterday := n.Rows()
		if len(yesterday) < 10*len(n.Settings.Pairs) {
			n.T.Fatalf("only %d rows", len(yesterday))
		}
		simulation.Pass(23 * time.Hour)

		file := c.roster(n, time.Now().Add(-time.Hour))
		n.SetRoster(file)
		today := []*simulation.Node{n.Nodes[0], n.Nodes[2], n.Nodes[4]}
		for _, node := range today {
			node.CopyRoster(file)
			node.Start()
		}
		for _, node := range today {
			for _, want := range yesterday {
				got, err := node.PriceAt(n.T.Context(), want.Pair, want.RoundTime.Add(time.Second))
				if err != nil || got.ID != want.ID {
					n.T.Fatalf("node %d at %v: the row of %v, %v", node.Number, want.RoundTime, got.RoundTime, err)
				}
			}
		}
		wantCaughtUp(n, n.Nodes[4])
	})
}

// The thief of a key goes on by the old roster. Nothing of that key counts from the next round on.
func TestRosterStolenKey(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		c := change{members: 4, quorum: 3, after: 3, leaves: true}
		c.start(n)
		last := n.NextRound()
		file := c.roster(n, time.Now().Add(time.Second))
		n.SetRoster(file)
		for _, node := range n.Nodes[:3] {
			node.CopyRoster(file)
		}
		wantAlarms(n, n.Nodes[:3], 2*time.Minute, "", nil)
		wantAllRounds(n, last)
		thief := n.Nodes[3]
		for _, row := range n.Rows() {
			byThief := func(a consensus.Attestation) bool { return a.Signer == thief.Signer() }
			if row.Round() > last && (row.Observers > 3 || slices.ContainsFunc(row.SignData, byThief)) {
				n.T.Errorf("the stolen key counts in the round of %v", row.RoundTime)
			}
		}
		wantShutOut(n, thief)
	})
}

// A late node that starts again has not heard yet that it is late. The audit finds its rows.
func TestRosterLateNodeRestarts(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		c := raisedQuorum()
		c.start(n)
		late := n.Nodes[1]
		c.announce(n, late)
		simulation.Pass(time.Minute)
		first := n.NextRound()
		for i := range 15 {
			n.NextRound()
			simulation.Pass(time.Duration(i) * time.Second)
			late.Stop()
			late.Start()
		}
		wantAllRounds(n, first)
	})
}

// The member that leaves is the late one. It loses all peers, and still knows why.
func TestRosterLateNodeLeaves(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		c := replacement()
		c.start(n)
		late := n.Nodes[3]
		c.announce(n, late)
		wantAlarms(n, n.Nodes, 2*time.Minute, "roster", late)
		wantAlarms(n, n.Nodes, 10*time.Second, "roster", late) // its last heartbeats of the others are old
	})
}

// A node with a plain list works beside nodes whose file says the same. After a change it is a late node.
func TestRosterBesidePlainList(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		c := raisedQuorum()
		n.Settings.MinimumSignerCount = c.quorum
		plain := n.Nodes[1]
		c.start(n, plain)
		first := n.NextRound()
		wantAlarms(n, n.Nodes, time.Minute, "", nil)
		file := c.announce(n, plain)
		wantAlarms(n, n.Nodes, 4*time.Minute, "roster", plain)
		plain.Stop()
		plain.CopyRoster(file)
		plain.Start()
		wantCaughtUp(n, plain)
		wantAllRounds(n, first)
	})
}

// All nodes get the file after they have signed the round, but before they store it. They sign it again.
func TestRosterComesInTheRound(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		c := raisedQuorum()
		n.Log = slog.LevelWarn
		n.Settings.FetchPriceInterval = 2 * time.Minute
		copyToAll(n, c.roster(n, time.Time{}))
		n.StartAll()
		round := n.NextRound()
		simulation.Pass(5 * time.Second)
		file := c.roster(n, round.Start())
		n.SetRoster(file)
		copyToAll(n, file)
		simulation.Pass(12 * time.Second)
		if latest, err := n.Nodes[0].Latest(""); err != nil || latest.Proof.Round() >= round {
			n.T.Errorf("the latest price is that of %v, with %d signers: %v", latest.RoundTime, latest.Signers, err)
		}
		wantAllRounds(n, round)
	})
}

// All nodes get the roster of another network while prices wait, and restart. The right file saves them.
func TestRosterWrongFile(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		n.Settings.FetchPriceInterval = 3 * time.Second
		n.Settings.SettlePeriod = 4 * time.Minute
		right := change{members: 4, quorum: 3}.roster(n, time.Time{})
		copyToAll(n, right)
		n.StartAll()
		simulation.Pass(2 * time.Minute)

		copyToAll(n, fmt.Sprintf("quorum=1\n%s\n", signing.Address{1}))
		simulation.Pass(5 * time.Minute)
		n.StopAll()
		n.StartAll()
		if _, err := n.Nodes[0].Latest(""); err == nil || len(n.Rows()) > 0 {
			n.T.Errorf("prices count against the roster: %d rows, %v", len(n.Rows()), err)
		}
		copyToAll(n, right)
		simulation.Pass(time.Minute)
		if rows := len(n.Rows()); rows < 39 { // the audit checks each of them
			n.T.Errorf("%d rows of 40 rounds", rows)
		}
	})
}

// A broken file changes nothing but one warning.
func TestRosterBrokenFile(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		c := change{members: 4, quorum: 3}
		c.start(n)
		first := n.NextRound()
		copyToAll(n, "quorum=3\n0x12")
		simulation.Pass(time.Minute)
		warns := func(check health.Check) bool {
			return check.Name == "roster" && check.State == health.Warning && strings.Contains(check.Detail, "line 2")
		}
		if !slices.ContainsFunc(n.Nodes[0].Checks(), warns) {
			n.T.Error("no warning names the line")
		}
		copyToAll(n, c.roster(n, time.Time{}))
		simulation.Pass(20 * time.Second)
		wantAlarms(n, n.Nodes, 10*time.Second, "", nil)
		wantAllRounds(n, first)
	})
}

func copyToAll(n *simulation.Network, file string) {
	for _, node := range n.Nodes {
		node.CopyRoster(file)
	}
}
