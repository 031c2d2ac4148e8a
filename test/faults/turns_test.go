//go:build slow

package faults_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// A faulty member with the first turn may delay a round, but must not make the other nodes give up their
// turns. Busy nodes forward nothing, so each of them sees only the report that was meant for it.
func TestStallingProposerCostsNoRound(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, c := range map[string]struct{ interval, work time.Duration }{ //nolint:paralleltest // as above
		"idle":                 {30 * time.Second, 0},
		"busy":                 {30 * time.Second, 4 * time.Second},
		"busy in short rounds": {3 * time.Second, 1100 * time.Millisecond}, // no time left for a full wait
	} {
		t.Run(name, func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				n.Log = slog.LevelError
				n.Settings.FetchPriceInterval = c.interval
				faulty := n.Nodes[3]
				faulty.Behaviour = simulation.Stalling
				faulty.Claims = claimToHearAll
				for _, node := range n.Nodes {
					node.PerPrice.Store(int64(c.work))
				}
				n.StartAll()
				simulation.Pass(time.Minute)
				const rounds = 24
				faultyFirst, lost := 0, 0
				round := n.NextRound()
				for range rounds {
					next := n.NextRound()
					if n.TurnOrder(consensus.Attempt{Round: round})[0] == faulty {
						faultyFirst++
					}
					if !anyCertificate(n, round) {
						lost++
					}
					round = next
				}
				if lost > 0 || faultyFirst == 0 {
					t.Errorf("%d of %d rounds have no price, want 0; the faulty member was first in %d, want at least 1",
						lost, rounds, faultyFirst)
				}
			})
		})
	}
}
