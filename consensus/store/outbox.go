package store

import (
	"context"
	"database/sql"
	"maps"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// Outcome is how the price store took a price.
type Outcome struct {
	Round   consensus.Round
	Pair    price.Pair
	Row     *consensus.Row // the store has this row, of another certificate than the node's own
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

// mark is an Outcome in the journal.
type mark struct {
	Row    *consensus.Row `json:",omitempty"`
	Reason string         `json:",omitempty"`
	Retry  time.Time      `json:",omitzero"` // when to try a refused price again
}

const (
	// retryPeriod is how long a price waits after the store has refused it.
	retryPeriod = time.Hour
	// clockSlack is how far a date may lie in the future without counting as wrong.
	clockSlack = time.Minute
	// maxLead is how far a right date can lie after the time that Due is given. That time is the present less
	// GP_SETTLEPERIOD, which is an hour at most.
	maxLead = time.Hour + clockSlack
)

// Due returns certificates of rounds below one (0: from the newest on) that were completed at or before a time and have
// prices Waiting. The newest rounds come first, whole, until they have limit such prices. The certificates may lack
// their observations.
func (j *Journal) Due(
	ctx context.Context, before time.Time, below consensus.Round, limit int,
) (list []Kept, err error) {
	if below == 0 {
		below = 1 << 62
	}
	return queryJournal(ctx, j, "read due prices of", func(ctx context.Context, tx *sql.Tx) ([]Kept, error) {
		heads, err := j.heads(ctx, tx, `WHERE waiting > 0 AND round < ?1 AND (due <= ?2
			OR round * 1000 <= ?2 AND (due > ?2 + ?3 + ?4 OR refused < waiting AND completed > ?2 + ?3))
			ORDER BY round DESC LIMIT ?5`,
			below, before.UnixMilli(), maxLead.Milliseconds(), retryPeriod.Milliseconds(), limit+1)
		if err != nil {
			return nil, err
		}
		for i, left := 0, limit; i < len(heads); i++ {
			if left <= 0 && heads[i].round != heads[i-1].round {
				heads = heads[:i]
				break
			}
			left -= heads[i].waiting
		}
		return j.read(ctx, tx, heads, before, true)
	})
}

// Mark remembers how the price store took prices. Refused ones are "tried again each hour".
func (j *Journal) Mark(ctx context.Context, now time.Time, list []Outcome) error {
	rounds := map[consensus.Round]map[price.Pair]mark{}
	for _, o := range list {
		if rounds[o.Round] == nil {
			rounds[o.Round] = map[price.Pair]mark{}
		}
		m := mark{Reason: o.Refused}
		if o.Row != nil {
			m.Row = new(*o.Row)
		}
		if o.Refused != "" {
			m.Retry = now.Add(retryPeriod)
		}
		rounds[o.Round][o.Pair] = m
	}
	return j.call(ctx, "mark prices of", func(ctx context.Context, tx *sql.Tx) error {
		for round, news := range rounds {
			heads, err := j.heads(ctx, tx, "WHERE round = ? AND waiting > 0", round)
			if err != nil {
				return err
			}
			for _, h := range heads {
				if err := markCertificate(ctx, tx, h, news); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func markCertificate(ctx context.Context, tx *sql.Tx, h head, news map[price.Pair]mark) error {
	waiting, refused, due := 0, 0, time.Time{}
	for _, pair := range h.Pairs {
		if m, is := news[pair]; is {
			h.marks[pair] = m
		}
		m, marked := h.marks[pair]
		switch {
		case !marked:
			m.Retry = h.completed
		case m.Reason != "":
			refused++
		default:
			continue
		}
		if waiting++; due.IsZero() || m.Retry.Before(due) {
			due = m.Retry
		}
	}
	if waiting == 0 { // it says the same without them
		maps.DeleteFunc(h.marks, func(_ price.Pair, m mark) bool { return m.Row == nil })
	}
	_, err := tx.ExecContext(ctx, "UPDATE certificates SET waiting = ?, refused = ?, due = ?, marks = ? WHERE number = ?",
		waiting, refused, due.UnixMilli(), jsonText(h.marks), h.number)
	return err
}

// DueAgain says that "the store was set back: all that the journal has is due again".
func (j *Journal) DueAgain(ctx context.Context) error {
	return j.callWithin(ctx, bulkLimit(), "make all prices due in", func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `DELETE FROM state WHERE name = 'newest';
			UPDATE certificates SET refused = 0, due = completed, marks = '{}',
				waiting = coalesce(
					(SELECT json_array_length(term, '$.Pairs') FROM terms WHERE terms.number = certificates.term),
					0) -- the disk has lost its pairs`)
		return err
	})
}

// Backlog returns what waits for the price store.
func (j *Journal) Backlog(ctx context.Context) (Backlog, error) {
	var b Backlog
	var since int64
	err := j.call(ctx, "count prices of", func(ctx context.Context, tx *sql.Tx) error {
		return tx.QueryRowContext(ctx, `
			SELECT coalesce(sum(waiting), 0), coalesce(sum(refused), 0),
				coalesce(min(iif(completed > ?1 AND round * 1000 <= ?1, round * 1000, completed)), 0),
				coalesce((SELECT json_extract(value, '$.Reason') FROM certificates, json_each(marks)
					WHERE waiting > 0 AND refused > 0 AND json_extract(value, '$.Reason') > '' LIMIT 1), ''),
				coalesce((SELECT max(round) FROM certificates WHERE round <
					coalesce((SELECT min(round) FROM certificates WHERE waiting > 0), 9e18)), 0)
			FROM certificates WHERE waiting > 0`, time.Now().Add(clockSlack).UnixMilli()).Scan(&b.Waiting, &b.Refused, &since, &b.Reason, &b.Stored)
	})
	if err != nil {
		return Backlog{}, err
	}
	if since > 0 {
		b.Since = time.UnixMilli(since).UTC()
	}
	return b, err
}

// pruneStep bounds the certificates that one transaction deletes: Keep waits for it.
const pruneStep = 500

// Prune deletes the certificates of rounds before one whose prices are all stored.
func (j *Journal) Prune(ctx context.Context, before consensus.Round) (err error) {
	for gone := int64(pruneStep); err == nil && gone == pruneStep; {
		err = j.callWithin(ctx, bulkLimit(), "prune", func(ctx context.Context, tx *sql.Tx) (err error) {
			gone, err = forget(ctx, tx, "round < ? AND waiting = 0 ORDER BY round LIMIT ?", before, pruneStep)
			if err != nil {
				return err
			}
			_, err = tx.ExecContext(ctx, `DELETE FROM terms WHERE (SELECT count(*) FROM terms) > ?
				AND number NOT IN (SELECT term FROM certificates)`, maxTerms)
			return err
		})
	}
	return err
}
