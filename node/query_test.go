package node_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
)

func TestSignedPricesIncludeTheBacklog(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 1, func(t *testing.T, s network) {
		first, n := s.NextRound(), s.Nodes[0]
		n.Start()
		pass(110 * time.Second)
		n.DatabaseDown.Store(true)
		second, third := s.NextRound(), s.NextRound()
		pass(5 * time.Second)

		want := func(pending ...consensus.Round) {
			t.Helper()
			page, err := n.SignedPrices(t.Context(), store.Query{})
			check(t, err)
			var listed, notStored []consensus.Round
			for _, row := range page.Rows {
				listed = append(listed, row.Round())
				if row.CreatedTime.IsZero() {
					notStored = append(notStored, row.Round())
				}
			}
			all := []consensus.Round{third, second, first}
			if !slices.Equal(listed, all) || !slices.Equal(notStored, pending) {
				t.Errorf("got rounds %v with %v pending, want %v with %v pending", listed, notStored, all, pending)
			}
		}
		n.DatabaseDown.Store(false)
		want(third, second)
		pass(100 * time.Second)
		want()
	})
}
