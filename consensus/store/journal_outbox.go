package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// The outbox is the part of the journal that tracks prices on their way to the price store. The writer gets
// them from DuePrices, and reports the store's answers to Mark.

// Outcome is how the price store took a price.
type Outcome struct {
	Round   consensus.Round
	Pair    price.Pair
	Row     *consensus.Row // the stored row, if it comes from another certificate than the node's own
	Refused string         // why the store does not take the price; empty: it is stored
}

// Backlog is what waits for the price store.
type Backlog struct {
	Waiting int             // prices, with those that the store refused
	Since   time.Time       // when the oldest of them was certified; zero: none
	Refused int             // prices that the store refused when it was last tried
	Reason  string          // why it refused one of them
	Stored  consensus.Round // the last round up to which all prices of the journal are stored; 0: none
}

const (
	// retryPeriod is how long a price waits after the store has refused it.
	retryPeriod = time.Hour
	// clockSlack is how far a date may lie in the future without counting as wrong.
	clockSlack = time.Minute
	// maxLead is how far a right date can lie after the time that DuePrices is given. That is the present
	// less GP_SETTLEPERIOD, which is an hour at most.
	maxLead = time.Hour + clockSlack
)

// The column marks of a certificate is a JSON object with a mark for each price that the store has answered.
// If the store has the rows of another certificate, the marks hold those rows: megabytes with 1,000 pairs.
// One member that signs two reports can cause that in each round. So only loadMarkedRows decodes rows,
// and the outbox works on a waitingList.

// mark is an Outcome in the file.
type mark struct {
	Row    *consensus.Row `json:",omitempty"`
	Reason string         `json:",omitempty"` // why the store refused the price; empty: it is stored
	Retry  time.Time      `json:",omitzero"`  // when to try a refused price again
}

// marks are the marks of a certificate, or of a round.
type marks map[price.Pair]mark

// waitingList has the prices of a certificate that are not stored, in the order of its pairs.
type waitingList []waitingPrice

type waitingPrice struct {
	pair    price.Pair
	refusal *mark // nil: the store has not answered
}

// maxWaitingBytes bounds the waiting lists in memory.
const maxWaitingBytes = 16 << 20

const selectWaitingSQL = recordsWhere + "round = ? AND waiting > 0"

