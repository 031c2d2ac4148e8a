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
	"github.com/gossip-price/gossip-price/node/internal/past"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// A new file may come while a certificate is on its way to the journal.
func TestKeeperFollowsRoster(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	overtaken := network.Certify(t, writeRound+1, 2)
	k.engine.Certified(overtaken)
	k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1), overtaken})
	k.policy.Dated = network.RaisedAt(t, writeRound+1)
	k.keepWaiting(t.Context())
	if open := k.engine.ToObserve(overtaken.Attempt); len(k.announced) != 1 || len(open) != 1 {
		t.Errorf("%d certificates announced, open pairs: %v", len(k.announced), open)
	}
}

// listsAt returns what a node knows of earlier lists if it starts in a round.
func listsAt(t *testing.T, journal *store.Journal, policy *consensus.Policy, round consensus.Round) past.Lists {
	t.Helper()
	lists, err := past.Load(t.Context(), journal, policy, round)
	if err != nil {
		t.Fatal(err)
	}
	return lists
}

// A node with a plain list can't tell former members from strangers. It says so for rounds before its start,
// instead of giving an older price.
func TestPriceAtOfFormerMembers(t *testing.T) {
	t.Parallel()
	present := writeNetwork(t)
	prices, _ := newStore(t)
	for i, network := range []*storetest.Network{present, writeNetwork(t)} {
		c := network.Certify(t, writeRound+consensus.Round(i), 1)
		if _, err := prices.Insert(t.Context(), storetest.Rows(c, "write")); err != nil {
			t.Fatal(err)
		}
	}
	n := &Node{stores: stores{prices: prices}}
	n.earlier = listsAt(t, newTestKeeper(t, present).journal, &present.Policy, writeRound+2)
	n.cfg.Network = "write"
	n.policy = present.Policy
	at := (writeRound + 1).Start()
	if _, err := n.PriceAt(t.Context(), "ETH-USD", at); !errors.Is(err, api.ErrNotFound) {
		t.Errorf("before its start: %v", err)
	}
	n.earlier = listsAt(t, newTestKeeper(t, present).journal, &present.Policy, writeRound+1)
	if row, err := n.PriceAt(t.Context(), "ETH-USD", at); err != nil || row.Round() != writeRound {
		t.Errorf("after its start: %v, %v", row.RoundTime, err)
	}
}

// With a file, no row counts by what the journal remembers of earlier rosters.
func TestRosterOverridesJournal(t *testing.T) {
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
		t.Error("the row counts by an era")
	}
}

// A certificate that a new file overtakes on the disk is reviewed, and is not shown after a restart.
func TestRosterComesDuringWrite(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	raised := network.RaisedAt(t, writeRound)
	k := newTestKeeper(t, network)
	k.announcer.emit = func(Event) { k.policy.Dated = raised }
	k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
	k.keepWaiting(t.Context())
	if len(k.rosterChanged) == 0 {
		t.Error("the reviewer is not woken")
	}

	self := testIdentity(t, network)
	self.policy.Dated = raised
	self.now = writeRound.Start
	restored, err := restoreMemory(t.Context(), self, k.journal, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, known := restored.history.Latest("ETH-USD", self.now()); known {
		t.Error("its price is the latest one after a restart")
	}
}

// The host of a node lets a member in before its first round, and not after its last.
func TestAdmissionByDate(t *testing.T) {
	t.Parallel()
	self := testIdentity(t, writeNetwork(t))
	id, err := PeerID(self.key)
	if err != nil {
		t.Fatal(err)
	}
	cache, err := lru.New[peer.ID, signing.Address](1)
	if err != nil {
		t.Fatal(err)
	}
	self.now = writeRound.Start
	for date, want := range map[string]bool{" from=2100-01-01T00:00Z": true, " until=2000-01-01T00:00Z": false} {
		self.policy.Dated, err = roster.Parse(strings.NewReader(self.Address().String()+date), 1)
		if err != nil {
			t.Fatal(err)
		}
		if got := admission(self, addressCache{cache})(id); got != want {
			t.Errorf("%s: admitted: %v", date, got)
		}
	}
}

func TestFormerMemberAsBootstrapNode(t *testing.T) {
	t.Parallel()
	self := testIdentity(t, writeNetwork(t))
	self.now = writeRound.Start
	var peers [3]peer.AddrInfo
	var addresses [3]signing.Address
	for i := range peers {
		key, err := signing.GenerateKey()
		if err == nil {
			peers[i].ID, err = PeerID(key)
		}
		if err != nil {
			t.Fatal(err)
		}
		addresses[i] = key.Address()
	}
	member, former, dedicated := peers[0], peers[1], peers[2]
	var err error
	self.policy.Dated, err = roster.Parse(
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
		self.cfg.BootstrapAddr = test.listed
		if got := admission(self, addressCache{cache})(test.peer.ID); got != test.want {
			t.Errorf("%s: admitted = %v, want %v", name, got, test.want)
		}
	}
}
