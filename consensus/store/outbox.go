package store

import (
	"context"
	"database/sql"
	"slices"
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

// DuePrices returns the certificates that were completed at or before a time and have prices Waiting, from
// the rounds below one (0: all rounds). The newest rounds come first, whole, until they have limit such
// prices. The certificates have no Rows, and may lack their observations.
//
// The time must be at most an hour before the present. A completion or a refusal that is dated later still
// comes from a clock that was ahead, and holds no price back.
func (j *Journal) DuePrices(
	ctx context.Context, before time.Time, below consensus.Round, limit int,
) (list []Kept, err error) {
	return j.selectDue(ctx, before, below, limit, pricesOnly)
}

// Due is DuePrices with the Rows of each certificate. They can be megabytes, so the writer does not call it.
func (j *Journal) Due(
	ctx context.Context, before time.Time, below consensus.Round, limit int,
) (list []Kept, err error) {
	return j.selectDue(ctx, before, below, limit, everything)
}

const selectDueSQL = recordsWhere + `waiting > 0 AND round < ?1 AND (
		due <= ?2
		OR round * 1000 <= ?2 AND (                -- a quorum signed the round, so its date is right
			completed > ?3 AND waiting > refused   -- completed in the future
			OR due > ?3 + ?4))                     -- refused in the future
	ORDER BY round DESC LIMIT ?5`

func (j *Journal) selectDue(
	ctx context.Context, before time.Time, below consensus.Round, limit int, want detail,
) ([]Kept, error) {
	if below == 0 {
		below = 1 << 62
	}
	future := before.Add(maxLead)
	return queryJournal(ctx, j, "read due prices of", func(ctx context.Context, tx *sql.Tx) ([]Kept, error) {
		records, err := j.selectRecords(ctx, tx, selectDueSQL,
			below, before.UnixMilli(), future.UnixMilli(), retryPeriod.Milliseconds(), limit+1)
		if err != nil {
			return nil, err
		}
		return j.loadCertificates(ctx, tx, firstRounds(records, limit), before, want)
	})
}

// firstRounds cuts records off after the round in which their waiting prices reach a limit.
func firstRounds(records []record, limit int) []record {
	prices := 0
	for i, r := range records {
		startsRound := i == 0 || r.round != records[i-1].round
		if startsRound && prices >= limit {
			return records[:i]
		}
		prices += r.waiting
	}
	return records
}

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
		// "tried again each hour": by the wall clock, in memory as in the file
		m.Retry = now.Add(retryPeriod).Round(0)
	}
	if o.Row != nil {
		m.Row = new(*o.Row)
		m.Row.SignData = slices.Clone(o.Row.SignData)
		m.Row.Proof = slices.Clone(o.Row.Proof)
	}
	return m
}

// DueAgain forgets all marks and the Newest row: "the store was set back: all that the journal has is due
// again".
func (j *Journal) DueAgain(ctx context.Context) error {
	return j.callWithin(ctx, bulkLimit(), "make all prices due in", func(ctx context.Context, tx *sql.Tx) error {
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
