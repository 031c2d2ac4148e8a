//go:build slow

package faults_test

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// Under random restarts and partitions, a round must get its price if a quorum of nodes was running and
// connected from its start to its end.
func TestNoRoundLostWhileQuorumIsUp(t *testing.T) { //nolint:paralleltest // see simulation.Run
	if !*fullSize {
		t.Skip("scripts/simulate.sh runs this test, with -full")
	}
	const nodes, quorum = 5, 3
	for seed, c := range []struct { //nolint:paralleltest // as above
		name                   string
		interval, work, length time.Duration
	}{
		{"idle", 10 * time.Second, 0, 15 * time.Minute},
		{"busy", 10 * time.Second, 1300 * time.Millisecond, 15 * time.Minute},
		{"idle in short rounds", time.Second, 0, 4 * time.Minute},
		{"busy in short rounds", time.Second, 130 * time.Millisecond, 4 * time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulation.Run(t, nodes, func(n *simulation.Network) {
				n.Log = slog.LevelError
				n.Links.Near()
				n.QuickSources = true
				n.Settings.MinimumSignerCount = quorum
				n.Settings.FetchPriceInterval = c.interval
				n.Settings.SettlePeriod, n.Settings.FlushInterval = 5*time.Second, 5*time.Second
				setPerPrice(n, int64(c.work))
				n.StartAll()
				simulation.Pass(5 * time.Second)
				first := n.NextRound()
				outages := causeOutages(n, rand.New(rand.NewPCG(uint64(seed), 1)), time.Now().Add(c.length))
				last := n.NextRound()
				for round := first; round < last; round += consensus.Round(c.interval / time.Second) {
					down := map[int]bool{}
					for _, o := range outages {
						if o.from.Before(round.Start().Add(c.interval)) && !o.until.Before(round.Start()) {
							down[o.node] = true
						}
					}
					if nodes-len(down) >= quorum && !anyCertificate(n, round) {
						n.T.Errorf("round %d has no price, although only these nodes were down: %v", round, down)
					}
				}
			})
		})
	}
}

// outage is a period in which a node was stopped or partitioned from the others.
type outage struct {
	node        int
	from, until time.Time
}

// causeOutages repeatedly stops or partitions one or two nodes until end. Sometimes it also restarts all nodes.
func causeOutages(n *simulation.Network, random *rand.Rand, end time.Time) (outages []outage) {
	for time.Now().Before(end) {
		simulation.Pass(time.Duration(2000+random.IntN(8000)) * time.Millisecond)
		var current []outage
		var isolated []int
		for _, number := range random.Perm(len(n.Nodes))[:1+random.IntN(2)] {
			current = append(current, outage{node: number, from: time.Now()})
			if random.IntN(2) == 0 {
				isolated = append(isolated, number)
			} else {
				n.Nodes[number].Stop()
			}
		}
		n.Links.Cut(func(from, to int) bool { return slices.Contains(isolated, from) || slices.Contains(isolated, to) })
		simulation.Pass(time.Duration(500+random.IntN(20_000)) * time.Millisecond)
		n.Links.Cut(nil)
		if random.IntN(6) == 0 {
			for number := range n.Nodes {
				current = append(current, outage{node: number, from: time.Now()})
			}
			n.StopAll()
		}
		n.StartAll()
		for _, o := range current {
			o.until = time.Now()
			outages = append(outages, o)
		}
	}
	return outages
}
