//go:build slow

package age_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/oldjournal"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// journalUnit is a tenth of the default GP_ARCHIVE.
const journalUnit = 48 * time.Hour / tenfold

// withJournals returns the result of measure for a network whose journals are full. It has two members with 1-second
// rounds, a roster file and a feeds file. With more than five pairs, a catch-up would cover less than a day.
func withJournals(t *testing.T, history int, measure func(n *simulation.Network) time.Duration) (cost time.Duration) {
	t.Helper()
	feeds := filepath.Join(t.TempDir(), "feeds.yaml")
	const text = `sources: {api: {url: "http://127.0.0.1/{BASE}", price: $.price}}` // never queried
	check(t, os.WriteFile(feeds, []byte(text), 0o600))
	simulation.Run(t, 2, func(n *simulation.Network) {
		n.Log, n.QuickSources = slog.LevelError, true
		n.Links.Near()
		n.Settings.FetchPriceInterval, n.Settings.Sources = time.Second, []string{"api"}
		n.Settings.Archive = time.Duration(history) * journalUnit
		err := n.Settings.ReadFeeds(feeds)
		n.SetPairs(4)
		roster := fmt.Sprintf("%s\n%s\nquorum=2\n", n.Nodes[0].Signer(), n.Nodes[1].Signer())
		n.SetRoster(roster)
		for _, member := range n.Nodes {
			member.CopyRoster(roster)
			path := filepath.Join(member.Folder(), n.Settings.Network+".db")
			err = errors.Join(err, oldjournal.Create(n.T.Context(), path, n.Policy(), time.Now(), n.Settings.Archive))
		}
		check(n.T, err)
		cost = measure(n)
	})
	return cost
}

// ownCPU returns the real CPU time that this process uses while f runs.
func ownCPU(f func()) time.Duration {
	used := func() time.Duration {
		var usage syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // only fails for invalid arguments
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	runtime.GC()
	before := used()
	f()
	return used() - before
}

func TestSigningCostsTheSameWithMoreHistory(t *testing.T) { //nolint:paralleltest // it measures
	compare(t, "Signing and storing for two minutes", "4.8 hours of journal", func(history int) func() time.Duration {
		return func() time.Duration {
			return withJournals(t, history, func(n *simulation.Network) time.Duration {
				n.StartAll()
				simulation.Pass(10 * time.Second)
				return ownCPU(func() { simulation.Pass(2 * time.Minute) })
			})
		}
	})
}

// The first ten seconds include the review of the roster, the first catch-up and the first pruning.
func TestRestartCostsTheSameWithMoreHistory(t *testing.T) { //nolint:paralleltest // it measures
	compare(t, "Restart with an added pair", "4.8 hours of journal", func(history int) func() time.Duration {
		return func() time.Duration {
			return withJournals(t, history, func(n *simulation.Network) time.Duration {
				n.SetPairs(5)
				return ownCPU(func() { n.StartAll(); simulation.Pass(10 * time.Second) })
			})
		}
	})
}
