//go:build slow

package faults_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// These tests check that a node trusts its own database over what other members claim.

// wantRowsWhenStored fails if one of the first three nodes reports a price as stored before it has a row.
func wantRowsWhenStored(n *simulation.Network, length time.Duration) {
	n.T.Helper()
	reported := map[string]bool{}
	for end := time.Now().Add(length); time.Now().Before(end); simulation.Pass(time.Second) {
		for _, member := range n.Nodes[:3] {
			for _, e := range member.Events(node.Stored) {
				for _, row := range e.Rows {
					reported[fmt.Sprint(row.Pair, row.Round())] = true
				}
			}
		}
		found := 0
		for _, row := range n.Rows() {
			if reported[fmt.Sprint(row.Pair, row.Round())] {
				found++
			}
		}
		if found < len(reported) {
			n.T.Fatalf("%d prices are reported as stored, but only %d of them have a row", len(reported), found)
		}
	}
	if want := len(n.Settings.Pairs) * int(length/n.Settings.FetchPriceInterval-3); len(reported) < want {
		n.T.Errorf("%d prices were reported as stored, want at least %d", len(reported), want)
	}
}

// All nodes are honest, but one doesn't have the new pair yet.
func TestStoredEventsHaveRowsWhilePairsDiffer(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		n.Settings.FetchPriceInterval = 30 * time.Second
		n.Nodes[3].Start()
		n.Settings.Pairs = []price.Pair{"BTC-USD", "ETH-USD"}
		n.StartAll()
		wantRowsWhenStored(n, 10*time.Minute)
	})
}

// A faulty member claims that everything is stored already.
func TestNodeIgnoresFalseClaimOfStoredPrices(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		n.Settings.FetchPriceInterval = 30 * time.Second
		n.Nodes[3].Behaviour = simulation.Lying
		n.Nodes[3].Claims = func(status *wire.Status) {
			for _, member := range n.Nodes[0].Network().Members {
				status.Store = max(status.GetStore(), member.Store)
			}
			status.Stored = uint64(time.Now().Unix())
		}
		n.StartAll()
		wantRowsWhenStored(n, 3*time.Minute)
		n.NextRound()
		simulation.Pass(10 * time.Second)
		if latest, err := n.Nodes[0].Latest(""); err != nil || latest.Stored {
			t.Errorf("a price that is %d ms old has Stored = %t (error: %v), want false", latest.Age, latest.Stored, err)
		}
	})
}

// A non-member's database was restored from a member's dump, so the members claim to be writing to it.
func TestDatabaseRestoredFromDumpKeepsGettingRows(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		n.Settings.FetchPriceInterval = 30 * time.Second
		n.Settings.Signers = n.Settings.Signers[:3]
		for _, member := range n.Nodes[:3] {
			member.Start()
		}
		simulation.Pass(2 * time.Minute)
		customer := n.Nodes[3]
		customer.CopyDatabase()
		customer.Start()
		simulation.Pass(3*time.Minute - time.Second)
		if own, shared := len(customer.Rows()), len(n.Rows()); own < shared-1 || own < 7 { // it may lag by one flush window
			t.Errorf("the copy has %d rows and the members' database %d, want at least 7 and at most one fewer", own, shared)
		}
	})
}

// A fifth member was removed. Node 2 missed that change, and node 3 claims a roster that nobody has. The resulting
// tie outvotes nodes 0 and 1, so no node writes. Node 3 also tries to renew the one-hour grace period, which would
// keep the backlog check from failing.
func TestRosterGracePeriodCannotBeRenewed(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		before := change{members: 4, quorum: 3}.roster(n, time.Time{}) + "0x00000000000000000000000000000000000000aa"
		began := time.Now()
		after := before + " until=" + began.UTC().Format(time.RFC3339) + "\n"
		n.SetRoster(after)
		n.Nodes[0].CopyRoster(after)
		n.Nodes[1].CopyRoster(after)
		n.Nodes[2].CopyRoster(before + "\n")
		periods := n.Settings.Roster.Periods()
		correct := periods[len(periods)-1].Digest
		n.Nodes[3].Behaviour = simulation.Lying
		n.Nodes[3].Claims = func(status *wire.Status) {
			digest := bytes.Repeat([]byte{7}, 32)
			if since := time.Since(began) - 55*time.Minute; since >= 5*time.Second && since < 10*time.Second {
				digest = correct[:]
			}
			status.Roster = &wire.RosterSummary{Running: digest, Last: digest}
			status.Settings["GP_MINIMUMSIGNERCOUNT"] = "4"
		}
		n.StartAll()
		for minutes, alarmed := range [][]*simulation.Node{15: n.Nodes[:2], 75: n.Nodes[:3]} {
			simulation.Pass(time.Until(began.Add(time.Duration(minutes) * time.Minute)))
			for _, member := range alarmed {
				wantCheck(n, member, "backlog", health.Failing, "different roster")
				if member.Report().InRosterGrace || len(n.Rows()) > 0 {
					t.Errorf("after %d minutes, node %d: in grace period = %t with %d rows, want false and 0",
						minutes, member.Number, member.Report().InRosterGrace, len(n.Rows()))
				}
			}
		}
		n.Nodes[3].Stop()
		n.Nodes[2].CopyRoster(after)
	})
}
