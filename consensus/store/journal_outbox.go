package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// The outbox is the part of the journal that tracks pending prices. The writer fetches them with DuePrices
// and records the results with Mark.

// Outcome is the result of trying to store a price.
type Outcome struct {
	Round   consensus.Round
	Pair    price.Pair
	Row     *consensus.Row // the stored row, if it came from a certificate other than the node's own
	Refused string         // why the database rejected the price; empty if it is stored
}

// Backlog summarizes the prices that are not stored yet.
type Backlog struct {
	Waiting int             // the number of pending prices, including rejected ones
	Since   time.Time       // when the oldest pending price was certified; zero if there is none
	Refused int             // the number of prices that the database rejected on the last attempt
	Reason  string          // the reason for one of those rejections
	Stored  consensus.Round // all prices in the journal up to this round are stored; 0 if there is none
}

const (
	// retryPeriod is the delay before a rejected price is retried.
	retryPeriod = time.Hour
	// clockSlack is how far in the future a timestamp may be before it is considered wrong.
	clockSlack = time.Minute
	// maxLead is how far a correct timestamp can be ahead of the time passed to DuePrices. That time is now
	// minus GP_SETTLEPERIOD, which is at most an hour.
	maxLead = time.Hour + clockSlack
)

// A certificate's marks column is a JSON object with a mark for each price that has an outcome. If the
// database has rows from another certificate, the marks include those rows, which adds up to megabytes with
// 1,000 pairs. A single member that signs two reports can cause that in every round. For that reason only
// loadMarkedRows decodes the rows, and the rest of the outbox works on a pendingList.

// mark is the on-disk form of an Outcome.
type mark struct {
	Row    *consensus.Row `json:",omitempty"`
	Reason string         `json:",omitempty"` // why the database rejected the price; empty if it is stored
	Retry  time.Time      `json:",omitzero"`  // when to retry a rejected price
}

// marks holds the marks of a certificate or a round, by pair.
type marks map[price.Pair]mark

// pendingList holds the pending prices of a certificate, sorted by pair.
type pendingList []pendingPrice

type pendingPrice struct {
	pair      price.Pair
	rejection *mark // nil unless the database rejected the price
}

// maxPendingBytes limits the memory used by cached pending lists.
const maxPendingBytes = 16 << 20

const selectPendingSQL = recordsWhere + "round = ? AND waiting > 0"

// Mark records outcomes in one transaction. Rejected prices become due again an hour after now. Mark ignores
// prices that are not in the journal, and certificates whose prices are all stored.
func (j *Journal) Mark(ctx context.Context, now time.Time, list []Outcome) error {
	sizes := map[consensus.Round]int{}
	for _, o := range list {
		sizes[o.Round]++
	}
	rounds := map[consensus.Round]marks{}
	for _, o := range list {
		if rounds[o.Round] == nil {
			rounds[o.Round] = make(marks, sizes[o.Round])
		}
		rounds[o.Round][o.Pair] = newMark(o, now)
	}
	return j.call(ctx, callLimit, "mark prices in", func(t *transaction) {
		for round, roundMarks := range rounds {
			for _, r := range t.selectRecords(selectPendingSQL, round) {
				t.markCertificate(r, roundMarks)
			}
		}
	})
}

// newMark converts an outcome to a mark. It copies the row, because the transaction may outlive Mark.
func newMark(o Outcome, now time.Time) mark {
	m := mark{Reason: o.Refused}
	if o.Refused != "" {
		// Rejected rows are retried every hour. Round(0) strips the monotonic reading, so the cached
		// and the on-disk value both follow the wall clock.
		m.Retry = now.Add(retryPeriod).Round(0)
	}
	if o.Row != nil {
		m.Row = new(*o.Row)
		m.Row.SignData = slices.Clone(o.Row.SignData)
		m.Row.Proof = slices.Clone(o.Row.Proof)
	}
	return m
}

const (
	// firstMarksSQL sets the marks (?4) of a certificate that has none.
	firstMarksSQL = "UPDATE certificates SET waiting = ?1, refused = ?2, due = ?3, marks = ?4 WHERE number = ?5"
	// mergeMarksSQL also keeps the existing marks of other pairs, unless they are redundant. The merge runs in
	// SQLite, so the rows inside the marks are never decoded.
	mergeMarksSQL = `UPDATE certificates SET waiting = ?1, refused = ?2, due = ?3, marks = (
		SELECT json_group_object(key, json(value)) FROM (
			SELECT key, value FROM json_each(?4)
			UNION ALL
			SELECT key, value FROM json_each(marks)
			WHERE key NOT IN (SELECT key FROM json_each(?4))
				AND (?1 > 0 OR json_type(value, '$.Row') IS NOT NULL)))
		WHERE number = ?5`
)

