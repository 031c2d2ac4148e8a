package node

import (
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// A network began with one member. Prices that it signed alone count for that time, and for no later one.
func TestPriceByEarlierMembers(t *testing.T) {
	t.Parallel()
	founder, members, prices := storetest.NewNetwork(t, "write", 1, 1), writeNetwork(t), newSharedStore(t)
	w := newTestWriter(t, members, prices)
	n := &Node{stores: stores{prices: prices}}
	n.cfg.Network, n.policy = "write", members.Policy
	for i, term := range []store.Term{founder.Term(), members.Term(), members.Term()} { // starts of the node
		var err error
		if n.earlier, err = w.journal.Begin(t.Context(), term, writeRound+consensus.Round(10*i)); err != nil {
			t.Fatal(err)
		}
		_ = w.journal.Close()
		w.start(t, prices)
	}
	old, now := founder.Certify(t, writeRound+10, 1), members.Certify(t, writeRound+11, 2)
	for _, c := range []*consensus.Certificate{old, now, founder.Certify(t, writeRound+12, 3)} {
		if _, err := prices.Insert(t.Context(), storetest.Rows(c, "write")); err != nil {
			t.Fatal(err)
		}
	}
	for at, want := range map[consensus.Round]*consensus.Certificate{writeRound + 10: old, writeRound + 20: now} {
		if row, err := n.PriceAt(t.Context(), "ETH-USD", at.Start()); err != nil || row.Round() != want.Round {
			t.Errorf("price at %d: %+v, %v", at-writeRound, row, err)
		}
	}
}
