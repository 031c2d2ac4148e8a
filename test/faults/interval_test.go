//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/simulation"
)

func restartWithInterval(n *simulation.Network, interval time.Duration, members ...*simulation.Node) {
	n.StopAll()
	n.Settings.FetchPriceInterval = interval
	for _, member := range members {
		member.Start()
	}
}

// storedRounds returns the distinct rounds of the rows, oldest first.
func storedRounds(rows []consensus.Row) (rounds []consensus.Round) {
	for _, row := range rows {
		rounds = append(rounds, row.Round())
	}
	slices.Sort(rounds)
	return slices.Compact(rounds)
}

// wantStoredAndExplained checks that a member's database has the rounds, and that the member can describe them.
func wantStoredAndExplained(n *simulation.Network, member *simulation.Node, want []consensus.Round) {
	n.T.Helper()
	got := storedRounds(member.Rows())
	got = slices.DeleteFunc(got, func(r consensus.Round) bool { return r > want[len(want)-1] })
	if !slices.Equal(got, want) {
		n.T.Errorf("node %d: got stored rounds %v, want %v", member.Number, got, want)
	}
	for _, round := range got {
		described, err := member.Rounds(n.T.Context(), history.Query{Round: &round})
		if err != nil || len(described) != 1 {
			n.T.Fatalf("node %d, round %d: got %d rounds and error %v, want 1 round", member.Number, round, len(described), err)
		}
		attempt := described[0].Attempts[0]
		start := round.Start().Add(time.Duration(attempt.Number) * consensus.AttemptLength)
		if !attempt.Start.Equal(start) {
			n.T.Errorf("node %d, round %d: got attempt start %v, want %v", member.Number, round, attempt.Start, start)
		}
	}
}

// One member is offline during the changes, and another loses its data afterward. Each has its own database, so it
// can only store what it has fetched.
func TestCatchUpAcrossIntervalChanges(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for _, intervals := range [][]time.Duration{ //nolint:paralleltest // as above
		{20 * time.Second, 10 * time.Minute}, // the last short rounds begin after the current long one
		{time.Minute, 25 * time.Second},      // the second attempt no longer exists
		{21 * time.Second, 35 * time.Second, 30 * time.Second},
	} {
		t.Run(fmt.Sprint(intervals), func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				n.Log = slog.LevelError
				offline, rebuilt := n.Nodes[3], n.Nodes[2]
				offline.UseOwnDatabase()
				restartWithInterval(n, intervals[0], n.Nodes...)
				simulation.Pass(50 * time.Second)
				n.StopAll()
				simulation.Pass(45 * time.Second)
				for _, interval := range intervals {
					restartWithInterval(n, interval, n.Nodes[:3]...)
					simulation.Pass(70 * time.Second)
				}
				simulation.Pass(2 * time.Minute)
				want := storedRounds(n.Rows())

				rebuilt.Stop()
				if err := os.RemoveAll(rebuilt.Folder()); err != nil {
					n.T.Fatal(err)
				}
				rebuilt.UseOwnDatabase()
				n.StartAll()
				simulation.Pass(2 * time.Minute)
				wantStoredAndExplained(n, offline, want)
				wantStoredAndExplained(n, rebuilt, want)
			})
		})
	}
}

// A catch-up request for rounds of 599 s and 600 s needs a bit for every second. With 200 pairs, one request then
// covers only 42 minutes.
func TestCatchUpSpansSeveralRequests(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		n.SetPairs(200)
		for _, interval := range []time.Duration{599 * time.Second, 599 * time.Second, 10 * time.Minute} {
			restartWithInterval(n, interval, n.Nodes[:3]...)
			simulation.Pass(40 * time.Second)
			n.StopAll()
			simulation.Pass(3 * time.Hour)
		}
		n.StartAll()
		simulation.Pass(time.Minute)
		for _, e := range n.Nodes[0].Events(node.Certified) {
			if got := len(n.Nodes[3].Certificates(e.Certificate.Round)); got != 1 {
				n.T.Errorf("round %d: got %d certificates on the returning member, want 1", e.Certificate.Round, got)
			}
		}
	})
}

// TestPendingPricesSurviveLongerInterval restarts the nodes in the middle of what is now one long round. The short
// rounds in their journals began after it, but aren't in the future.
func TestPendingPricesSurviveLongerInterval(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		var roster string
		for _, member := range n.Nodes {
			roster += member.Signer().String() + "\n"
		}
		n.SetRoster(roster)
		for _, member := range n.Nodes {
			member.CopyRoster(roster) // with a roster file, a node doesn't write future rounds
			member.DatabaseDown.Store(true)
		}
		restartWithInterval(n, 20*time.Second, n.Nodes...)
		simulation.Pass(70 * time.Second)
		var want []consensus.Round
		for _, e := range n.Nodes[0].Events(node.Certified) {
			want = append(want, e.Certificate.Round)
		}

		restartWithInterval(n, 10*time.Minute, n.Nodes...)
		for _, member := range n.Nodes {
			member.DatabaseDown.Store(false)
		}
		newest := want[len(want)-1].Start()
		for _, wait := range []time.Duration{0, 2 * time.Minute} {
			simulation.Pass(wait)
			if got, err := n.Nodes[0].Latest(""); err != nil || !got.RoundTime.Equal(newest) {
				n.T.Errorf("after %v: got latest round %v and error %v, want %v", wait, got.RoundTime, err, newest)
			}
		}
		wantStoredAndExplained(n, n.Nodes[0], want)
	})
}