// markCertificate applies the marks of a round that belong to the certificate's pairs.
func (t *transaction) markCertificate(r record, roundMarks marks) {
	s := t.loadScope(r)
	isMarked := func(pair price.Pair) bool {
		_, marked := roundMarks[pair]
		return marked
	}
	if !slices.ContainsFunc(s.Pairs, isMarked) {
		return
	}
	waiting := t.loadPending(r).withMarks(s.Pairs, roundMarks)

	added := marks{}
	for _, pair := range s.Pairs {
		m, marked := roundMarks[pair]
		// A mark without a row is redundant once nothing is pending.
		if marked && (len(waiting) > 0 || m.Row != nil) {
			added[pair] = m
		}
	}
	update := mergeMarksSQL
	if r.isUnmarked(s) {
		update = firstMarksSQL
	}
	t.exec(update,
		len(waiting), waiting.countRejected(), waiting.firstDue(r.completed).UnixMilli(), jsonText(added), r.number)
	t.cachePending(r, waiting)
}

// isUnmarked reports whether none of the certificate's prices has an outcome yet.
func (r record) isUnmarked(s *scope) bool {
	return r.waiting == len(s.Pairs) && r.refused == 0
}

// loadPending returns the pending prices of a record. It only reads the marks if the certificate is partly
// marked and not cached, for example after a restart.
func (t *transaction) loadPending(r record) pendingList {
	if r.waiting == 0 {
		return nil
	}
	s := t.loadScope(r)
	// Checking this before the cache makes a stale entry harmless: markCertificate replaces the entry as soon
	// as the certificate number has marks again.
	if r.isUnmarked(s) {
		return allPending(s.Pairs)
	}
	if waiting, found := t.pending.get(r.number); found {
		return waiting
	}
	const withoutRows = "(SELECT json_group_object(key, json_remove(value, '$.Row')) FROM json_each(marks))"
	waiting := allPending(s.Pairs).withMarks(s.Pairs, t.loadMarks(r, withoutRows))
	t.cachePending(r, waiting)
	return waiting
}

func (j *Journal) cachePending(r record, waiting pendingList) {
	if len(waiting) == 0 {
		j.pending.remove(r.number)
		return
	}
	const priceBytes = 64
	const rejectionBytes = 256
	j.pending.put(r.number, waiting, priceBytes*len(waiting)+rejectionBytes*waiting.countRejected())
}

// loadMarkedRows returns, for the given pairs of a record, the stored rows that came from other certificates.
func (t *transaction) loadMarkedRows(r record, pairs []price.Pair) map[price.Pair]*consensus.Row {
	marked := t.loadMarks(r, "marks")
	rows := map[price.Pair]*consensus.Row{}
	for _, pair := range pairs {
		if row := marked[pair].Row; row != nil {
			rows[pair] = row
		}
	}
	return rows
}

// loadMarks evaluates a SQL expression for a record and decodes the result as marks.
func (t *transaction) loadMarks(r record, expression string) (marked marks) {
	var text []byte
	query := "SELECT " + expression + " FROM certificates WHERE number = ?"
	if !t.scan([]any{&text}, query, r.number) { // selectRecords just returned this record
		t.fail(fmt.Errorf("%w: certificate %d is missing", errCorrupt, r.number))
	}
	t.fail(unmarshalStored(text, &marked))
	return marked
}

// DueAgain clears all marks and the Newest row, which makes every price in the journal due again. The writer
// calls it after the database was rolled back (rule 8.6).
func (j *Journal) DueAgain(ctx context.Context) error {
	return j.call(ctx, bulkLimit, "requeue all prices in", func(t *transaction) {
		t.exec(`DELETE FROM state WHERE name = 'newest';
			UPDATE certificates SET refused = 0, due = completed, marks = '{}',
				waiting = coalesce(
					(SELECT json_array_length(term, '$.Pairs') FROM terms WHERE number = certificates.term),
					0) -- the scope was lost to corruption`)
	})
}

