package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/node/api"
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
	n := &Node{stores: stores{prices: prices, began: writeRound + 2}}
	n.cfg.Network = "write"
	n.policy = present.Policy
	at := (writeRound + 1).Start()
	if _, err := n.PriceAt(t.Context(), "ETH-USD", at); !errors.Is(err, api.ErrNotFound) {
		t.Errorf("before its start: %v", err)
	}
	n.began = writeRound + 1
	if row, err := n.PriceAt(t.Context(), "ETH-USD", at); err != nil || row.Round() != writeRound {
		t.Errorf("after its start: %v, %v", row.RoundTime, err)
	}
}
