//go:build slow

package faults_test

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/test/oldjournal"
	"github.com/gossip-price/gossip-price/test/simulation"
)

func journalPath(n *simulation.Network, member *simulation.Node) string {
	return filepath.Join(member.Folder(), n.Settings.Network+".db")
}

// allocations returns how often the process allocates while f runs. Listing a certificate takes several allocations,
// and unlike CPU time the count doesn't depend on the machine.
func allocations(f func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return float64(after.Mallocs - before.Mallocs)
}

// The nodes have a roster file and a feeds file, and restart with a pair that has no certificate yet.
func TestWorkDoesNotGrowWithTheJournal(t *testing.T) { //nolint:paralleltest // see simulation.Run
	feeds := filepath.Join(t.TempDir(), "feeds.yaml")
	const text = `sources: {api: {url: "http://127.0.0.1/{BASE}", price: $.price}}` // never queried
	if err := os.WriteFile(feeds, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	measure := func(history time.Duration) (restart, signing float64) {
		simulation.Run(t, 2, func(n *simulation.Network) {
			n.Log = slog.LevelError
			n.Settings.FetchPriceInterval, n.Settings.Sources = 5*time.Second, []string{"api"}
			err := n.Settings.ReadFeeds(feeds)
			n.SetPairs(2)
			roster := fmt.Sprintln(n.Settings.Signers[0]) + fmt.Sprintln(n.Settings.Signers[1]) + "quorum=2\n"
			n.SetRoster(roster)
			for _, member := range n.Nodes {
				member.CopyRoster(roster)
				err = errors.Join(err, oldjournal.Create(n.T.Context(), journalPath(n, member), n.Policy(), time.Now(), history))
			}
			if err != nil {
				n.T.Fatal(err)
			}
			n.SetPairs(3)
			restart = allocations(func() { n.StartAll(); simulation.Pass(10 * time.Second) })
			signing = allocations(func() { simulation.Pass(3 * time.Minute) })
		})
		return restart, signing
	}
	newRestart, newSigning := measure(4 * time.Hour)
	oldRestart, oldSigning := measure(40 * time.Hour)
	if oldRestart > 1.3*newRestart || oldSigning > 1.15*newSigning {
		t.Errorf("with ten times the history, a restart allocates %.2f times as often and signing %.2f times; "+
			"want at most 1.3 and 1.15", oldRestart/newRestart, oldSigning/newSigning)
	}
}

// signBriefly runs the members for a few rounds, and then lets 600 rounds pass. It returns a round that they signed.
func signBriefly(n *simulation.Network, members ...*simulation.Node) consensus.Round {
	restartWithInterval(n, 5*time.Second, members...)
	simulation.Pass(20 * time.Second)
	n.StopAll()
	simulation.Pass(50 * time.Minute)
	events := members[0].Events(node.Certified)
	return events[len(events)-1].Certificate.Round
}

func wantCertificates(n *simulation.Network, member *simulation.Node, count int, rounds ...consensus.Round) {
	n.T.Helper()
	for _, round := range rounds {
		if got := len(member.Certificates(round)); got != count {
			n.T.Errorf("round %d: node %d accepted %d certificates, want %d", round, member.Number, got, count)
		}
	}
}

func TestReturningNodeFetchesItsWholeAbsenceAtOnce(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		signBriefly(n, n.Nodes...)
		first, second := signBriefly(n, n.Nodes[:3]...), signBriefly(n, n.Nodes[:3]...)
		n.StartAll()
		simulation.Pass(15 * time.Second)
		wantCertificates(n, n.Nodes[3], 1, first, second)
	})
}

// The node keeps syncing with the other node on its side of the partition, which is missing the same rounds.
func TestPartitionedNodeFetchesItsWholeAbsenceAtOnce(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		n.Log = slog.LevelError
		n.Settings.MinimumSignerCount = 3
		restartWithInterval(n, time.Second, n.Nodes...)
		simulation.Pass(10 * time.Second)
		n.Links.Cut(func(from, to int) bool { return (from < 3) != (to < 3) })
		simulation.Pass(40 * time.Second)
		missed, feed := n.NextRound(), n.Feed
		simulation.Pass(2 * time.Second)
		for _, member := range n.Nodes[:3] {
			member.Stop()
		}
		n.Feed = func(int, consensus.Round, price.Pair) string { return "" }
		simulation.Pass(20 * time.Minute)
		n.Feed = feed
		n.Links.Cut(nil)
		n.StartAll()
		simulation.Pass(time.Minute)
		wantCertificates(n, n.Nodes[4], 1, missed)
	})
}

// Nothing tells the node that it has lost these certificates. The newer one is over 1,200 rounds old. Finding it makes the
// node compare the whole day, instead of taking a minute for each page.
func TestCatchUpRepairsGapsBehindNewerRounds(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		older := signBriefly(n, n.Nodes...)
		simulation.Pass(20 * time.Hour)
		newer := signBriefly(n, n.Nodes...)
		signBriefly(n, n.Nodes...)
		db, err := sql.Open("sqlite", journalPath(n, n.Nodes[3]))
		if err != nil {
			n.T.Fatal(err)
		}
		_, err = db.ExecContext(n.T.Context(), "DELETE FROM certificates WHERE round IN (?, ?)", older, newer)
		if err := errors.Join(err, db.Close()); err != nil {
			n.T.Fatal(err)
		}
		n.StartAll()
		simulation.Pass(7 * time.Minute)
		wantCertificates(n, n.Nodes[3], 2, older, newer) // before the loss, and again after it
	})
}

// The others signed the pair 1,200 rounds ago, and won't again until the heartbeat. The node's own journal is up to date.
func TestNodeFetchesLastPriceOfAddedQuietPairAtOnce(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError
		n.Settings.DeviationThreshold, n.Settings.Heartbeat = 10_000, 2*time.Hour
		n.Feed = func(_ int, round consensus.Round, pair price.Pair) string {
			if pair == "P001-USD" {
				return "3000"
			}
			return fmt.Sprint(1000 + 1000*(round%2))
		}
		n.SetPairs(2)
		signBriefly(n, n.Nodes[:3]...)
		simulation.Pass(50 * time.Minute)
		n.SetPairs(1)
		late := n.Nodes[3]
		restartWithInterval(n, 5*time.Second, n.Nodes...)
		simulation.Pass(20 * time.Second)
		n.SetPairs(2)
		restartWithInterval(n, 5*time.Second, n.Nodes[0], late) // no quorum, so it can't be signed again
		simulation.Pass(15 * time.Second)
		signed := n.Nodes[0].Events(node.Certified)[0].Certificate.Round
		wantCertificates(n, late, 2, signed) // for the first pair, and now for the added one
	})
}
