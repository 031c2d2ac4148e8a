package node

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// testKeeper is a keeper with a journal of its own.
type testKeeper struct {
	*keeper
	announced chan *consensus.Certificate
}

func newTestKeeper(t *testing.T, network *storetest.Network) testKeeper {
	t.Helper()
	self := testIdentity(t, network)
	journal, err := store.OpenJournal(t.Context(), filepath.Join(t.TempDir(), "j.db"), "write", self.log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = journal.Close() })
	memory, err := restoreMemory(t.Context(), self, journal, nil)
	if err != nil {
		t.Fatal(err)
	}
	announced := make(chan *consensus.Certificate, 2*maxUnkept)
	announcer := newAnnouncer(self, memory, func(e Event) { announced <- e.Certificate })
	return testKeeper{newKeeper(self, journal, announcer), announced}
}

// A certificate that is complete when the node is told to stop is still kept, and the journal is not called
// faulty.
func TestKeeperStops(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
	k.Run(ctx)
	k.keepWaiting(ctx)
	if len(k.announced) != 1 || k.err() != nil {
		t.Errorf("%d certificates kept, fault: %v", len(k.announced), k.err())
	}
}
