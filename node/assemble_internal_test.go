package node

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/keep"
	"github.com/gossip-price/gossip-price/node/repair/finality"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestCatchUpServiceBlamesOnlyInvalidRequests(t *testing.T) {
	t.Parallel()
	const writeRound = 1_763_800_200
	network := storetest.NewNetwork(t, "write", 5, 3)
	k := keep.New(keep.Parts{
		Env:          environment.Env{Policy: network.Policy},
		Journal:      storetest.Journal(t, "write"),
		Attestations: finality.Open(network.Policy, filepath.Join(t.TempDir(), "unsettled.json"), time.Now),
	})
	serve := syncService(k).Handler
	if _, err := serve(t.Context(), "", []byte{0xff}); !errors.Is(err, gossip.ErrInvalid) {
		t.Errorf("malformed request: got %v, want %v", err, gossip.ErrInvalid)
	}

	valid, err := network.NewWantByCertificates(writeRound, writeRound, func(func(consensus.Round, []price.Pair) bool) {})
	if err != nil {
		t.Fatal(err)
	}
	_ = k.Journal.Close()
	if _, err := serve(t.Context(), "", valid); err == nil || errors.Is(err, gossip.ErrInvalid) {
		t.Errorf("closed journal: got %v, want an error that doesn't blame the peer", err)
	}
}
