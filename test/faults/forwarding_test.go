//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// startQuickRounds starts a network with one-second rounds, lets it settle, and waits for a round to begin.
func startQuickRounds(n *simulation.Network) {
	n.Log = slog.LevelError
	n.Settings.FetchPriceInterval = time.Second
	n.Settings.SettlePeriod = 5 * time.Second
	n.Settings.FlushInterval = 5 * time.Second
	n.StartAll()
	simulation.Pass(8 * time.Second)
	n.NextRound()
}

// duplicates returns the total number of duplicate messages that the nodes have received.
func duplicates(n *simulation.Network) (sum int) {
	for _, node := range n.Nodes {
		if node.Metrics == nil { // it is faulty, or has never run
			continue
		}
		families, err := node.Metrics.Gather()
		if err != nil {
			n.T.Fatal(err)
		}
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if family.GetName() == "gossip_price_messages_total" && m.GetLabel()[0].GetValue() == "duplicate" {
					sum += int(m.GetCounter().GetValue())
				}
			}
		}
	}
	return sum
}

// Nodes skip forwarding only if all peers are members that are directly connected to each other, and rounds don't
// stall. Forwarding shows up as duplicate messages.
func TestMessagesAreForwardedOnlyWhenUseful(t *testing.T) { //nolint:paralleltest // see simulation.Run
	near := func(n *simulation.Network) { n.Links.Near() }
	for name, c := range map[string]struct { //nolint:paralleltest // as above
		setup  func(n *simulation.Network)
		copies bool
	}{
		"near":           {near, false},
		"across regions": {func(*simulation.Network) {}, true}, // a one-second round stalls
		"near, with a non-member peer": {func(n *simulation.Network) {
			near(n)
			n.CountMessages()
		}, true},
		"near, with one connection cut": {func(n *simulation.Network) {
			near(n)
			n.Links.Cut(func(from, to int) bool { return from+to == 1 })
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				c.setup(n)
				n.QuickSources = true
				startQuickRounds(n)
				for range 5 { // no heartbeat is due
					before := duplicates(n)
					n.NextRound()
					if copies := duplicates(n) - before; (copies > 0) != c.copies {
						t.Errorf("got %d duplicates in a round, want duplicates = %t", copies, c.copies)
					}
				}
			})
		})
	}
}

// Connections silently drop all traffic while no node forwards messages. Each round must still get its certificate,
// and every node must have it just after the round ends.
func TestRoundsSurviveSilentCutsWithoutForwarding(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, cut := range map[string]func(from, to int) bool{ //nolint:paralleltest // as above
		"one connection": func(from, to int) bool { return from+to == 1 },
		"one direction":  func(from, to int) bool { return from == 0 && to == 1 },
		"a ring is left": func(from, to int) bool { return from/2 == to/2 },
		"a star is left": func(from, to int) bool { return from != 0 && to != 0 },
		"a line is left": func(from, to int) bool { return from-to != 1 && to-from != 1 },
	} {
		for offset := range offsets() { // each offset starts with a different proposer
			t.Run(fmt.Sprint(name, "-", offset), func(t *testing.T) {
				simulation.Run(t, 4, func(n *simulation.Network) {
					n.Links.Near()
					n.QuickSources = true
					simulation.Pass(time.Duration(offset) * time.Second)
					startQuickRounds(n)
					n.Links.Cut(cut)
					wantEachRoundOnEachNode(n)
				})
			})
		}
	}
}

// wantEachRoundOnEachNode checks that every node gets a certificate for the current round and the next eleven.
func wantEachRoundOnEachNode(n *simulation.Network) {
	n.T.Helper()
	for range 12 {
		round := consensus.Round(time.Now().Unix())
		n.NextRound()
		if !anyCertificate(n, round) {
			n.T.Errorf("no node has a certificate at the end of round %d, want at least one", round)
		}
		simulation.Pass(100 * time.Millisecond)
		for _, node := range n.Nodes {
			if len(node.Certificates(round)) == 0 {
				n.T.Errorf("node %d has no certificate 100 ms after the end of round %d, want one", node.Number, round)
			}
		}
	}
}

func anyCertificate(n *simulation.Network, round consensus.Round) bool {
	has := func(node *simulation.Node) bool { return len(node.Certificates(round)) > 0 }
	return slices.ContainsFunc(n.Nodes, has)
}
