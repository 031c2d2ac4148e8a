package node

import (
	"errors"
	"strings"
	"testing"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/api"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// A new roster file may arrive while a certificate is queued for the journal.
func TestKeeperDropsCertificateInvalidatedByNewRoster(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	overtaken := network.Certify(t, writeRound+1, 2)
	k.engine.Certified(overtaken)
	k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1), overtaken})
	k.policy.Dated = network.RaisedAt(t, writeRound+1)
	k.keepWaiting(t.Context())
	if open := k.engine.ToObserve(overtaken.Attempt); len(k.announced) != 1 || len(open) != 1 {
		t.Errorf("got %d announcements and open pairs %v, want one of each", len(k.announced), open)
	}
}

// listsAt returns the earlier member lists that a node knows of if it starts in the given round.
func listsAt(t *testing.T, journal *store.Journal, policy *consensus.Policy, round consensus.Round) store.EarlierLists {
	t.Helper()
	lists, err := store.LoadEarlierLists(t.Context(), journal, policy, round)
	if err != nil {
		t.Fatal(err)
	}
	return lists
}

// A node with a plain list can't tell former members from non-members. For rounds before its start, it returns
// "not found" instead of an older price.
func TestPriceAtStopsAtUnknownSignersBeforeFirstStart(t *testing.T) {
	t.Parallel()
	present := writeNetwork(t)
	prices, _ := newStore(t)
	for i, network := range []*storetest.Network{present, writeNetwork(t)} {
		c := network.Certify(t, writeRound+consensus.Round(i), 1)
		if _, err := prices.Insert(t.Context(), storetest.Rows(c, "write")); err != nil {
			t.Fatal(err)
		}
	}
	n := &Node{stores: stores{prices: prices, journal: newTestKeeper(t, present).journal}}
	n.earlier = listsAt(t, newTestKeeper(t, present).journal, &present.Policy, writeRound+2)
	n.cfg.Network = "write"
	n.policy = present.Policy
	at := (writeRound + 1).Start()
	if _, err := n.PriceAt(t.Context(), "ETH-USD", at); !errors.Is(err, api.ErrNotFound) {
		t.Errorf("round before the node's start: error = %v, want ErrNotFound", err)
	}
	n.earlier = listsAt(t, newTestKeeper(t, present).journal, &present.Policy, writeRound+1)
	if row, err := n.PriceAt(t.Context(), "ETH-USD", at); err != nil || row.Round() != writeRound {
		t.Errorf("round after the node's start: got the row of %v, %v; want the previous round's row", row.RoundTime, err)
	}
}

// With a roster file, the earlier rosters recorded in the journal don't make a row valid.
func TestRosterFileOverridesJournal(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	row := &storetest.Rows(network.Certify(t, writeRound, 1), "write")[0]
	journal := newTestKeeper(t, network).journal
	n := new(Node)
	n.policy = network.Policy
	listsAt(t, journal, &n.policy, writeRound)
	n.policy.Dated = network.RaisedAt(t, writeRound)
	n.earlier = listsAt(t, journal, &n.policy, writeRound)
	if n.namesQuorum(row) {
		t.Error("namesQuorum = true, want false because the roster file raises the quorum")
	}
}

// A new roster file invalidates a certificate while it is being written. The certificate is reconciled, and isn't
// served after a restart.
func TestRosterChangeDuringWriteWakesReconciler(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	raised := network.RaisedAt(t, writeRound)
	k := newTestKeeper(t, network)
	k.announcer.emit = func(Event) { k.policy.Dated = raised }
	k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
	k.keepWaiting(t.Context())
	if len(k.rosterChanged) == 0 {
		t.Error("rosterChanged is empty, want a signal for the reconciler")
	}

	env := testEnvironment(t, network)
	env.policy.Dated = raised
	env.now = writeRound.Start
	restored, err := restoreMemory(t.Context(), env, stores{journal: k.journal, attestations: k.attestations}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, known := restored.history.Latest("ETH-USD", env.now()); known {
		t.Error("the invalidated price is the latest after a restart, want no price")
	}
}

func TestAdmissionAcceptsFutureButNotFormerMembers(t *testing.T) {
	t.Parallel()
	env := testEnvironment(t, writeNetwork(t))
	id, err := nodekey.PeerID(env.key)
	if err != nil {
		t.Fatal(err)
	}
	cache, err := lru.New[peer.ID, signing.Address](1)
	if err != nil {
		t.Fatal(err)
	}
	env.now = writeRound.Start
	for date, want := range map[string]bool{" from=2100-01-01T00:00Z": true, " until=2000-01-01T00:00Z": false} {
		env.policy.Dated, err = roster.Parse(strings.NewReader(env.Address().String()+date), 1)
		if err != nil {
			t.Fatal(err)
		}
		if got := admission(env, addressCache{cache})(id); got != want {
			t.Errorf("%s: admitted = %t, want %t", date, got, want)
		}
	}
}

func TestFormerMemberIsAdmittedOnlyIfNeededToBootstrap(t *testing.T) {
	t.Parallel()
	env := testEnvironment(t, writeNetwork(t))
	env.now = writeRound.Start
	var peers [3]peer.AddrInfo
	var addresses [3]signing.Address
	for i := range peers {
		key, err := signing.GenerateKey()
		if err == nil {
			peers[i].ID, err = nodekey.PeerID(key)
		}
		if err != nil {
			t.Fatal(err)
		}
		addresses[i] = key.Address()
	}
	member, former, dedicated := peers[0], peers[1], peers[2]
	var err error
	env.policy.Dated, err = roster.Parse(
		strings.NewReader(addresses[0].String()+"\n"+addresses[1].String()+" until=2000-01-01T00:00Z"), 1)
	if err != nil {
		t.Fatal(err)
	}
	cache, err := lru.New[peer.ID, signing.Address](1)
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		listed []peer.AddrInfo
		peer   peer.AddrInfo
		want   bool
	}{
		"former member beside a member":         {peers[:], former, false},
		"dedicated node beside a member":        {peers[:], dedicated, true},
		"former member beside a dedicated node": {[]peer.AddrInfo{former, dedicated}, former, true},
		"former member alone":                   {[]peer.AddrInfo{former}, former, true},
		"not listed":                            {[]peer.AddrInfo{member}, dedicated, false},
	} {
		env.cfg.BootstrapAddr = test.listed
		if got := admission(env, addressCache{cache})(test.peer.ID); got != test.want {
			t.Errorf("%s: admitted = %v, want %v", name, got, test.want)
		}
	}
}
