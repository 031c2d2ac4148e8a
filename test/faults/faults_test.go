// Package faults_test simulates networks of whole nodes under faults. Each round must get its prices.
package faults_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// fault is a line of the table.
type fault struct {
	name   string
	pairs  int
	quorum int                                    // 0: two thirds and one
	others simulation.Behaviour                   // of a third of the nodes, rounded down
	setup  func(n *simulation.Network)            // before the start
	during func(n *simulation.Network, round int) // at the start of each round
	// messages is how many one round may take, by the number of nodes; 0: as many as it takes.
	messages map[int]int
}

func faults() []fault {
	return []fault{
		{name: "no faults", messages: map[int]int{4: 7}},
		{name: "quorum 3, 1 pair", quorum: 3, messages: map[int]int{4: 7, 16: 20}},
		{name: "quorum 3, 100 pairs", pairs: 100, quorum: 3, messages: map[int]int{4: 7, 16: 20}},
		{name: "a third dead", others: simulation.Dead},
		{name: "a third silent after observing", others: simulation.Silent},
		{name: "a third two-faced", others: simulation.TwoFaced},
		{name: "each node missing a different pair", pairs: 20, setup: lacking},
		{name: "5% of packets lost", setup: func(n *simulation.Network) { n.Links.Lose(0.05) }},
		{name: "cut in half for 10 s", during: cut(10 * time.Second)},
		{name: "cut in half for 60 s", during: cut(time.Minute)},
		{name: "cut in half for 5 min", during: cut(5 * time.Minute)},
		{name: "all restarted", during: restart},
		{name: "threshold, a third two-faced", others: simulation.TwoFaced, setup: moving},
		{name: "threshold, cut in half for 60 s", setup: moving, during: cut(time.Minute)},
		{name: "threshold, all restarted", setup: moving, during: restart},
	}
}

// moving lets nodes sign only when the price moves, which it does in each round.
func moving(n *simulation.Network) {
	n.Settings.DeviationThreshold = 5_000
	n.Feed = func(_ int, round consensus.Round, _ price.Pair) string {
		minutes := uint64(round) / 60
		return fmt.Sprintf("%d.%02d", 3000+minutes/10%2*30, 1+int(99*n.Links.Random()))
	}
}

// lacking: node i has no price of pair i.
func lacking(n *simulation.Network) {
	feed := n.Feed
	n.Feed = func(node int, round consensus.Round, pair price.Pair) string {
		if pair == n.Settings.Pairs[node] {
			return ""
		}
		return feed(node, round, pair)
	}
}

// cut parts nodes with even numbers from the others, at the start of a round or while its messages travel.
func cut(length time.Duration) func(*simulation.Network, int) {
	return func(n *simulation.Network, round int) {
		simulation.Pass([]time.Duration{0, 100 * time.Millisecond, 250 * time.Millisecond}[round%3])
		n.Links.Cut(func(from, to int) bool { return from%2 != to%2 })
		simulation.Pass(length)
		n.Links.Cut(nil)
	}
}

// restart stops all nodes while the round's messages travel, or a little later.
func restart(n *simulation.Network, round int) {
	simulation.Pass([]time.Duration{200 * time.Millisecond, 10 * time.Second}[round%2])
	n.StopAll()
	n.StartAll()
}

// TestFaults checks that no round of 10 minutes is without its prices, whatever the fault. With -v it prints a table.
func TestFaults(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for _, f := range faults() { //nolint:paralleltest // as above
		for _, size := range sizes() {
			if f.messages != nil && f.messages[size.nodes] == 0 {
				continue // the next line says the same
			}
			t.Run(fmt.Sprint(strings.ReplaceAll(f.name, " ", "_"), "-", size.nodes), func(t *testing.T) {
				simulation.Run(t, size.nodes, func(n *simulation.Network) { f.run(n, size.rounds) })
			})
		}
	}
}

type size struct{ nodes, rounds int }

func (f fault) run(n *simulation.Network, rounds int) {
	n.Log = slog.LevelError
	if f.pairs > 0 {
		n.SetPairs(f.pairs)
	}
	if f.quorum > 0 {
		n.Settings.MinimumSignerCount = f.quorum
	}
	for i, node := range n.Nodes {
		if i%3 == 1 && i/3 < (len(n.Nodes)-1)/3 {
			node.Behaviour = f.others
		}
	}
	if f.setup != nil {
		f.setup(n)
	}
	simulation.Pass(n.Settings.FetchPriceInterval - 30*time.Second)
	n.StartAll()
	if f.during == nil {
		n.CountMessages()
	}
	first := n.NextRound()
	n.Messages.Store(0)
	for i := range rounds {
		if f.during != nil {
			f.during(n, i)
		}
		if i < rounds-1 {
			n.NextRound()
		}
	}
	simulation.Pass(3 * time.Minute)
	f.judge(n, first, rounds)
}

// judge looks for rounds without their prices, and prints a line of the table.
func (f fault) judge(n *simulation.Network, first consensus.Round, rounds int) {
	interval := consensus.Round(n.Settings.FetchPriceInterval / time.Second)
	empty, missing := 0, 0
	var took []time.Duration
	for round := first; round < first+consensus.Round(rounds)*interval; round += interval {
		found := map[price.Pair]bool{}
		quickest := time.Hour
		for _, node := range n.Nodes {
			for _, c := range node.Certificates(round) {
				quickest = min(quickest, c.Completed.Sub(round.Start()))
				for _, pair := range c.Pairs {
					found[pair] = true
				}
			}
		}
		missing += len(n.Settings.Pairs) - len(found)
		if len(found) == 0 {
			empty++
		}
		took = append(took, quickest)
	}
	slices.Sort(took)
	messages := "-"
	if f.during == nil {
		each := float64(n.Messages.Load()) / float64(rounds)
		messages = fmt.Sprintf("%.1f", each)
		if most := f.messages[len(n.Nodes)]; most > 0 && each > float64(most) {
			n.T.Errorf("%s messages per round, want at most %d", messages, most)
		}
	}
	fmt.Fprintf(n.T.Output(), "| %s | %d | %d | %d | %s | %d / %d |\n", f.name, len(n.Nodes), rounds, empty, messages,
		took[(rounds-1)/2].Milliseconds(), took[(rounds-1)*99/100].Milliseconds())
	if empty > 0 || missing > 0 {
		n.T.Errorf("%d of %d rounds have no price, and %d prices are missing", empty, rounds, missing)
	}
}
