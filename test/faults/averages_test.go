//go:build slow

package faults_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// runWithAverage signs AVG-USD, the average of ETH-USD over eight rounds. ETH starts at 3000.
func runWithAverage(t *testing.T, test func(*simulation.Network, *priceAPI)) {
	t.Helper()
	entries := func(int) string { return "AVG-USD: {average: ETH-USD, window: 8m}" }
	runWithFeeds(t, []price.Pair{"AVG-USD", "ETH-USD"}, entries, func(n *simulation.Network, api *priceAPI) {
		api.Store("ETH", "3000")
		test(n, api)
	})
}

func finishRounds(n *simulation.Network, count int) (last consensus.Round) {
	for range count {
		last = finishRound(n)
	}
	return last
}

// wantFilling checks that a filling window explains itself, and raises no other warning.
func wantFilling(n *simulation.Network, round consensus.Round, covered string) {
	n.T.Helper()
	want := "signed ETH-USD prices cover " + covered + " of the last 8m, and it needs 6m"
	wantSigned(n, round, "AVG-USD", "")
	for _, member := range n.Nodes {
		wantExplained(n, member, round, "AVG-USD", want)
		wantCheck(n, member, "averages", health.Warning, want)
		for _, name := range []string{"price", "sources", "quorum_reached", "safety_margin", "own_prices", "history"} {
			wantCheck(n, member, name, health.OK)
		}
		if failing := member.Ready(); len(failing) > 0 {
			n.T.Errorf("node %d fails %v, want it to be ready", member.Number, failing)
		}
	}
}

func TestAverageFillsFollowsAndHaltsWithItsBase(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithAverage(t, func(n *simulation.Network, api *priceAPI) {
		n.StartAll()
		wantFilling(n, finishRounds(n, 5), "5m")
		wantSigned(n, finishRound(n), "AVG-USD", "3000")
		wantCheck(n, n.Nodes[0], "averages", health.OK)
		if halted := gauge(n, n.Nodes[0], "halted", "AVG-USD"); halted != 0 {
			t.Errorf("the halted metric is %v, want 0", halted)
		}

		finishRound(n)
		api.Store("ETH", "3800")
		for _, want := range []string{"3000", "3100", "3200"} {
			wantSigned(n, finishRound(n), "AVG-USD", want)
		}

		api.Store("ETH", "closed")
		wantExplained(n, n.Nodes[0], finishRound(n), "AVG-USD", "ETH-USD is halted")
		finishRounds(n, 8)
		wantCheck(n, n.Nodes[0], "quorum_reached", health.OK, "every pair is halted")
		api.Store("ETH", "4000")
		wantFilling(n, finishRounds(n, 2), "1m")
		wantSigned(n, finishRounds(n, 5), "AVG-USD", "4000")
	})
}

func TestAverageCountsQuietRoundsButStopsInAnOutage(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithAverage(t, func(n *simulation.Network, api *priceAPI) {
		n.Settings.DeviationThreshold = 5_000
		n.StartAll()
		wantSigned(n, finishRounds(n, 6), "AVG-USD", "3000")
		wantSigned(n, finishRounds(n, 20), "AVG-USD", "")
		n.StopAll()
		n.StartAll()
		api.Store("ETH", "3800")
		finishRound(n)
		wantSigned(n, finishRound(n), "AVG-USD", "3200") // the restarted nodes signed 3800 at once

		api.Clear()
		wantSigned(n, finishRound(n), "AVG-USD", "")
		wantCheck(n, n.Nodes[0], "price", health.Failing, "no current ETH-USD price", "status 404")
	})
}

// Every node restarts, so no peer can supply the window. The journal and the database must each be enough.
func TestAverageSurvivesARestart(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for name, fromDatabase := range map[string]bool{"journal": false, "database": true} { //nolint:paralleltest // as above
		t.Run(name, func(t *testing.T) {
			runWithAverage(t, func(n *simulation.Network, api *priceAPI) {
				n.Settings.SettlePeriod, n.Settings.FlushInterval = time.Second, time.Second
				for _, member := range n.Nodes {
					member.DatabaseDown.Store(!fromDatabase) // so all prices stay pending
				}
				n.StartAll()
				finishRounds(n, 7)
				api.Store("ETH", "3800")
				finishRounds(n, 2)
				n.StopAll()
				round := n.NextRound()
				if fromDatabase {
					deleteJournals(n)
				}
				n.StartAll()
				simulation.Pass(20 * time.Second)
				wantSigned(n, round, "AVG-USD", "3200")
				for _, member := range n.Nodes {
					member.DatabaseDown.Store(false)
				}
			})
		})
	}
}

// The first rounds' signers aren't a quorum of the later roster, but their rows still count.
func TestAverageSpansARosterChange(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithAverage(t, func(n *simulation.Network, api *priceAPI) {
		n.Settings.SettlePeriod, n.Settings.FlushInterval = time.Second, time.Second
		change := time.Now().Add(5 * time.Minute).UTC().Format(time.RFC3339)
		text := fmt.Sprintf("quorum=3\n%s\n%s\n%s until=%s\n%s from=%[4]s\n",
			n.Nodes[0].Signer(), n.Nodes[1].Signer(), n.Nodes[2].Signer(), change, n.Nodes[3].Signer())
		n.SetRoster(text)
		for _, member := range n.Nodes {
			member.CopyRoster(text)
		}
		n.StartAll()
		finishRounds(n, 5)
		n.Nodes[2].Stop()
		wantSigned(n, finishRounds(n, 2), "AVG-USD", "3000")
		api.Store("ETH", "3800")
		finishRound(n)
		n.StopAll()
		round := n.NextRound()
		deleteJournals(n)
		for _, member := range []*simulation.Node{n.Nodes[0], n.Nodes[1], n.Nodes[3]} {
			member.CopyRoster(text)
			member.Start()
		}
		simulation.Pass(20 * time.Second)
		wantSigned(n, round, "AVG-USD", "3100")
	})
}

// The member has neither a journal nor rows, and is needed for the quorum.
func TestAverageUsesThePricesThatCatchUpBrings(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithAverage(t, func(n *simulation.Network, api *priceAPI) {
		n.Nodes[3].UseOwnDatabase()
		for _, member := range n.Nodes[:3] {
			member.Start()
		}
		finishRounds(n, 7)
		api.Store("ETH", "3800")
		finishRound(n)
		n.Nodes[3].Start()
		simulation.Pass(30 * time.Second)
		wantCheck(n, n.Nodes[3], "price", health.OK)
		n.Nodes[2].Stop()
		wantSigned(n, finishRound(n), "AVG-USD", "3100")
	})
}
