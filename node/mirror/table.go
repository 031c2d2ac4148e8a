package mirror

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// slot identifies a pair in a round. The mirror stores one row per slot.
type slot struct {
	round consensus.Round
	pair  price.Pair
}

func slotOf(row *consensus.Row) slot { return slot{row.Round(), row.Pair} }

const blockedReason = "it conflicts with a stored row; if that is an invalid row with this ID, delete that row and copy again, " +
	"and otherwise check your own unique indexes and triggers on prices"

// store inserts the verified rows whose slots have no valid row yet, and counts the results.
func (s *scan) store(ctx context.Context, batch []consensus.Row) error {
	// The sort is stable, so the source's first row for a slot wins, as it does for the source's readers.
	slices.SortStableFunc(batch, func(a, b consensus.Row) int { return cmp.Compare(a.Round(), b.Round()) })
	s.writing.Lock()
	defer s.writing.Unlock()
	filled, err := s.validRows(ctx, batch)
	if err != nil {
		return err
	}
	missing := firstPerSlot(batch, filled)
	done, err := s.prices.Insert(ctx, missing)
	if err != nil {
		return err
	}
	added := make(map[signing.Digest]bool, len(done.New))
	for _, id := range done.New {
		added[id] = true
	}
	if len(added) < len(missing) { // another writer may have been faster
		if filled, err = s.validRows(ctx, batch); err != nil {
			return err
		}
	}
	for _, row := range batch {
		switch {
		case added[row.ID]:
			delete(added, row.ID)
			row.CreatedTime.Time = done.Created
			filled[slotOf(&row)] = &row
			s.count(stored, &row)
		case filled[slotOf(&row)] != nil:
			s.count(duplicate, filled[slotOf(&row)])
		default:
			s.noteUnsettled(&row)
			s.skip(rejected, row.ID.String(), errors.New(cmp.Or(done.Refused[row.ID], blockedReason)))
		}
	}
	return nil
}

// firstPerSlot returns the first row for each slot that isn't filled.
func firstPerSlot(rows []consensus.Row, filled map[slot]*consensus.Row) (first []consensus.Row) {
	seen := make(map[slot]bool, len(rows))
	for _, row := range rows {
		if at := slotOf(&row); filled[at] == nil && !seen[at] {
			seen[at] = true
			first = append(first, row)
		}
	}
	return first
}

// validRows returns the database's first valid row for each of the batch's slots. Stored rows are verified too,
// because any node that shares the table can insert an invalid one.
func (s *scan) validRows(ctx context.Context, batch []consensus.Row) (map[slot]*consensus.Row, error) {
	own := s.maybeStored(ctx, firstPerSlot(batch, nil))
	found, err := s.prices.Read(ctx, own, nil)
	if err != nil {
		return nil, err
	}
	verified := make(map[signing.Digest]*consensus.Row, len(own))
	for i := range own {
		verified[own[i].ID] = &own[i]
	}
	filled := make(map[slot]*consensus.Row, len(own))
	for _, entry := range found {
		row := entry.Row
		if row != nil && filled[slotOf(row)] == nil && (isCopy(row, verified[row.ID]) || s.verifier.Verify(row) == nil) {
			filled[slotOf(row)] = row
		}
	}
	return filled, nil
}

// maybeStored returns the rows that must be looked up one by one. If the database has nothing between the first and
// the last round, only those two rounds remain, because other batches may share them. rows must be sorted by round.
func (m *mirror) maybeStored(ctx context.Context, rows []consensus.Row) []consensus.Row {
	first, last := rows[0].Round(), rows[len(rows)-1].Round()
	isInner := func(row consensus.Row) bool { return first < row.Round() && row.Round() < last }
	if !slices.ContainsFunc(rows, isInner) {
		return rows
	}
	inner := store.Query{Network: m.policy.Network, Since: (first + 1).Start(), Until: last.Start(), Limit: 1}
	page, err := m.prices.List(ctx, inner)
	if err != nil || len(page.Rows) > 0 || page.Junk > 0 {
		return rows // if the database is failing, the lookup of each row reports it
	}
	return slices.DeleteFunc(rows, isInner)
}

// isCopy reports whether a row has the same signed content and signatures as the verified row with its ID.
func isCopy(row, verified *consensus.Row) bool {
	return verified != nil && slices.Equal(row.SignData, verified.SignData) &&
		slices.Equal(row.Proof, verified.Proof) && row.VerifyID() == nil
}

// maxSigningTime is far longer than signing takes, even with skewed clocks.
const maxSigningTime = time.Hour

// withPlausibleColumns replaces the unsigned columns of a valid row if they contradict the signed ones.
// created_time needs no check, because only the database can set it.
func withPlausibleColumns(row consensus.Row) consensus.Row {
	if row.Lowest.IsZero() || row.Lowest.Compare(row.Price) > 0 || row.Highest.Compare(row.Price) < 0 {
		row.Lowest, row.Highest = row.Price, row.Price
	}
	if row.Observers < 1 || row.Observers > consensus.MaxSigners {
		row.Observers = len(row.SignData)
	}
	if row.LastSignedTime.Sub(row.ObservedTime.Time).Abs() > maxSigningTime {
		row.LastSignedTime = row.ObservedTime
	}
	return row
}

// minGap is the shortest step of gaps. It is longer than most rounds, so the time between two rounds isn't a gap.
const minGap = time.Hour

// gaps returns the periods in which the database has no rows, newest first: after its newest round, between rounds,
// and before its oldest. Each includes the rounds at its ends, which may be incomplete. Each query steps back by a
// tenth of the age, so a year takes about 80, and a gap shorter than two steps may go unnoticed.
func (m *mirror) gaps(ctx context.Context) (gaps []period) {
	now, first := time.Now(), m.firstRound(ctx, time.Time{})
	if first.IsZero() {
		return []period{{0, endOfTime}}
	}
	for at, step := now, minGap; at.After(first); {
		last := first // after an error too, so that everything older is copied
		page, _ := m.prices.List(ctx, store.Query{Network: m.policy.Network, Since: first, Until: at, Limit: 1})
		if len(page.Rows) > 0 {
			last = page.Rows[0].RoundTime.Time
		}
		if len(gaps) == 0 {
			gaps = []period{{last.Unix(), endOfTime}}
		} else if at.Sub(last) > step {
			next := cmp.Or(m.firstRound(ctx, at), now)
			gaps = append(gaps, period{last.Unix(), next.Unix() + 1})
		}
		step = max(minGap, now.Sub(last)/10)
		at = last.Add(-step)
	}
	return append(gaps, period{0, first.Unix() + 1})
}

// firstRound returns the first stored round at or after since. If it finds none or fails, it returns the zero time,
// which leaves a span open.
func (m *mirror) firstRound(ctx context.Context, since time.Time) (oldest time.Time) {
	series := store.NewSeries(m.prices, m.policy.Network, store.Pace{}, time.Now)
	pairs, _ := series.Pairs(ctx)
	tickers, _ := series.Tickers(ctx, pairs, since)
	for _, ticker := range tickers {
		if at := ticker.Open.Time; !at.IsZero() && (oldest.IsZero() || at.Before(oldest)) {
			oldest = at
		}
	}
	return oldest
}
