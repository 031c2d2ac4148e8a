//go:build slow

package faults_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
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

// The averaged pair is signed in every round, so that a gap in its prices is known to be an outage.
func TestAverageCountsQuietRoundsButNoOutage(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithAverage(t, func(n *simulation.Network, api *priceAPI) {
		n.Settings.DeviationThreshold = 5_000
		n.StartAll()
		wantSigned(n, finishRounds(n, 6), "AVG-USD", "3000")
		round := finishRounds(n, 20)
		wantSigned(n, round, "ETH-USD", "3000")
		wantSigned(n, round, "AVG-USD", "")
		n.StopAll()
		n.StartAll()
		api.Store("ETH", "3800")
		finishRound(n)
		wantSigned(n, finishRound(n), "AVG-USD", "3100")

		api.Clear()
		wantSigned(n, finishRound(n), "AVG-USD", "")
		wantCheck(n, n.Nodes[0], "price", health.Failing, "no current ETH-USD price", "status 404")
		finishRounds(n, 8)
		n.StopAll()
		n.NextRound()
		api.Store("ETH", "2000")
		n.StartAll()
		wantFilling(n, finishRounds(n, 2), "2m")
		wantSigned(n, finishRounds(n, 4), "AVG-USD", "2000")
	})
}

// Ten pairs and their averages have a threshold and the default round length, and the roster changes in the window.
func TestAveragesOfManyQuietPairsSpanARosterChangeAndRestarts(t *testing.T) { //nolint:paralleltest // see simulation.Run
	const allAttempts = 3 * time.Minute // the source's rate limit spreads the pairs over several attempts
	var pairs []price.Pair
	var entries string
	for i := range 10 {
		pairs = append(pairs, price.Pair(fmt.Sprintf("A%d-USD", i)), price.Pair(fmt.Sprintf("B%d-USD", i)))
		entries += fmt.Sprintf("A%d-USD: {average: B%[1]d-USD, window: 40m}, ", i)
	}
	slices.Sort(pairs)
	runWithFeeds(t, pairs, func(int) string { return entries }, func(n *simulation.Network, api *priceAPI) {
		n.Settings.FetchPriceInterval, n.Settings.DeviationThreshold = config.Default().FetchPriceInterval, 5_000
		setPrices := func(text string) {
			for i := range 10 {
				api.Store(fmt.Sprint("B", i), text)
			}
		}
		setPrices("3000")
		replaceThirdMember(n, 25*time.Minute)
		n.StartAll()
		finishRounds(n, 3)
		simulation.Pass(allAttempts)
		n.Nodes[2].Stop()
		setPrices("3800")
		finishRound(n)
		simulation.Pass(allAttempts)
		for _, member := range []*simulation.Node{n.Nodes[0], n.Nodes[1], n.Nodes[3]} {
			member.Stop()
			member.Start()
			simulation.Pass(time.Minute)
			wantCheck(n, member, "averages", health.OK)
		}
		round := finishRound(n)
		simulation.Pass(allAttempts)
		for _, pair := range pairs[:10] {
			wantSigned(n, round, pair, "3200")
		}
	})
}

// The window keeps the one-minute rounds, but not the two that were missed before the change.
func TestAverageSurvivesAShorterRoundLength(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithAverage(t, func(n *simulation.Network, api *priceAPI) {
		n.StartAll()
		finishRounds(n, 7)
		api.Store("ETH", "3600")
		finishRound(n)
		n.StopAll()
		for range 3 {
			n.NextRound()
		}
		n.Settings.FetchPriceInterval = 30 * time.Second
		n.StartAll()
		wantSigned(n, finishRound(n), "AVG-USD", "3150") // 3000 for 4m30s, and 3600 for 1m30s
		n.StopAll()
		n.StartAll()
		wantSigned(n, finishRound(n), "AVG-USD", "3200")
	})
}

// The member keeps its connections, and its next routine catch-up is more than half a minute away.
func TestMemberThatMissedRoundsFillsItsWindowPromptly(t *testing.T) { //nolint:paralleltest // see simulation.Run
	entries := func(int) string { return "AVG-USD: {average: ETH-USD, window: 30s}" }
	runWithFeeds(t, []price.Pair{"AVG-USD", "ETH-USD"}, entries, func(n *simulation.Network, api *priceAPI) {
		api.Store("ETH", "3000")
		n.Settings.FetchPriceInterval, n.Settings.ClockSkew = 2*time.Second, time.Second
		n.StartAll()
		simulation.Pass(70 * time.Second)
		n.Nodes[3].Ahead.Store(int64(-time.Hour)) // so it ignores all messages
		simulation.Pass(16 * time.Second)
		n.Nodes[3].Ahead.Store(0)
		simulation.Pass(8 * time.Second)
		n.Nodes[2].Stop()
		round := n.NextRound()
		simulation.Pass(1900 * time.Millisecond)
		wantSigned(n, round, "AVG-USD", "3000")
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

// replaceThirdMember gives every node a roster in which the fourth node replaces the third, and returns its text.
func replaceThirdMember(n *simulation.Network, after time.Duration) string {
	change := time.Now().Add(after).UTC().Format(time.RFC3339)
	text := fmt.Sprintf("quorum=3\n%s\n%s\n%s until=%s\n%s from=%[4]s\n",
		n.Nodes[0].Signer(), n.Nodes[1].Signer(), n.Nodes[2].Signer(), change, n.Nodes[3].Signer())
	n.SetRoster(text)
	for _, member := range n.Nodes {
		member.CopyRoster(text)
	}
	return text
}

// The first rounds' signers aren't a quorum of the later roster, but their rows still count.
func TestAverageSpansARosterChange(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runWithAverage(t, func(n *simulation.Network, api *priceAPI) {
		n.Settings.SettlePeriod, n.Settings.FlushInterval = time.Second, time.Second
		text := replaceThirdMember(n, 5*time.Minute)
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
		missed := finishRounds(n, 7)
		api.Store("ETH", "3800")
		finishRound(n)
		n.Nodes[3].Start()
		simulation.Pass(500 * time.Millisecond)
		for range 100 {
			if len(n.Nodes[3].Ready()) == 0 && len(n.Nodes[3].Certificates(missed)) == 0 {
				t.Fatal("the member is ready before it has its window")
			}
			simulation.Pass(300 * time.Millisecond)
		}
		if failing := n.Nodes[3].Ready(); len(failing) > 0 {
			t.Errorf("the member fails %v, want it to be ready", failing)
		}
		wantCheck(n, n.Nodes[3], "price", health.OK)
		n.Nodes[2].Stop()
		wantSigned(n, finishRound(n), "AVG-USD", "3100")
	})
}
