package node_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/simulation"
	"github.com/gossip-price/gossip-price/test/skip"
)

// wantMissed checks how many rounds the given nodes count as missed.
func (n network) wantMissed(want float64, nodes ...*simulation.Node) {
	n.T.Helper()
	for _, node := range nodes {
		families, err := node.Metrics.Gather()
		check(n.T, err)
		missed := -1.0
		for _, f := range families {
			if f.GetName() == "gossip_price_rounds_missed_total" {
				missed = f.GetMetric()[0].GetCounter().GetValue()
			}
		}
		if missed != want {
			n.T.Errorf("node %d missed %v rounds, want %v", node.Number, missed, want)
		}
	}
}

// Neither a late quorum nor a restart counts as a missed round.
func TestMissedRoundsMetricCountsRoundsWithoutPrice(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 3, func(_ *testing.T, s network) {
		scraped, unscraped, restarted := s.Nodes[0], s.Nodes[1], s.Nodes[2]
		s.StartAll()
		s.NextRound()
		pass(10 * time.Second)
		restarted.Stop()
		s.NextRound()
		pass(time.Minute)
		s.wantMissed(0, scraped)
		restarted.Start()
		s.NextRound()
		pass(20 * time.Second)
		s.wantMissed(0, s.Nodes...)

		restarted.Stop()
		s.NextRound()
		s.NextRound()
		pass(20 * time.Second)
		s.wantMissed(1, scraped)
		s.NextRound()
		restarted.Start()
		s.NextRound()
		pass(20 * time.Second)
		s.wantMissed(2, scraped, unscraped)
		s.wantMissed(0, restarted)
	})
}
