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

// canary tracks the newest row that the node has seen in the database. If that row disappears, the database
// was replaced or rolled back, for example by a failover or a restore from backup. Each turn looks for the
// canary and then advances it to a newer row.
type canary struct {
	saved    store.Newest // the canary from an earlier turn; zero if there is none
	id       string       // saved.ID as stored in the database
	searched bool         // this turn has queried the database
	found    bool         // this turn found the saved row
	future   time.Time    // a later created_time shows that a clock was wrong

	newest      store.Newest // the next canary; saved until this turn finds or inserts a newer row
	newestRound consensus.Round
}

// rollbackTurns is the number of consecutive turns in which the canary must be missing. A single miss could
// be replication lag.
const rollbackTurns = 2

func (w *Writer) loadCanary(ctx context.Context) (*canary, error) {
	saved, err := w.Journal.Newest(ctx)
	if err != nil {
		return nil, err
	}
	return &canary{saved: saved, id: saved.ID.String(), future: w.Now().Add(w.Policy.ClockSkew), newest: saved}, nil
}

// searchIn records whether a query result contains the canary.
func (c *canary) searchIn(entries []store.Found) {
	c.searched = true
	for _, entry := range entries {
		if entry.ID != c.id {
			continue
		}
		c.found = true
		if entry.Row != nil && entry.Row.ID == c.newest.ID {
			c.newestRound = entry.Row.Round()
		}
	}
}

// noteFound makes a row that another node stored the next canary, if it is newer. A created_time in the future says
// nothing about the order of two rows, so their rounds decide instead.
func (c *canary) noteFound(row *consensus.Row) {
	isNewer := row.CreatedTime.After(c.newest.Created)
	isMisdated := row.CreatedTime.After(c.future) || c.newest.Created.After(c.future)
	if isMisdated && row.Round() != c.newestRound {
		isNewer = row.Round() > c.newestRound
	}
	if isNewer {
		c.moveTo(row, row.CreatedTime.Time)
	}
}

func (c *canary) moveTo(row *consensus.Row, created time.Time) {
	c.newest, c.newestRound = store.Newest{ID: row.ID, Created: created}, row.Round()
}

func (c *canary) isMissing() bool {
	return c.saved.ID != signing.Digest{} && c.searched && !c.found
}

// checkRollback advances the canary at the end of a turn. If the canary has been missing for rollbackTurns
// turns, it makes all prices in the journal due again instead (rule 8.6).
func (w *Writer) checkRollback(ctx context.Context, c *canary) error {
	if !c.isMissing() {
		w.canaryMissed = 0
		if c.newest.ID == c.saved.ID {
			return nil
		}
		return w.Journal.SetNewest(ctx, c.newest)
	}
	w.canaryMissed++
	if w.canaryMissed < rollbackTurns {
		return nil
	}
	w.canaryMissed = 0
	w.update(func(s *State) { s.Store = "" }) // this may be a different database
	w.rejections = rejections{}
	// The journal doesn't record which database had the row, so this may as well be a move to another one.
	w.Log.Warn("database is missing earlier prices, writing them from the journal",
		"missing", c.saved.ID, "created", c.saved.Created,
		"remedy", "after a move or a restore, copy prices older than GP_ARCHIVE with gossip-price mirror")
	return w.Journal.DueAgain(ctx)
}

// rejections distinguishes a database that rejects specific rows from one that rejects every row. If the row
// itself is the problem, it is retried after an hour. Any other rejected row stays due, so it is retried
// every turn and stored as soon as the database recovers.
type rejections struct {
	storedRound   consensus.Round     // the newest round for which the node has seen a valid row
	rejectedPairs map[price.Pair]bool // rejected while other pairs were stored; bounded by the journal's pairs
	failure       error               // why the database rejects every row; nil if it accepts some
}

// noteStored records that the database has a valid row for round.
func (r *rejections) noteStored(round consensus.Round) { r.storedRound = max(r.storedRound, round) }

// classifyRejections returns the rejected rows that are themselves the problem: the database has a row from
// the same or a later round, or is known to reject their pair. If it rejected any other row and wrote
// nothing, the database is failing. In that case classifyRejections sets r.failure and returns nil.
func (r *rejections) classifyRejections(found, written, rejected []store.Outcome) []store.Outcome {
	stored := slices.Concat(found, written)
	for _, outcome := range stored {
		r.noteStored(outcome.Round)
	}
	r.failure = nil
	var badRows []store.Outcome
	for _, outcome := range rejected {
		switch {
		case outcome.Round <= r.storedRound || r.rejectedPairs[outcome.Pair]:
			badRows = append(badRows, outcome)
		case len(written) == 0:
			r.failure = fmt.Errorf("the database rejects all new prices: %s", outcome.Refused)
			return nil
		}
	}
	r.notePairs(stored, badRows)
	return badRows
}

// notePairs remembers which pairs the database rejects, because with GP_DEVIATIONTHRESHOLD a turn may contain
// only those pairs. A pair that was just stored is removed from the set, so a database that starts rejecting
// every row is still detected.
func (r *rejections) notePairs(stored, badRows []store.Outcome) {
	if len(stored) == 0 {
		return
	}
	if r.rejectedPairs == nil {
		r.rejectedPairs = map[price.Pair]bool{}
	}
	for _, outcome := range badRows {
		r.rejectedPairs[outcome.Pair] = true
	}
	for _, outcome := range stored {
		delete(r.rejectedPairs, outcome.Pair)
	}
}

// droppedReason is the rejection reason for a row that the database discarded without an error.
const droppedReason = "the database silently discarded the row; check for a trigger or rule on table prices"

// wasDropped reports whether the database silently discarded a new row: an earlier INSERT skipped it too, yet
// no row with its ID exists.
func (t *turn) wasDropped(row *consensus.Row) bool {
	return row.Round() > t.rejections.storedRound && slices.Contains(t.absentIDs, row.ID.String())
}

// missingIDs returns the IDs that don't appear in a query result.
func missingIDs(ids []string, entries []store.Found) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		return slices.ContainsFunc(entries, func(entry store.Found) bool { return entry.ID == id })
	})
}
