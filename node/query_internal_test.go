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

// A network began with one member. Prices that it signed alone count for that time, and for no later one.
func TestPriceByEarlierMembers(t *testing.T) {
	t.Parallel()
	founder, members := storetest.NewNetwork(t, "write", 1, 1), writeNetwork(t)
	prices, _ := newStore(t)
	journal := newTestKeeper(t, members).journal
	n := &Node{stores: stores{prices: prices}}
	n.cfg.Network, n.policy = "write", members.Policy
	for i, network := range []*storetest.Network{founder, members, members} { // starts of the node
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
			t.Errorf("price at %d: %+v, %v", at-writeRound, row, err)
		}
	}
}

// hangingStore never answers a question for a price.
type hangingStore struct{ store.Prices }

func (hangingStore) Price(ctx context.Context, _ signing.Digest) (*consensus.Row, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// A node gives the round and the proof of a recent price while its database hangs.
func TestAnswersBesideHangingStore(t *testing.T) {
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
			t.Errorf("price %s, stored %v, %v", row.ID, stored, err)
		}
		cancel() // the API asks this way for what is in memory
		if rounds, err := n.Rounds(ctx, history.Query{ID: id[:]}); err != nil || len(rounds) != 1 {
			t.Errorf("%d rounds, %v", len(rounds), err)
		}
	})
}

// The store may have the price, so the answer does not say that it has none.
func TestPriceAtBehindUnreadableEntry(t *testing.T) {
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
		t.Errorf("PriceAt = %v", err)
	}
}
