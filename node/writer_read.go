package node

import (
	"context"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
)

// storeAnswer is what the store has of some due certificates.
type storeAnswer struct {
	confirmed []store.Outcome // the prices of the certificates whose rows all hold
	rest      batch           // the prices of the others
	entries   []store.Found   // for rest, and for the extra ids
}

// readBack asks the store for the prices of some certificates, and for the rows with some ids.
func (t *turn) readBack(ctx context.Context, due []store.Kept, extraIDs []string) (storeAnswer, error) {
	confirmed, entries, err := store.ReadBack(ctx, t.prices, t.policy.Network, due, extraIDs)
	if err != nil {
		return storeAnswer{}, err
	}
	for i, newest := range confirmed {
		// A row that does not hold is reported by its id, which a confirmation lacks. So read all due rows.
		if !t.holdsFor(&due[i], newest) {
			all := newBatch(t.policy.Network, due)
			entries, err = t.prices.Read(ctx, all.rows, extraIDs)
			return storeAnswer{rest: all, entries: entries}, err
		}
	}
	var stored []store.Outcome
	var rest []store.Kept
	for i, kept := range due {
		newest := confirmed[i]
		if newest == nil {
			rest = append(rest, kept)
			continue
		}
		t.marker.noteRow(newest.ID, newest.CreatedTime.Time)
		stored = slices.Grow(stored, len(kept.Waiting))
		for _, pair := range kept.Waiting {
			stored = append(stored, store.Outcome{Round: kept.Round, Pair: pair})
		}
	}
	return storeAnswer{confirmed: stored, rest: newBatch(t.policy.Network, rest), entries: entries}, nil
}

// holdsFor reports whether a row of a confirmed certificate holds. Its writer may have had other signatures.
func (t *turn) holdsFor(kept *store.Kept, row *consensus.Row) bool {
	if row == nil || !slices.Contains(kept.Waiting, row.Pair) {
		return false
	}
	own := kept.Row(t.policy.Network, row.Pair)
	return t.verifier.verifyRow(row, &duePrice{certificate: kept, row: &own}) == rowHolds
}
