package node

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const writeRound = consensus.Round(1_763_800_200)

func writeNetwork(t *testing.T) *storetest.Network {
	t.Helper()
	return storetest.NewNetwork(t, "write", 5, 3)
}

// newStore returns an empty SQLite database and the path of its file.
func newStore(t *testing.T) (prices store.Prices, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "prices.db")
	prices, err := store.Open(t.Context(), "sqlite:"+path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Close() })
	return prices, path
}

// testEnvironment returns the environment of a node that follows the network without being a member.
func testEnvironment(t *testing.T, network *storetest.Network) environment {
	t.Helper()
	key, err := signing.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return environment{
		policy: network.Policy,
		key:    key,
		now:    time.Now,
		log:    slog.New(slog.DiscardHandler),
	}
}
