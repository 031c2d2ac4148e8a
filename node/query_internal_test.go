package node

import (
	"context"
	"database/sql"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The network began with one member. Prices that it signed alone are valid for that period only.
func TestPriceAtAcceptsEarlierRosterOnlyForItsPeriod(t *testing.T) {
	t.Parallel()
	founder, members := storetest.NewNetwork(t, "write", 1, 1), writeNetwork(t)
	prices, _ := newStore(t)
	journal := newTestKeeper(t, members).journal
	n := &Node{stores: stores{prices: prices}}
	n.cfg.Network, n.policy = "write", members.Policy
	for i, network := range []*storetest.Network{founder, members, members} { // three node starts
		n.earlier = listsAt(t, journal, &network.Policy, writeRound+consensus.Round(10*i))
	}
	old, now := founder.Certify(t, writeRound+10, 1), members.Certify(t, writeRound+11, 2)
	for _, c := range []*consensus.Certificate{old, now, founder.Certify(t, writeRound+12, 3)} {
		if _, err := prices.Insert(t.Context(), storetest.Rows(c, "write")); err != nil {
			t.Fatal(err)
		}
	}
	for at, want := range map[consensus.Round]*consensus.Certificate{writeRound + 10: old, writeRound + 20: now} {
		if row, err := n.PriceAt(t.Context(), "ETH-USD", at.Start()); err != nil || row.Round() != want.Round {
			t.Errorf("PriceAt(+%d) = %+v, %v; want round %d", at-writeRound, row, err, want.Round)
		}
	}
}

// hangingStore blocks every Price query until it is cancelled.
type hangingStore struct{ store.Prices }

func (hangingStore) Price(ctx context.Context, _ signing.Digest) (*consensus.Row, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestRecentPriceIsServedWhileDatabaseHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := writeNetwork(t)
		k := newTestKeeper(t, network)
		c := network.Certify(t, network.RoundAt(time.Now()), 1)
		if _, err := k.keepFetched(t.Context(), []*consensus.Certificate{c}); err != nil {
			t.Fatal(err)
		}
		n := &Node{
			identity: k.announcer.identity,
			memory:   k.announcer.memory,
			stores:   stores{journal: k.journal, prices: hangingStore{}},
		}
		id := c.Answers[0].ID
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		if row, stored, err := n.Price(ctx, id); err != nil || stored || row.ID != id {
			t.Errorf("Price = %s, stored %t, %v; want %s, not stored", row.ID, stored, err, id)
		}
		cancel() // the API uses a cancelled context to query only memory
		if rounds, err := n.Rounds(ctx, history.Query{ID: id[:]}); err != nil || len(rounds) != 1 {
			t.Errorf("Rounds returned %d rounds, %v; want 1", len(rounds), err)
		}
	})
}

// The unreadable row may be the price, so the error must not simply say that there is none.
func TestPriceAtReportsUnreadableRows(t *testing.T) {
	t.Parallel()
	prices, path := newStore(t)
	network := writeNetwork(t)
	rows := storetest.Rows(network.Certify(t, writeRound, 1), "write")
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), "UPDATE prices SET lowest = ''"); err != nil {
		t.Fatal(err)
	}
	n := &Node{stores: stores{prices: prices}}
	n.cfg.Network = "write"
	n.policy = network.Policy
	_, err = n.PriceAt(t.Context(), "ETH-USD", writeRound.Start())
	if err == nil || !strings.Contains(err.Error(), "skipped 1 unreadable row)") {
		t.Errorf("PriceAt error = %v, want it to mention 1 unreadable row", err)
	}
}
