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

// TestStatements: a flush window costs one SELECT per node and a single INSERT.
func TestStatements(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for _, nodes := range sharing() { //nolint:paralleltest // as above
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			simulation.Run(t, nodes, func(n *simulation.Network) {
				n.Log = slog.LevelError
				n.Settings.MinimumSignerCount, n.Settings.FetchPriceInterval = 3, 30*time.Second
				n.StartAll()
				simulation.Pass(89 * time.Second) // all have heard of each other
				for range 4 {
					before := n.Statements.Load()
					simulation.Pass(n.Settings.FlushInterval)
					if sent := n.Statements.Load() - before; sent != int64(nodes)+1 {
						t.Errorf("%d statements in a window, want %d", sent, nodes+1)
					}
				}
				if len(n.Rows()) < 3 {
					t.Errorf("%d rows after three minutes", len(n.Rows()))
				}
			})
		})
	}
}

// TestRandomFaults draws faults and lets them overlap. The audit at the end finds what was lost, doubled or false.
func TestRandomFaults(t *testing.T) { //nolint:paralleltest // see simulation.Run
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
					disturb(n, random)
					simulation.Pass(time.Duration(random.IntN(40_000)) * time.Millisecond)
				}
			})
		})
	}
}

// disturb begins or ends one fault.
func disturb(n *simulation.Network, random *rand.Rand) {
	one := n.Nodes[random.IntN(len(n.Nodes)-1)]
	switch random.IntN(8) {
	case 0:
		n.Links.Lose(0.2 * random.Float64())
	case 1:
		n.Links.Lose(0)
	case 2:
		n.Links.Cut(func(from, to int) bool { return from == one.Number || to == one.Number })
	case 3:
		n.Links.Cut(func(from, to int) bool { return from < 2 != (to < 2) })
	case 4, 5:
		n.Links.Cut(nil)
		n.StartAll()
	case 6:
		one.Stop()
	case 7:
		one.Ahead.Store(int64(time.Duration(random.IntN(20)-10) * time.Second))
	}
}

// TestLyingSources: a price that fewer than a quorum see is never stored, however many pairs are right.
func TestLyingSources(t *testing.T) { //nolint:paralleltest // see simulation.Run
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
				t.Errorf("%s is stored at %s", r.Pair, r.Price)
			}
		}
		if rows := len(n.Rows()); rows != 2 {
			t.Errorf("%d rows, want those of two pairs", rows)
		}
	})
}

// TestHalves: two halves, each a quorum, are cut from each other in every round, but not from the database.
// The audit fails if a round has two rows.
func TestHalves(t *testing.T) { //nolint:paralleltest // see simulation.Run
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
			t.Errorf("%d rows for 8 rounds", rows)
		}
	})
}
