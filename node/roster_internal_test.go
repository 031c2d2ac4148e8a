package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/past"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// raisedAt returns the roster of a network whose quorum is one more from a round on.
func raisedAt(t *testing.T, network *storetest.Network, round consensus.Round) *roster.Roster {
	t.Helper()
	lines := []string{
		fmt.Sprint("quorum=", network.Quorum),
		fmt.Sprintf("quorum=%d from=%s", network.Quorum+1, round.Start().Format(time.RFC3339)),
	}
	for _, member := range network.Roster {
		lines = append(lines, member.String())
	}
	dated, err := roster.Parse(strings.NewReader(strings.Join(lines, "\n")), 0)
	if err != nil {
		t.Fatal(err)
	}
	return dated
}

// The writer may have its turn between a new file and the review of the journal.
func TestWriterFollowsRoster(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	prices := newSharedStore(t)
	w := newTestWriter(t, network, prices)
	w.keep(t, network.Certify(t, writeRound, 1), network.Certify(t, writeRound+1, 2))
	w.policy.Dated = raisedAt(t, network, writeRound+1)
	state := w.turn(t)
	if rows := prices.rows(t); len(rows) != 1 || rows[0].Round() != writeRound || len(state.False) > 0 {
		t.Errorf("%d rows, %+v", len(rows), state)
	}
}

// A node whose clock is behind gets certificates of a round before it can know that it is outvoted in it.
func TestWriterWaitsForRound(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	prices := newSharedStore(t)
	w := newTestWriter(t, network, prices)
	w.policy.Dated = raisedAt(t, network, 2*writeRound)
	early := network.Certify(t, writeRound, 1)
	early.Completed = writeRound.Start().Add(-time.Second - w.cfg.SettlePeriod)
	w.keep(t, early)
	for want, now := range []time.Time{writeRound.Start().Add(-time.Second), writeRound.Start()} {
		w.now = now
		w.flush(t.Context(), 0)
		if rows := len(prices.rows(t)); rows != want {
			t.Errorf("at %v: %d rows", now, rows)
		}
	}
}

// A new file may come while a certificate is on its way to the journal.
func TestKeeperFollowsRoster(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	overtaken := network.Certify(t, writeRound+1, 2)
	k.engine.Certified(overtaken)
	k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1), overtaken})
	k.policy.Dated = raisedAt(t, network, writeRound+1)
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
	prices := newSharedStore(t)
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

// overtakenRota ends a writer's turn, and the round, while the writer waits.
type overtakenRota struct{ *testWriter }

func (r overtakenRota) WriteDelay(time.Time, time.Duration, time.Duration) time.Duration {
	r.now = r.now.Add(r.policy.Interval)
	r.writes.Store(false)
	return 0
}

// A change may begin during the delay of a writer, and outvote it.
func TestWriterLosesTurn(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	prices := newSharedStore(t)
	w := newTestWriter(t, network, prices)
	w.rota = overtakenRota{w}
	w.keep(t, network.Certify(t, writeRound, 1))
	w.turn(t)
	if rows := len(prices.rows(t)); rows > 0 {
		t.Errorf("%d rows", rows)
	}
}

// With a file, no row counts by what the journal remembers of earlier rosters.
func TestRosterOverridesJournal(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	c := network.Certify(t, writeRound, 1)
	row := &storetest.Rows(c, "write")[0]
	journal := newTestKeeper(t, network).journal
	n := new(Node)
	n.policy = network.Policy
	listsAt(t, journal, &n.policy, writeRound)
	n.policy.Dated = raisedAt(t, network, writeRound)
	n.earlier = listsAt(t, journal, &n.policy, writeRound)
	if n.namesQuorum(row) {
		t.Error("the row counts by an era")
	}
	due := &duePrice{certificate: &store.Kept{Certificate: c, Term: network.Term()}}
	if err := newRowVerifier(&n.policy).verifyProof(row, due); !errors.Is(err, global.ErrQuorum) {
		t.Errorf("by the term of a certificate: %v", err)
	}
}

// A certificate that a new file overtakes on the disk is reviewed, and is not shown after a restart.
func TestRosterComesDuringWrite(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	raised := raisedAt(t, network, writeRound)
	k := newTestKeeper(t, network)
	k.announcer.emit = func(Event) { k.policy.Dated = raised }
	k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
	k.keepWaiting(t.Context())
	if len(k.mustReview) == 0 {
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
