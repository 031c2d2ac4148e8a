package writer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// canary is the newest row that the node has seen in the store. A store that has lost it was set back, by a
// failover or an old backup. Each turn asks for the canary, and moves it on to a newer row.
type canary struct {
	saved    store.Newest // by an earlier turn; zero: none
	id       string       // of saved, as the store has it
	searched bool         // this turn has read from the store
	found    bool         // and saved was there
	newest   store.Newest // of the rows that this turn has found or written
}

// setBackTurns is in how many turns in a row the canary must be gone. Once may be a replica that lags.
const setBackTurns = 2

func (w *Writer) loadCanary(ctx context.Context) (*canary, error) {
	saved, err := w.Journal.Newest(ctx)
	if err != nil {
		return nil, err
	}
	return &canary{saved: saved, id: saved.ID.String()}, nil
}

// searchIn notes whether an answer of the store has the canary.
func (c *canary) searchIn(entries []store.Found) {
	c.searched = true
	if slices.ContainsFunc(entries, func(entry store.Found) bool { return entry.ID == c.id }) {
		c.found = true
	}
}

// noteRow makes a row the next canary, if it is the newest of this turn.
func (c *canary) noteRow(id signing.Digest, created time.Time) {
	if created.After(c.newest.Created) {
		c.newest = store.Newest{ID: id, Created: created}
	}
}

func (c *canary) isGone() bool {
	return c.saved.ID != signing.Digest{} && c.searched && !c.found
}

// checkSetBack ends a turn. It moves the canary on, or makes all prices due again if the row with the highest
// created_time that the node saw is gone in two of its turns in a row (rule 8.6).
func (w *Writer) checkSetBack(ctx context.Context, c *canary) error {
	if !c.isGone() {
		w.canaryMissed = 0
		return w.moveCanary(ctx, c)
	}
	w.canaryMissed++
	if w.canaryMissed < setBackTurns {
		return nil
	}
	w.canaryMissed = 0
	w.recordStoreID("") // it may be another store
	w.refusals = refusals{}
	w.Log.Warn("the price store was set back: all prices of the journal are checked, "+
		"and written where they are missing", "missing", c.saved.ID, "created", c.saved.Created)
	return w.Journal.DueAgain(ctx)
}

func (w *Writer) moveCanary(ctx context.Context, c *canary) error {
	if !c.newest.Created.After(c.saved.Created) {
		return nil
	}
	return w.Journal.SetNewest(ctx, c.newest)
}

// refusals tells a store that refuses some rows from a store that refuses all. A row that is at fault itself
// waits for an hour. Any other stays due, so it is tried in each turn and stored as soon as that is possible.
type refusals struct {
	storedRound  consensus.Round     // the newest round of which the node has seen a true row
	refusedPairs map[price.Pair]bool // while others were stored; at most the journal's pairs
	failure      error               // why the store takes no row at all; nil: it takes some
}

// noteStored records that the store has a true row of a round.
func (r *refusals) noteStored(round consensus.Round) { r.storedRound = max(r.storedRound, round) }

// classifyRefusals returns the rows that are at fault themselves: the store has a row of the same or a later
// round, or is known to refuse their pair. If it refused any other row and wrote none, it is failing: then
// r.failure is set, and no row is returned.
func (r *refusals) classifyRefusals(found, written, refused []store.Outcome) []store.Outcome {
	stored := slices.Concat(found, written)
	for _, outcome := range stored {
		r.noteStored(outcome.Round)
	}
	r.failure = nil
	var blamed []store.Outcome
	for _, outcome := range refused {
		switch {
		case outcome.Round <= r.storedRound || r.refusedPairs[outcome.Pair]:
			blamed = append(blamed, outcome)
		case len(written) == 0:
			r.failure = fmt.Errorf("all new prices are refused: %s", outcome.Refused)
			return nil
		}
	}
	r.notePairs(stored, blamed)
	return blamed
}

// notePairs remembers the pairs that the store refuses. With GP_DEVIATIONTHRESHOLD a turn may have no others.
// A pair that was just stored is never among them, so a store that refuses all rows is still noticed.
func (r *refusals) notePairs(stored, blamed []store.Outcome) {
	if len(stored) == 0 {
		return
	}
	if r.refusedPairs == nil {
		r.refusedPairs = map[price.Pair]bool{}
	}
	for _, outcome := range blamed {
		r.refusedPairs[outcome.Pair] = true
	}
	for _, outcome := range stored {
		delete(r.refusedPairs, outcome.Pair)
	}
}

// droppedReason stands for the error that a store does not give.
const droppedReason = "the store neither adds the row nor has it: a trigger or rule may drop it"

// wasDropped reports whether the store dropped a new row without an error: an earlier INSERT skipped it too,
// yet no row has its id.
func (t *turn) wasDropped(row *consensus.Row) bool {
	return row.Round() > t.refusals.storedRound && slices.Contains(t.absentIDs, row.ID.String())
}

// missingIDs returns the ids that an answer of the store lacks.
func missingIDs(ids []string, entries []store.Found) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		return slices.ContainsFunc(entries, func(entry store.Found) bool { return entry.ID == id })
	})
}