// Mark remembers how the price store took prices, in one transaction. Refused prices are due again an hour
// after now. Mark ignores prices that the journal lacks, and certificates whose prices are all stored.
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
	return j.call(ctx, "mark prices of", func(ctx context.Context, tx *sql.Tx) error {
		for round, ofRound := range rounds {
			records, err := j.selectRecords(ctx, tx, selectWaitingSQL, round)
			if err != nil {
				return err
			}
			for _, r := range records {
				if err := j.markCertificate(ctx, tx, r, ofRound); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// newMark returns the mark of an outcome. It copies the row, because the transaction may outlive Mark.
func newMark(o Outcome, now time.Time) mark {
	m := mark{Reason: o.Refused}
	if o.Refused != "" {
		// Rule 8.6: rejected rows are retried every hour. Both memory and the file use the wall clock.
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
	// mergeMarksSQL also keeps the earlier marks of other pairs, unless they are redundant. SQLite copies the
	// rows in them without decoding them.
	mergeMarksSQL = `UPDATE certificates SET waiting = ?1, refused = ?2, due = ?3, marks = (
		SELECT json_group_object(key, json(value)) FROM (
			SELECT key, value FROM json_each(?4)
			UNION ALL
			SELECT key, value FROM json_each(marks)
			WHERE key NOT IN (SELECT key FROM json_each(?4))
				AND (?1 > 0 OR json_type(value, '$.Row') IS NOT NULL)))
		WHERE number = ?5`
)

// markCertificate adds to a certificate the marks that concern its pairs.
func (j *Journal) markCertificate(ctx context.Context, tx *sql.Tx, r record, ofRound marks) error {
	s, err := j.loadScope(ctx, tx, r)
	if err != nil {
		return err
	}
	isMarked := func(pair price.Pair) bool {
		_, marked := ofRound[pair]
		return marked
	}
	if !slices.ContainsFunc(s.Pairs, isMarked) {
		return nil
	}
	waiting, err := j.loadWaiting(ctx, tx, r)
	if err != nil {
		return err
	}
	waiting = waiting.withMarks(s.Pairs, ofRound)

	added := marks{}
	for _, pair := range s.Pairs {
		m, marked := ofRound[pair]
		// A mark without a row is redundant once nothing is waiting.
		if marked && (len(waiting) > 0 || m.Row != nil) {
			added[pair] = m
		}
	}
	update := mergeMarksSQL
	if r.isUnmarked(s) {
		update = firstMarksSQL
	}
	_, err = j.exec(ctx, tx, update,
		len(waiting), waiting.countRefused(), waiting.firstDue(r.completed).UnixMilli(), jsonText(added), r.number)
	if err != nil {
		return err
	}
	j.queue.NoteProgress()
	j.cacheWaiting(r, waiting)
	return nil
}

// isUnmarked reports whether the store has answered none of a certificate's prices.
func (r record) isUnmarked(s *scope) bool {
	return r.waiting == len(s.Pairs) && r.refused == 0
}

// loadWaiting returns the waiting prices of a record. It reads marks only for a certificate that is partly
// marked and not in the cache, as after a start.
func (j *Journal) loadWaiting(ctx context.Context, tx *sql.Tx, r record) (waitingList, error) {
	if r.waiting == 0 {
		return nil, nil
	}
	s, err := j.loadScope(ctx, tx, r)
	if err != nil {
		return nil, err
	}
	// This comes before the cache, so an entry that outlives its marks does no harm: markCertificate replaces
	// the entry when the number has marks again.
	if r.isUnmarked(s) {
		return allWaiting(s.Pairs), nil
	}
	if waiting, found := j.waiting.get(r.number); found {
		return waiting, nil
	}
	const withoutRows = "(SELECT json_group_object(key, json_remove(value, '$.Row')) FROM json_each(marks))"
	marked, err := loadMarks(ctx, tx, r, withoutRows)
	if err != nil {
		return nil, err
	}
	j.queue.NoteProgress()
	waiting := allWaiting(s.Pairs).withMarks(s.Pairs, marked)
	j.cacheWaiting(r, waiting)
	return waiting, nil
}

func (j *Journal) cacheWaiting(r record, waiting waitingList) {
	if len(waiting) == 0 {
		j.waiting.remove(r.number)
		return
	}
	const priceBytes = 64
	const refusalBytes = 256
	j.waiting.put(r.number, waiting, priceBytes*len(waiting)+refusalBytes*waiting.countRefused())
}

// loadMarkedRows returns the rows of other certificates that the store has for some pairs of a record.
func loadMarkedRows(
	ctx context.Context, tx *sql.Tx, r record, pairs []price.Pair,
) (map[price.Pair]*consensus.Row, error) {
	marked, err := loadMarks(ctx, tx, r, "marks")
	if err != nil {
		return nil, err
	}
	rows := map[price.Pair]*consensus.Row{}
	for _, pair := range pairs {
		if row := marked[pair].Row; row != nil {
			rows[pair] = row
		}
	}
	return rows, nil
}

// loadMarks returns the marks that an SQL expression yields for a record.
func loadMarks(ctx context.Context, tx *sql.Tx, r record, expression string) (marked marks, err error) {
	var text []byte
	query := "SELECT " + expression + " FROM certificates WHERE number = ?"
	err = tx.QueryRowContext(ctx, query, r.number).Scan(&text)
	if errors.Is(err, sql.ErrNoRows) { // selectRecords has just seen it
		return nil, fmt.Errorf("%w: certificate %d is missing", errDamaged, r.number)
	}
	if err != nil {
		return nil, err
	}
	err = unmarshalStored(text, &marked)
	return marked, err
}

// DueAgain forgets all marks and the Newest row: the store was set back: all that the journal has is due
// again (rule 8.6).
func (j *Journal) DueAgain(ctx context.Context) error {
	return j.callWithin(ctx, bulkLimit, "make all prices due in", func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `DELETE FROM state WHERE name = 'newest';
			UPDATE certificates SET refused = 0, due = completed, marks = '{}',
				waiting = coalesce(
					(SELECT json_array_length(term, '$.Pairs') FROM terms WHERE number = certificates.term),
					0) -- the disk has lost its pairs`)
		return err
	})
}

const backlogSQL = `SELECT
		coalesce(sum(waiting), 0),
		coalesce(sum(refused), 0),
		coalesce(min(iif(completed > ?1 AND round * 1000 <= ?1, round * 1000, completed)), 0),
		coalesce((SELECT max(round) FROM certificates WHERE round <
			coalesce((SELECT min(round) FROM certificates WHERE waiting > 0), 9e18)), 0)
	FROM certificates WHERE waiting > 0`

// Backlog returns what waits for the price store. A certificate that is dated in the future, by the clock of
// the system, counts from the start of its round.
func (j *Journal) Backlog(ctx context.Context) (b Backlog, err error) {
	return queryJournal(ctx, j, "count prices of", func(ctx context.Context, tx *sql.Tx) (Backlog, error) {
		var b Backlog
		var since int64
		future := time.Now().Add(clockSlack)
		err := j.queryRow(ctx, tx, backlogSQL, future.UnixMilli()).
			Scan(&b.Waiting, &b.Refused, &since, &b.Stored)
		if err != nil {
			return Backlog{}, err
		}
		if since > 0 {
			b.Since = time.UnixMilli(since).UTC()
		}
		if b.Refused > 0 {
			b.Reason, err = j.loadReason(ctx, tx)
		}
		return b, err
	})
}

// loadReason returns why the store refused the oldest of the refused prices.
func (j *Journal) loadReason(ctx context.Context, tx *sql.Tx) (string, error) {
	records, err := j.selectRecords(ctx, tx, recordsWhere+"waiting > 0 AND refused > 0 ORDER BY round LIMIT 1")
	if err != nil || len(records) == 0 {
		return "", err
	}
	waiting, err := j.loadWaiting(ctx, tx, records[0])
	if err != nil {
		return "", err
	}
	for _, p := range waiting {
		if p.refusal != nil {
			return p.refusal.Reason, nil
		}
	}
	return "", nil
}

func allWaiting(pairs []price.Pair) waitingList {
	list := make(waitingList, len(pairs))
	for i, pair := range pairs {
		list[i].pair = pair
	}
	return list
}

// withMarks returns the list that results when a certificate with these pairs gets more marks.
func (l waitingList) withMarks(pairs []price.Pair, added marks) (result waitingList) {
	for _, pair := range pairs {
		m, marked := added[pair]
		waits := l.startsWith(pair)
		// The copies keep a cached list from holding on to the text of its whole scope.
		switch {
		case m.Reason != "":
			refusal := &mark{Reason: m.Reason, Retry: m.Retry}
			result = append(result, waitingPrice{pair: clonePair(pair), refusal: refusal})
		case waits && !marked:
			result = append(result, waitingPrice{pair: clonePair(pair), refusal: l[0].refusal})
		}
		if waits {
			l = l[1:]
		}
	}
	return result
}

func clonePair(pair price.Pair) price.Pair {
	return price.Pair(strings.Clone(string(pair)))
}

// storedOf returns those of the certificate's pairs that are not in the list.
func (l waitingList) storedOf(pairs []price.Pair) (stored []price.Pair) {
	for _, pair := range pairs {
		if l.startsWith(pair) {
			l = l[1:]
		} else {
			stored = append(stored, pair)
		}
	}
	return stored
}

func (l waitingList) startsWith(pair price.Pair) bool {
	return len(l) > 0 && l[0].pair == pair
}

// dueAt returns the pairs that no refusal holds back at a time.
func (l waitingList) dueAt(at time.Time) (pairs []price.Pair) {
	latest := at.Add(maxLead + retryPeriod) // a later retry was dated by a clock that was ahead
	for _, p := range l {
		if p.refusal == nil || !p.refusal.Retry.After(at) || p.refusal.Retry.After(latest) {
			pairs = append(pairs, p.pair)
		}
	}
	return pairs
}

// firstDue returns when the first price may be written, apart from the settle period.
func (l waitingList) firstDue(completed time.Time) (first time.Time) {
	for i, p := range l {
		due := completed
		if p.refusal != nil {
			due = p.refusal.Retry
		}
		if i == 0 || due.Before(first) {
			first = due
		}
	}
	return first
}

func (l waitingList) countRefused() (count int) {
	for _, p := range l {
		if p.refusal != nil {
			count++
		}
	}
	return count
}
