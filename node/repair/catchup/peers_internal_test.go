package catchup

import (
	"context"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/repair/finality"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// testNetwork has five members, a quorum of three and one-minute rounds. It implements Peers for the first member,
// whose syncer is under test.
type testNetwork struct {
	*storetest.Network
	t      *testing.T
	start  consensus.Round // the round in which the test began
	own    *fakeKeeper
	syncer *Syncer
	peers  map[peer.ID]*fakePeer // changed only while the syncer is stopped
}

// fakePeer serves its journal like a real node, unless a test replaces respond.
type fakePeer struct {
	*fakeKeeper
	id                  peer.ID
	address             signing.Address
	respond             func(context.Context, peer.ID, []byte) ([]byte, error)
	requests, penalties atomic.Int32
	silent              bool // nothing has arrived from it lately
}

// fakeKeeper writes to a real journal.
type fakeKeeper struct {
	journal   *store.Journal
	term      store.Term
	fault     error
	unsettled []finality.Range
}

func (k *fakeKeeper) KeepFetched(ctx context.Context, list []*consensus.Certificate) (int, error) {
	kept, err := k.journal.KeepByRound(ctx, func(consensus.Round) store.Term { return k.term }, list)
	return len(kept), err
}

func (*fakeKeeper) WitnessedByAll(finality.Range) {}

func (k *fakeKeeper) Statement() finality.Statement {
	if k.fault != nil {
		return finality.Statement{ClosedBefore: finality.NothingClosed}
	}
	return finality.Statement{ClosedBefore: consensus.Round(time.Now().Unix()), Unsettled: k.unsettled}
}

func newKeeper(t *testing.T, term store.Term) *fakeKeeper {
	t.Helper()
	journal, err := store.OpenJournal(t.Context(), filepath.Join(t.TempDir(), "j.db"), "test", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = journal.Close() })
	return &fakeKeeper{journal: journal, term: term}
}

func (k *fakeKeeper) keep(t *testing.T, list ...*consensus.Certificate) {
	t.Helper()
	if _, err := k.KeepFetched(t.Context(), list); err != nil {
		t.Error(err)
	}
}

// simulate runs a test in virtual time, on a network in which no peer is connected yet.
func simulate(t *testing.T, test func(*testing.T, *testNetwork)) {
	synctest.Test(t, func(t *testing.T) {
		key, err := signing.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		n := &testNetwork{Network: storetest.NewNetwork(t, "test", 5, 3), t: t, peers: map[peer.ID]*fakePeer{}}
		n.Interval = time.Minute
		n.start = n.RoundAt(time.Now())
		n.own = newKeeper(t, n.Term())
		n.syncer = New(Config{
			Policy:  n.Policy,
			Self:    n.Roster[0],
			Peers:   n,
			Engine:  consensus.NewEngine(n.Policy, key),
			Journal: n.own.journal,
			Keeper:  n.own,
			Now:     time.Now,
			Log:     slog.New(slog.DiscardHandler),
			Synced:  func(int, error) {},
		})
		test(t, n)
	})
}

// connect adds a peer that has the given certificates.
func (n *testNetwork) connect(address signing.Address, has ...*consensus.Certificate) *fakePeer {
	p := &fakePeer{fakeKeeper: newKeeper(n.t, n.Term()), id: peer.ID(address.String()), address: address}
	p.respond = Service(n.Policy, p.journal, p.fakeKeeper).Handler
	p.keep(n.t, has...)
	n.peers[p.id] = p
	return p
}

// signed returns a certificate for the round that began the given time before the test.
func (n *testNetwork) signed(ago time.Duration) *consensus.Certificate {
	return n.Certify(n.t, n.start-consensus.Round(ago/time.Second), 1)
}

// runFor runs the syncer for a while, and waits until it has stopped.
func (n *testNetwork) runFor(d time.Duration) {
	ctx, cancel := context.WithTimeout(n.t.Context(), d)
	defer cancel()
	n.syncer.Run(ctx)
}

func (n *testNetwork) wantKept(want int) {
	n.t.Helper()
	entries, err := n.own.journal.Index(n.t.Context(), 0, n.start)
	if err != nil || len(entries) != want {
		n.t.Errorf("the journal has %d certificates (error: %v), want %d", len(entries), err, want)
	}
}

func (n *testNetwork) TopicPeers() []peer.ID {
	return slices.Collect(maps.Keys(n.peers))
}

func (n *testNetwork) AddressOf(id peer.ID) signing.Address { return n.peers[id].address }

func (n *testNetwork) HeardSince(id peer.ID, _ time.Time) bool { return !n.peers[id].silent }

func (n *testNetwork) Penalize(id peer.ID) { n.peers[id].penalties.Add(1) }

func (n *testNetwork) Request(ctx context.Context, id peer.ID, _ string, request []byte) ([]byte, error) {
	n.peers[id].requests.Add(1)
	return n.peers[id].respond(ctx, "", request)
}

func hang(ctx context.Context, _ peer.ID, _ []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func foundWith(list ...*consensus.Certificate) ([]byte, error) {
	var reports [][]byte
	for _, c := range list {
		report, err := c.Encode()
		if err != nil {
			return nil, err
		}
		reports = append(reports, report)
	}
	return encodeFound(reports), nil
}
