//go:build slow

// Package faults_test simulates networks of complete nodes under faults, in virtual time.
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

// fault is a scenario, and a row of the table that scripts/simulate.sh prints.
type fault struct {
	name   string
	pairs  int
	quorum int                                    // 0 means more than two thirds
	others simulation.Behaviour                   // applies to just under a third of the nodes
	setup  func(n *simulation.Network)            // runs before the nodes start
	during func(n *simulation.Network, round int) // runs at the start of each round
	// messages limits the number of messages per round, by network size. Nil means no limit.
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
		{name: "each node missing a different pair", pairs: 20, setup: omitOnePairPerNode},
		{name: "5% of packets lost", setup: func(n *simulation.Network) { n.Links.Lose(0.05) }},
		{name: "cut in half for 10 s", during: cut(10 * time.Second)},
		{name: "cut in half for 60 s", during: cut(time.Minute)},
		{name: "cut in half for 5 min", during: cut(5 * time.Minute)},
		{name: "all restarted", during: restart},
		{name: "threshold, a third two-faced", others: simulation.TwoFaced, setup: useThreshold},
		{name: "threshold, cut in half for 60 s", setup: useThreshold, during: cut(time.Minute)},
		{name: "threshold, all restarted", setup: useThreshold, during: restart},
	}
}

// useThreshold sets a deviation threshold, and a price that exceeds it in every round.
func useThreshold(n *simulation.Network) {
	n.Settings.DeviationThreshold = 5_000
	n.Feed = func(_ int, round consensus.Round, _ price.Pair) string {
		minutes := uint64(round) / 60
		return fmt.Sprintf("%d.%02d", 3000+minutes/10%2*30, 1+int(99*n.Links.Random()))
	}
}

// omitOnePairPerNode leaves node i without a price for pair i.
func omitOnePairPerNode(n *simulation.Network) {
	feed := n.Feed
	n.Feed = func(node int, round consensus.Round, pair price.Pair) string {
		if pair == n.Settings.Pairs[node] {
			return ""
		}
		return feed(node, round, pair)
	}
}

// cut partitions the even-numbered nodes from the others, at the start of a round or while its messages are in
// flight.
func cut(length time.Duration) func(*simulation.Network, int) {
	return func(n *simulation.Network, round int) {
		simulation.Pass([]time.Duration{0, 100 * time.Millisecond, 250 * time.Millisecond}[round%3])
		n.Links.Cut(func(from, to int) bool { return from%2 != to%2 })
		simulation.Pass(length)
		n.Links.Cut(nil)
	}
}

// restart restarts all nodes while the round's messages are in flight, or shortly afterward.
func restart(n *simulation.Network, round int) {
	simulation.Pass([]time.Duration{200 * time.Millisecond, 10 * time.Second}[round%2])
	n.StopAll()
	n.StartAll()
}

// Every 10-minute round must get all its prices, whatever the fault. With -v, the test prints a table of results.
func TestEveryRoundGetsPricesUnderFaults(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for _, f := range faults() { //nolint:paralleltest // as above
		for _, size := range sizes() {
			if f.messages != nil && f.messages[size.nodes] == 0 {
				continue // the case has no message limit for this size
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
	f.checkRounds(n, first, rounds)
}

// checkRounds looks for rounds with missing prices, and prints a row of the table.
func (f fault) checkRounds(n *simulation.Network, first consensus.Round, rounds int) {
	interval := consensus.Round(n.Settings.FetchPriceInterval / time.Second)
	empty, missing := 0, 0
	var latencies []time.Duration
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
		latencies = append(latencies, quickest)
	}
	slices.Sort(latencies)
	messages := "-"
	if f.during == nil {
		perRound := float64(n.Messages.Load()) / float64(rounds)
		messages = fmt.Sprintf("%.1f", perRound)
		if limit := f.messages[len(n.Nodes)]; limit > 0 && perRound > float64(limit) {
			n.T.Errorf("%s messages per round, want at most %d", messages, limit)
		}
	}
	fmt.Fprintf(n.T.Output(), "| %s | %d | %d | %d | %s | %d / %d |\n", f.name, len(n.Nodes), rounds, empty, messages,
		latencies[(rounds-1)/2].Milliseconds(), latencies[(rounds-1)*99/100].Milliseconds())
	if empty > 0 || missing > 0 {
		n.T.Errorf("%d of %d rounds have no price, and %d prices are missing; want 0 and 0", empty, rounds, missing)
	}
}
