//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// The nodes share a database, and only one of them writes each batch.
func TestEachFlushCostsOneInsertAndOneSelectPerNode(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for _, nodes := range sharedDatabaseSizes() { //nolint:paralleltest // as above
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			simulation.Run(t, nodes, func(n *simulation.Network) {
				n.Log = slog.LevelError
				n.Settings.MinimumSignerCount, n.Settings.FetchPriceInterval = 3, 30*time.Second
				n.StartAll()
				simulation.Pass(89 * time.Second) // let the nodes exchange heartbeats
				for range 4 {
					before := n.Statements.Load()
					simulation.Pass(n.Settings.FlushInterval)
					if sent := n.Statements.Load() - before; sent != int64(nodes)+1 {
						t.Errorf("%d statements in a window, want %d", sent, nodes+1)
					}
				}
				if len(n.Rows()) < 3 {
					t.Errorf("%d rows after three minutes, want at least 3", len(n.Rows()))
				}
			})
		})
	}
}

// The faults overlap. The audit at the end of simulation.Run finds lost, duplicate and invalid rows.
func TestRandomFaultsLoseNoSignedPrice(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for seed := range seeds() { //nolint:paralleltest // as above
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			simulation.Run(t, 5, func(n *simulation.Network) {
				random := rand.New(rand.NewPCG(seed, 3))
				n.SetPairs(3)
				n.Settings.FetchPriceInterval = time.Minute
				n.Settings.MinimumSignerCount = 3
				if random.IntN(2) == 0 {
					n.Nodes[4].Behaviour = simulation.TwoFaced
				}
				n.StartAll()
				for range 12 {
					toggleRandomFault(n, random)
					simulation.Pass(time.Duration(random.IntN(40_000)) * time.Millisecond)
				}
			})
		})
	}
}

// toggleRandomFault starts or ends one fault.
func toggleRandomFault(n *simulation.Network, random *rand.Rand) {
	target := n.Nodes[random.IntN(len(n.Nodes)-1)]
	switch random.IntN(8) {
	case 0:
		n.Links.Lose(0.2 * random.Float64())
	case 1:
		n.Links.Lose(0)
	case 2:
		n.Links.Cut(func(from, to int) bool { return from == target.Number || to == target.Number })
	case 3:
		n.Links.Cut(func(from, to int) bool { return from < 2 != (to < 2) })
	case 4, 5:
		n.Links.Cut(nil)
		n.StartAll()
	case 6:
		target.Stop()
	case 7:
		target.Ahead.Store(int64(time.Duration(random.IntN(20)-10) * time.Second))
	}
}

// One node has a wrong price for one pair, and two nodes for another. The first pair is still stored with the right
// price. The second has no quorum, and must not hold up the others.
func TestPriceWithoutQuorumIsNeverStored(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.SetPairs(3)
		feed := n.Feed
		n.Feed = func(node int, round consensus.Round, pair price.Pair) string {
			if pair == "P001-USD" && node == 0 || pair == "P002-USD" && node%2 == 0 {
				return "4000.5"
			}
			return feed(node, round, pair)
		}
		n.StartAll()
		simulation.Pass(3 * time.Minute)
		for _, r := range n.Rows() {
			if r.Pair == "P002-USD" || r.Price.String() == "4000.5" {
				t.Errorf("%s is stored at %s, want no row for P002-USD and none at 4000.5", r.Pair, r.Price)
			}
		}
		if rows := len(n.Rows()); rows != 2 {
			t.Errorf("got %d rows, want 2, one for each pair that has a quorum", rows)
		}
	})
}

// In every round, the network splits into two halves that each have a quorum and can reach the database. The audit
// fails if a round has two rows.
func TestSplitQuorumsStoreOneRowPerRound(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		n.Settings.MinimumSignerCount = 2
		n.Settings.FetchPriceInterval = 3 * time.Minute
		n.StoreLatency = 10 * time.Millisecond
		n.StartAll()
		for range 7 {
			n.NextRound()
			n.Links.Cut(func(from, to int) bool { return from%2 != to%2 })
			simulation.Pass(2 * time.Minute)
			n.Links.Cut(nil)
		}
		if rows := len(n.Rows()); rows != 8 {
			t.Errorf("got %d rows, want one for each of 8 rounds", rows)
		}
	})
}
