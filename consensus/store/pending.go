package store

import (
	"cmp"
	"context"
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// ListWithPending is like stored.List, but also lists the journal's pending prices, which have no CreatedTime. A
// price keeps its position when it gets stored, so paging neither skips nor repeats it. Pairs are in byte order,
// whatever the database's collation. A page may be short or empty without being the last.
//
// hasQuorum reports whether the signers that a row names are a quorum for its round. A pending price is omitted if
// they aren't, or if its pair and round have a valid stored row (rule 4.11).
//
// stored must be a database from Open, and q must not have Created.
func (j *Journal) ListWithPending(
	ctx context.Context, stored Lister, q Query, hasQuorum func(*consensus.Row) bool,
) (Page, error) {
	q.Limit = pageSize(q.Limit)
	// Read the journal first. A price that is stored between the two reads is then in both, rather than in neither.
	pending, err := j.listPending(ctx, q, hasQuorum)
	if err != nil {
		return Page{}, fmt.Errorf("list pending prices: %w", err)
	}
	q.forMerge = true
	page, err := stored.List(ctx, q)
	if err != nil {
		return Page{}, err
	}
	m := merger{
		limit:      q.Limit,
		hasQuorum:  hasQuorum,
		signatures: consensus.NewVerifier(func(signing.Address) bool { return true }, 0),
		pending:    pending,
		stored:     page,
	}
	return m.merge(), nil
}

// slot is a pair in a round. In a listing, a slot's pending price follows its stored rows.
type slot struct {
	round consensus.Round
	pair  price.Pair
}

// afterAllPairs sorts after the name of any pair.
const afterAllPairs = "~"

func slotOf(row *consensus.Row) slot { return slot{round: row.Round(), pair: row.Pair} }

// end returns the position after the slot's stored rows and its pending price.
func (s slot) end() sortKey {
	return sortKey{round: timeText(s.round.Start()), pair: string(s.pair), created: timeText(endOfTime)}
}

// compare returns a negative number if the key is listed before the slot, and zero if it is in the slot.
func (k sortKey) compare(s slot) int {
	byRound := strings.Compare(timeText(s.round.Start()), k.round) // how SQLite orders an unreadable time
	if t, err := time.Parse(time.RFC3339Nano, k.round); err == nil {
		byRound = s.round.Start().Compare(t)
	}
	return cmp.Or(byRound, strings.Compare(k.pair, string(s.pair)))
}

// pendingRange is the slots whose pending prices a query selects.
type pendingRange struct {
	oldest, newest consensus.Round // inclusive
	pair           price.Pair      // empty for all pairs
	below          *sortKey        // nil for the first page
}

func (q *Query) pendingRange() (pendingRange, error) {
	since, until := boundRange(q.Since, q.Until)
	r := pendingRange{oldest: firstRoundFrom(since), newest: firstRoundFrom(until) - 1, pair: q.Pair}
	if q.Below == "" {
		return r, nil
	}
	below, err := q.Below.sortKey()
	if err != nil {
		return pendingRange{}, err
	}
	r.below = &below
	// The cursor's time may be unreadable, in which case it can only be compared.
	firstPassed := sort.Search(int(r.newest+1), func(round int) bool {
		return below.compare(slot{round: consensus.Round(round), pair: afterAllPairs}) >= 0
	})
	r.newest = consensus.Round(firstPassed) - 1
	return r, nil
}

// firstRoundFrom returns the first round that starts at or after t, with the precision of the database's bounds.
func firstRoundFrom(t time.Time) consensus.Round {
	return consensus.Round(t.Add(time.Second - time.Millisecond).Unix())
}

// selects reports whether the range includes a slot from one of its rounds.
func (r *pendingRange) selects(s slot) bool {
	if r.pair != "" && r.pair != s.pair {
		return false
	}
	if r.below == nil {
		return true
	}
	order := r.below.compare(s)
	return order < 0 || order == 0 && r.below.pendingFollows
}

// merger combines a page of stored rows and a page of pending prices that start at the same position. It stops where
// either page does, unless that is the last one, because the next page may have a price that comes first.
type merger struct {
	limit      int
	hasQuorum  func(*consensus.Row) bool
	signatures *consensus.Verifier

	pending pendingPage // what is left to merge
	stored  Page        // likewise

	merged Page
	last   sortKey // the position that merged has reached
}

func (m *merger) merge() Page {
	for len(m.merged.Rows) < m.limit {
		switch {
		case len(m.stored.visited) == 0 && m.stored.Next != "":
			return m.cut()
		case m.storedIsNext():
			m.takeStored()
		case len(m.pending.rows) > 0:
			m.takePending()
		case m.pending.stop != nil:
			m.last = m.pending.stop.end()
			return m.cut()
		default:
			return m.merged
		}
	}
	return m.cut()
}

func (m *merger) storedIsNext() bool {
	if len(m.stored.visited) == 0 {
		return false
	}
	key := m.stored.visited[0].key
	if len(m.pending.rows) > 0 {
		return key.compare(slotOf(&m.pending.rows[0])) <= 0
	}
	return m.pending.stop == nil || key.compare(*m.pending.stop) <= 0
}

func (m *merger) takeStored() {
	next := m.stored.visited[0]
	m.stored.visited = m.stored.visited[1:]
	m.last = next.key
	m.last.pendingFollows = len(m.pending.rows) > 0 && next.key.compare(slotOf(&m.pending.rows[0])) == 0
	if !next.readable {
		m.merged.Junk++
		return
	}
	row := m.stored.Rows[0]
	m.stored.Rows = m.stored.Rows[1:]
	m.merged.Rows = append(m.merged.Rows, row)
	// Any member can insert a row, so an invalid one must not hide a price.
	if m.last.pendingFollows && m.hasQuorum(&row) && m.signatures.Verify(&row) == nil {
		m.pending.rows = m.pending.rows[1:]
		m.last.pendingFollows = false
	}
}

func (m *merger) takePending() {
	row := m.pending.rows[0]
	m.pending.rows = m.pending.rows[1:]
	m.merged.Rows = append(m.merged.Rows, row)
	m.last = slotOf(&row).end()
}

// cut returns the merged rows as a page that isn't the last.
func (m *merger) cut() Page {
	m.merged.Next = m.last.cursor()
	return m.merged
}
