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

// These tests cover roster changes that go wrong, or happen under unusual conditions.

func raisedQuorum() change { return changes()[3] }

// A node that joined today must serve yesterday's prices like the others, although one of their signers has left
// since.
func TestNewMemberServesPricesSignedByFormerMember(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		c := replacement()
		c.start(n)
		n.Nodes[1].Stop() // so each row needs the signature of the member that leaves
		simulation.Pass(2 * time.Minute)
		n.StopAll()
		yesterday := n.Rows()
		if len(yesterday) < 10*len(n.Settings.Pairs) {
			n.T.Fatalf("got %d rows, want at least %d", len(yesterday), 10*len(n.Settings.Pairs))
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
					n.T.Fatalf("node %d at %v: got row %s of %v (error: %v), want row %s",
						node.Number, want.RoundTime, got.ID, got.RoundTime, err, want.ID)
				}
			}
		}
		wantCaughtUp(n, n.Nodes[4])
	})
}

// The thief keeps running a node with the old roster. From the next round on, the stolen key's observations and
// signatures must not count.
func TestRemovedKeyStopsCountingInNextRound(t *testing.T) { //nolint:paralleltest // see simulation.Run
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
				n.T.Errorf("the row of %v has %d observers and signatures %v, want none from the stolen key",
					row.RoundTime, row.Observers, row.SignData)
			}
		}
		wantDisconnected(n, thief)
	})
}

// After each restart, a node with an outdated roster doesn't yet know that it is outdated. The audit would find any
// invalid rows that it writes.
func TestRestartsWithStaleRosterStoreNoInvalidRows(t *testing.T) { //nolint:paralleltest // see simulation.Run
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

// The removed member never gets the new roster. It loses all its peers, and must still report the roster as the
// cause.
func TestRemovedMemberWithStaleRosterKeepsWarning(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		c := replacement()
		c.start(n)
		late := n.Nodes[3]
		c.announce(n, late)
		wantAlarms(n, n.Nodes, 2*time.Minute, "roster", late)
		wantAlarms(n, n.Nodes, 10*time.Second, "roster", late) // by now, the last heartbeats that it received are old
	})
}

// A node with a plain signer list works with nodes that have an equivalent roster file. After a change, its roster is
// outdated until it gets the file.
func TestSignerListWorksUntilRosterChanges(t *testing.T) { //nolint:paralleltest // see simulation.Run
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

// All nodes get the new roster after they have signed the round, but before they store it. They must sign it again
// with the new quorum.
func TestRosterChangeMidRoundSignsRoundAgain(t *testing.T) { //nolint:paralleltest // see simulation.Run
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
			n.T.Errorf("the latest price is from %v, with %d signers (error: %v), want one from before %v",
				latest.RoundTime, latest.Signers, err, round.Start())
		}
		wantAllRounds(n, round)
	})
}

// All nodes get another network's roster while prices are pending, and then restart. Once the correct file is back,
// those prices must be stored.
func TestPendingPricesSurviveWrongRosterFile(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		n.Settings.FetchPriceInterval = 3 * time.Second
		n.Settings.SettlePeriod = 4 * time.Minute
		correct := change{members: 4, quorum: 3}.roster(n, time.Time{})
		copyToAll(n, correct)
		n.StartAll()
		simulation.Pass(2 * time.Minute)

		copyToAll(n, fmt.Sprintf("quorum=1\n%s\n", signing.Address{1}))
		simulation.Pass(5 * time.Minute)
		n.StopAll()
		n.StartAll()
		if _, err := n.Nodes[0].Latest(""); err == nil || len(n.Rows()) > 0 {
			n.T.Errorf("with the wrong roster, got %d rows and the error %v from Latest, want no rows and an error", len(n.Rows()), err)
		}
		copyToAll(n, correct)
		simulation.Pass(time.Minute)
		if rows := len(n.Rows()); rows < 39 { // the audit checks each of them
			n.T.Errorf("got %d rows for 40 rounds, want at least 39", rows)
		}
	})
}

// A malformed file must cause a warning that names the line, and have no other effect.
func TestMalformedRosterFileOnlyWarns(t *testing.T) { //nolint:paralleltest // see simulation.Run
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
			n.T.Errorf("roster check = %+v, want a warning about line 2", checkOf(n.Nodes[0], "roster"))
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
