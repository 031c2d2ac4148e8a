package store_test

import (
	"log/slog"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// A shelved certificate stops waiting, makes room for another one, and stays as long as one of the round in
// which it was shelved.
func TestShelf(t *testing.T) {
	t.Parallel()
	const signed, shelved = 1_800_000_000, 1_800_500_000
	succeed := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	network := storetest.NewNetwork(t, "shelf", 4, 3)
	j, err := store.OpenJournal(ctx, filepath.Join(t.TempDir(), "j.db"), "shelf", slog.New(slog.DiscardHandler))
	succeed(err)
	defer j.Close()
	first := network.Certify(t, signed, 1)
	_, err = j.Keep(ctx, network.Term(), []*consensus.Certificate{first})
	succeed(err)

	succeed(j.Shelve(ctx, shelved, []signing.Digest{first.Root}))
	if backlog, err := j.Backlog(ctx); err != nil || backlog.Waiting != 0 {
		t.Errorf("%+v, %v", backlog, err)
	}
	kept, err := j.Keep(ctx, network.Term(), []*consensus.Certificate{network.Certify(t, signed, 2)})
	if err != nil || len(kept) != 1 {
		t.Errorf("%d certificates take its place, %v", len(kept), err)
	}

	succeed(j.Prune(ctx, shelved))
	page, err := j.Shelved(ctx, 0)
	if err != nil || len(page.Certificates) != 1 {
		t.Fatalf("%+v, %v", page, err)
	}
	got := page.Certificates[0].Row("shelf", "ETH-USD")
	if !reflect.DeepEqual(got, first.Row("shelf", "ETH-USD")) {
		t.Errorf("it comes back as %+v", got)
	}
	succeed(j.Prune(ctx, shelved+1))
	if page, err := j.Shelved(ctx, 0); err != nil || page.Next != 0 {
		t.Errorf("after its time: %+v, %v", page, err)
	}
}
