package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/skip"
)

// The test runs a devnet with GP_ settings in the environment, and then checks when the read commands use its database.
func TestDevnetReadsSettingsAndIsTheFallbackDatabase(t *testing.T) {
	skip.UnlessSlow(t)
	home := t.TempDir()
	t.Setenv("HOME", home)
	expect(t, exitFailure, "", "select a database with --database", "", "prices")

	devnet := []string{
		"devnet", "--api", "127.0.0.1:0", "--interval", "1s", "--settle", "1s", "--flush", "1s", "--duration", "12s",
		"--prices", "../../global/source/eth-usd-coinbase-1m.csv", "--lie", "Node4=5", "--faults-after", "0s",
	}
	t.Setenv("GP_PAIRS", "ETH")
	expect(t, exitFailure, "", "GP_PAIRS", "", devnet...)
	t.Setenv("GP_PAIRS", "SOL-USD,ETH-USD")
	expect(t, 0, "node4 is 5.00% too high", "", "", devnet...)
	t.Setenv("GP_SOURCE", "kraken")
	expect(t, 0, "A devnet ignores GP_SOURCE.", "", "", append(devnet, "--duration", "1s")...)
	t.Setenv("GP_SOURCE", "")
	feeds := filepath.Join(t.TempDir(), "feeds.yaml")
	if err := os.WriteFile(feeds, []byte("pairs:\n  BTC-USD:\n    sources: [coinbase]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "A devnet ignores GP_PAIRS.", "", "", append(devnet, "--duration", "1s", "--feeds", feeds)...)

	// If there is no other database, the commands read the devnet's.
	expect(t, 0, "SOL-USD", "reading the devnet's database", "", "prices")
	expect(t, 0, "SOL-USD", "reading the devnet's database", "", "pairs", "--network", "devnet")
	expect(t, exitFailure, "", "open database", "", "prices", "--network", "acme")
	t.Setenv("GP_DATADIR", t.TempDir())
	expect(t, exitFailure, "", "open database", "", "prices")

	// A real node's database takes precedence.
	t.Setenv("GP_DATADIR", "")
	own := filepath.Join(home, ".gossip-price", "prices.db")
	if err := os.Rename(strings.TrimPrefix(storeOf(t, nil), "sqlite:"), own); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "", "no prices yet", "", "prices")
}
