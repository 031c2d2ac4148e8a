//go:build slow || record

package released_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
)

// newNetwork returns a bootstrap node and four members with a quorum of three. It starts none of them.
// Unlike cluster.New, it does not build a program.
func newNetwork(t *testing.T, program string) *cluster.Cluster {
	t.Helper()
	keys := forge.Keys(t, 5)
	c := cluster.NewDirect(t, program, keys[0])
	var signers []string
	for _, key := range keys[1:] {
		c.Add(key)
		c.Roster = append(c.Roster, key.Address())
		signers = append(signers, key.Address().String())
	}
	c.Settings = append(c.Settings, "GP_MINIMUMSIGNERCOUNT=3", "GP_SIGNERS="+strings.Join(signers, ","))
	return c
}

// useCaps gives every node the feeds file and the settings of a directory such as the recorded "caps".
func useCaps(t *testing.T, c *cluster.Cluster, dir string) {
	t.Helper()
	mock := serveFeeds(t)
	c.Settings = slices.Concat(c.Settings, environment(t, dir, "node.env"),
		[]string{"GP_FEEDS=" + filepath.Join(dir, "feeds.yaml"), "GP_PRICEURL=" + mock, "MOCK_URL=" + mock})
}

// presetMembers lists the members of the recorded preset consortium.
var presetMembers = []string{"alpha", "beta", "gamma", "delta"}

// newPresetNetwork is like newNetwork, but uses the keys and accepted files of the preset consortium in dir. It
// replaces only the addresses of the peers and sources.
func newPresetNetwork(t *testing.T, program, dir string) *cluster.Cluster {
	t.Helper()
	c := cluster.NewDirect(t, program, forge.Keys(t, 1)[0])
	for _, name := range presetMembers {
		key, err := signing.ParseKey(strings.TrimSpace(readFile(t, dir, name+"/node.key")))
		if err != nil {
			t.Fatal(err)
		}
		c.Add(key)
	}
	accepted, mock := filepath.Join(dir, "alpha", "accepted"), serveCrash(t)
	shared := slices.DeleteFunc(environment(t, accepted, "network.env"), func(line string) bool {
		return strings.HasPrefix(line, "GP_BOOTSTRAPADDR=")
	})
	c.Settings = slices.Concat(c.Settings, shared,
		[]string{"GP_SIGNERS=" + filepath.Join(accepted, "roster.txt"), "GP_PRICEURL=" + mock, "FEED_MOCK_URL=" + mock})
	return c
}

// pendingRounds returns the rounds with pending prices in a recorded journal, oldest first.
func pendingRounds(t *testing.T, r release, name string) (due []consensus.Round) {
	t.Helper()
	path := filepath.Join(r.copyOf(t, name), cluster.Network+".db")
	journal, err := store.OpenJournal(t.Context(), path, cluster.Network, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = journal.Close() }()
	list, err := journal.Certificates(t.Context(), 0, 1<<40, 1000)
	for _, k := range list {
		if len(k.Waiting) > 0 {
			due = append(due, k.Round)
		}
	}
	if err != nil || len(due) != r.journals()[name] {
		t.Fatalf("%d prices are pending (error: %v), want %d", len(due), err, r.journals()[name])
	}
	slices.Sort(due)
	return due
}

// closedAddress returns a loopback address at which nothing listens.
func closedAddress(t *testing.T) string {
	t.Helper()
	return fmt.Sprint("127.0.0.1:", cluster.FreePort(t))
}
