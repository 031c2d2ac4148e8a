//go:build slow

package faults_test

import (
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
)

const (
	manyPairs = 100
	// heavy is a processing time per price that keeps a node with manyPairs busy, but not overloaded.
	heavy = int64(1300 * time.Microsecond)
)

func setPerPrice(n *simulation.Network, perPrice int64) {
	for _, node := range n.Nodes {
		node.PerPrice.Store(perPrice)
	}
}

// startLargeRounds starts a low-latency network with many pairs.
func startLargeRounds(n *simulation.Network) {
	n.SetPairs(manyPairs)
	n.Links.Near()
	startQuickRounds(n)
}

// certifiedIn returns the pairs for which the first node has a certificate in the given rounds.
func certifiedIn(n *simulation.Network, first consensus.Round, rounds int) map[price.Pair]bool {
	pairs := map[price.Pair]bool{}
	for round := first; round < first+consensus.Round(rounds); round++ {
		for _, c := range n.Nodes[0].Certificates(round) {
			for _, pair := range c.Pairs {
				pairs[pair] = true
			}
		}
	}
	return pairs
}

// passRounds waits for a number of rounds, and returns the first of them.
func passRounds(n *simulation.Network, rounds int) consensus.Round {
	first := n.NextRound()
	for range rounds {
		n.NextRound()
	}
	return first
}

func speedCheck(node *simulation.Node) (speed health.Check) {
	for _, check := range node.Checks() {
		if check.Name == "speed" {
			speed = check
		}
	}
	return speed
}

// The nodes need two rounds to process all pairs. They must price the pairs in rotation, warn in the speed check, and
// recover when the load drops.
func TestOverloadedNodesRotatePairsAndRecover(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		startLargeRounds(n)
		for i, node := range n.Nodes {
			node.PerPrice.Store(int64(time.Duration(17+i) * time.Millisecond))
		}
		passRounds(n, 15)
		const rounds, turn = 24, 20
		first := passRounds(n, rounds)
		priced := 0
		for round := first; round < first+rounds; round++ {
			if anyCertificate(n, round) {
				priced++
			}
		}
		if priced < rounds*2/3 { // each attempt at a larger batch may cost a round
			t.Errorf("%d of %d rounds have prices, want at least %d", priced, rounds, rounds*2/3)
		}
		for round := first; round <= first+rounds-turn; round++ {
			if pairs := len(certifiedIn(n, round, turn)); pairs < manyPairs {
				t.Errorf("%d pairs have a price in the %d rounds from %d, want all", pairs, turn, round)
			}
		}
		for _, node := range n.Nodes {
			if c := speedCheck(node); c.State != health.Warning || !strings.Contains(c.Detail, "too slow") {
				t.Errorf("node %d: speed check = %+v, want a warning that it is too slow", node.Number, c)
			}
			node.PerPrice.Store(0)
		}

		passRounds(n, 8)
		wantCompleteRounds(n, 6)
		wantSpeedOK(n)
	})
}

// Rounds that are late for other reasons must not make a node drop pairs, or warn that it is too slow.
func TestOtherDelaysAreNotTreatedAsOverload(t *testing.T) { //nolint:paralleltest // see simulation.Run
	const tooSlow = int64(20 * time.Millisecond)
	for name, inject := range map[string]func(n *simulation.Network){ //nolint:paralleltest // as above
		"another node is too slow": func(n *simulation.Network) {
			n.Nodes[3].PerPrice.Store(tooSlow)
		},
		"the sources are late": func(n *simulation.Network) {
			setPerPrice(n, heavy)
			for _, node := range n.Nodes {
				node.Late.Store(true)
			}
			passRounds(n, 2)
		},
		"one member is down, and the sources of another are late": func(n *simulation.Network) {
			n.Nodes[3].Stop()
			n.Nodes[2].Late.Store(true)
			n.Nodes[0].PerPrice.Store(heavy)
			n.Nodes[1].PerPrice.Store(heavy)
			passRounds(n, 2)
		},
		"the quorum was offline": func(n *simulation.Network) {
			setPerPrice(n, heavy)
			n.Nodes[2].Stop()
			n.Nodes[3].Stop()
			passRounds(n, 8)
			wantSpeedOK(n)
			setPerPrice(n, 0)
			n.StartAll()
			passRounds(n, 4)
		},
		"a partition": func(n *simulation.Network) {
			n.Links.Cut(func(from, to int) bool { return from%2 != to%2 })
			simulation.Pass(3 * time.Second)
			n.Links.Cut(nil)
			passRounds(n, 4)
		},
		"one pause of all machines": func(n *simulation.Network) {
			for _, perPrice := range []int64{tooSlow, 0} {
				simulation.Pass(time.Second / 2)
				setPerPrice(n, perPrice)
				n.NextRound()
			}
			n.NextRound()
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				startLargeRounds(n)
				inject(n)
				wantCompleteRounds(n, 8)
				wantSpeedOK(n)
			})
		})
	}
}

// A proposer that splits the signatures between two reports must not cost the round.
func TestBusyNodesSurviveEquivocatingProposer(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 7, func(n *simulation.Network) {
		n.Nodes[6].Behaviour = simulation.TwoFaced
		n.QuickSources = true
		n.Links.Near()
		startQuickRounds(n)
		setPerPrice(n, manyPairs*heavy)
		const rounds = 32
		first := passRounds(n, rounds)
		for round := first; round < first+rounds; round++ {
			if !anyCertificate(n, round) {
				t.Errorf("round %d has no certificate, want one", round)
			}
		}
	})
}

// Busy nodes forward no messages, so a node with a broken connection must request the certificates that it missed.
func TestBusyNodeFetchesMissedCertificate(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.QuickSources = true
		n.Links.Near()
		startQuickRounds(n)
		setPerPrice(n, manyPairs*heavy)
		passRounds(n, 2)
		n.Links.Cut(func(from, to int) bool { return from+to == 1 })
		wantEachRoundOnEachNode(n)
	})
}

func wantSpeedOK(n *simulation.Network) {
	n.T.Helper()
	if c := speedCheck(n.Nodes[0]); c.State != health.OK {
		n.T.Errorf("node 0: speed check = %+v, want ok", c)
	}
}

func wantCompleteRounds(n *simulation.Network, rounds int) {
	n.T.Helper()
	for range rounds {
		round := consensus.Round(time.Now().Unix())
		n.NextRound()
		if pairs := len(certifiedIn(n, round, 1)); pairs < manyPairs {
			n.T.Errorf("round %d has %d prices, want %d", round, pairs, manyPairs)
		}
	}
}
