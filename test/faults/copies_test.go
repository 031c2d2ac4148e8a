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

// startQuickRounds starts a network with rounds of a second, and lets it settle until a round begins.
func startQuickRounds(n *simulation.Network) {
	n.Log = slog.LevelError
	n.Settings.FetchPriceInterval = time.Second
	n.Settings.SettlePeriod = 5 * time.Second
	n.Settings.FlushInterval = 5 * time.Second
	n.StartAll()
	simulation.Pass(8 * time.Second)
	n.NextRound()
}

// duplicates returns how many copies of known messages the nodes have received.
func duplicates(n *simulation.Network) (sum int) {
	for _, node := range n.Nodes {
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

// TestCopies: messages are passed on wherever that may help, and only there.
func TestCopies(t *testing.T) { //nolint:paralleltest // see simulation.Run
	near := func(n *simulation.Network) { n.Links.Near() }
	for name, c := range map[string]struct { //nolint:paralleltest // as above
		setup  func(n *simulation.Network)
		copies bool
	}{
		"near":           {near, false},
		"across regions": {func(*simulation.Network) {}, true},
		"near, with a peer that is no member": {func(n *simulation.Network) {
			near(n)
			n.CountMessages()
		}, true},
		"near, without a connection": {func(n *simulation.Network) {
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
						t.Errorf("%d copies in a round, want some: %t", copies, c.copies)
					}
				}
			})
		})
	}
}

// TestLostWithoutCopies breaks connections without a sign, while no node passes messages on. Each round must
// still get its certificate, and each node must have it just after the round.
func TestLostWithoutCopies(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, cut := range map[string]func(from, to int) bool{ //nolint:paralleltest // as above
		"one connection": func(from, to int) bool { return from+to == 1 },
		"one direction":  func(from, to int) bool { return from == 0 && to == 1 },
		"a ring is left": func(from, to int) bool { return from/2 == to/2 },
		"a star is left": func(from, to int) bool { return from != 0 && to != 0 },
		"a line is left": func(from, to int) bool { return from-to != 1 && to-from != 1 },
	} {
		for offset := range offsets() { // each has another proposer first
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

// wantEachRoundOnEachNode follows the running round and some further ones.
func wantEachRoundOnEachNode(n *simulation.Network) {
	n.T.Helper()
	for range 12 {
		round := consensus.Round(time.Now().Unix())
		n.NextRound()
		if !anyCertificate(n, round) {
			n.T.Errorf("round %d has no certificate at its end", round)
		}
		simulation.Pass(100 * time.Millisecond)
		for _, node := range n.Nodes {
			if len(node.Certificates(round)) == 0 {
				n.T.Errorf("node %d lacks round %d after its end", node.Number, round)
			}
		}
	}
}

func anyCertificate(n *simulation.Network, round consensus.Round) bool {
	has := func(node *simulation.Node) bool { return len(node.Certificates(round)) > 0 }
	return slices.ContainsFunc(n.Nodes, has)
}