const backlogSQL = `SELECT
		coalesce(sum(waiting), 0),
		coalesce(sum(refused), 0),
		coalesce(min(iif(completed > ?1 AND round * 1000 <= ?1, round * 1000, completed)), 0),
		coalesce((SELECT max(round) FROM certificates WHERE round <
			coalesce((SELECT min(round) FROM certificates WHERE waiting > 0), 9e18)), 0)
	FROM certificates WHERE waiting > 0`

// Backlog summarizes the pending prices. A certificate that is dated in the future, by the system clock, is
// aged from the start of its round.
func (j *Journal) Backlog(ctx context.Context) (Backlog, error) {
	return queryJournal(ctx, j, callLimit, "count pending prices in", func(t *transaction) (b Backlog) {
		var since int64
		future := time.Now().Add(clockSlack)
		t.scan([]any{&b.Waiting, &b.Refused, &since, &b.Stored}, backlogSQL, future.UnixMilli())
		if since > 0 {
			b.Since = time.UnixMilli(since).UTC()
		}
		if b.Refused > 0 {
			b.Reason = t.loadReason()
		}
		return b
	})
}

// PendingSince returns the round time of the oldest pending price that the database hasn't rejected, or the zero time.
func (j *Journal) PendingSince(ctx context.Context) (time.Time, error) {
	// "waiting > 0" selects the partial index.
	const query = "SELECT min(round) FROM certificates WHERE waiting > 0 AND waiting > refused"
	return queryJournal(ctx, j, callLimit, "find pending prices in", func(t *transaction) time.Time {
		var round sql.Null[consensus.Round]
		t.scan([]any{&round}, query)
		if !round.Valid {
			return time.Time{}
		}
		return round.V.Start()
	})
}

// loadReason returns the rejection reason of the oldest rejected price.
func (t *transaction) loadReason() string {
	for _, r := range t.selectRecords(recordsWhere + "waiting > 0 AND refused > 0 ORDER BY round LIMIT 1") {
		for _, p := range t.loadPending(r) {
			if p.rejection != nil {
				return p.rejection.Reason
			}
		}
	}
	return ""
}

func allPending(pairs []price.Pair) pendingList {
	list := make(pendingList, len(pairs))
	for i, pair := range pairs {
		list[i].pair = pair
	}
	return list
}

// withMarks returns the pending list after applying added to a certificate with the given pairs.
func (l pendingList) withMarks(pairs []price.Pair, added marks) (result pendingList) {
	for _, pair := range pairs {
		m, marked := added[pair]
		isPending := l.startsWith(pair)
		// Clone the pair so that a cached list doesn't pin the text of its whole scope.
		switch {
		case m.Reason != "":
			rejection := &mark{Reason: m.Reason, Retry: m.Retry}
			result = append(result, pendingPrice{pair: clonePair(pair), rejection: rejection})
		case isPending && !marked:
			result = append(result, pendingPrice{pair: clonePair(pair), rejection: l[0].rejection})
		}
		if isPending {
			l = l[1:]
		}
	}
	return result
}

func clonePair(pair price.Pair) price.Pair {
	return price.Pair(strings.Clone(string(pair)))
}

// storedOf returns the pairs that are not in the list.
func (l pendingList) storedOf(pairs []price.Pair) (stored []price.Pair) {
	for _, pair := range pairs {
		if l.startsWith(pair) {
			l = l[1:]
		} else {
			stored = append(stored, pair)
		}
	}
	return stored
}

func (l pendingList) startsWith(pair price.Pair) bool {
	return len(l) > 0 && l[0].pair == pair
}

// dueAt returns the pairs that are not waiting out a retry delay at the given time.
func (l pendingList) dueAt(at time.Time) (pairs []price.Pair) {
	latest := at.Add(maxLead + retryPeriod) // any later retry time was set by a clock that was ahead
	for _, p := range l {
		if p.rejection == nil || !p.rejection.Retry.After(at) || p.rejection.Retry.After(latest) {
			pairs = append(pairs, p.pair)
		}
	}
	return pairs
}

// firstDue returns the earliest time at which any of the prices may be written, ignoring the settle period.
func (l pendingList) firstDue(completed time.Time) (first time.Time) {
	for i, p := range l {
		due := completed
		if p.rejection != nil {
			due = p.rejection.Retry
		}
		if i == 0 || due.Before(first) {
			first = due
		}
	}
	return first
}

func (l pendingList) countRejected() (count int) {
	for _, p := range l {
		if p.rejection != nil {
			count++
		}
	}
	return count
}
