package store

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// These limit how much one Prune transaction deletes, because it blocks KeepByRound.
const (
	pruneCertificates = 500
	pruneMarkBytes    = 16 << 20 // marks are large if they include rows from other certificates
)

// Prune deletes the certificates from rounds earlier than before, except those with pending prices. It works
// in small transactions, so other calls can run in between.
func (j *Journal) Prune(ctx context.Context, before consensus.Round) (err error) {
	var more bool
	step := func(ctx context.Context, tx *sql.Tx) (err error) {
		more, err = deleteOldest(ctx, tx, before)
		if err != nil || more {
			return err
		}
		more, err = deleteShelved(ctx, tx, before)
		if err != nil || more {
			return err
		}
		return j.deleteUnusedScopes(ctx, tx)
	}
	for {
		err = j.callWithin(ctx, bulkLimit, "prune", step)
		if err != nil || !more {
			return err
		}
	}
}

// deleteOldest is one step of Prune. It reports whether it stopped at its limit.
func deleteOldest(ctx context.Context, tx *sql.Tx, before consensus.Round) (more bool, err error) {
	const oldest = "round < ? AND waiting = 0 ORDER BY round LIMIT ?"
	// octet_length does not load the text.
	const query = `SELECT coalesce(max(size), 1)
		FROM (SELECT octet_length(marks) AS size FROM certificates WHERE ` + oldest + ")"
	var largest int64
	if err := tx.QueryRowContext(ctx, query, before, pruneCertificates).Scan(&largest); err != nil {
		return false, err
	}
	limit := min(pruneCertificates, 1+pruneMarkBytes/max(1, largest))
	deleted, err := deleteCertificates(ctx, tx, oldest, before, limit)
	return deleted == limit, err
}

// deleteCertificates deletes the certificates that match condition, along with their reports, and returns how
// many it deleted.
func deleteCertificates(ctx context.Context, tx *sql.Tx, condition string, arguments ...any) (int64, error) {
	where := "WHERE number IN (SELECT number FROM certificates WHERE " + condition + ")"
	if _, err := tx.ExecContext(ctx, "DELETE FROM reports "+where, arguments...); err != nil {
		return 0, err
	}
	result, err := tx.ExecContext(ctx, "DELETE FROM certificates "+where, arguments...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// deleteUnusedScopes deletes the scopes that no certificate refers to. That requires a scan of all
// certificates, so it only runs once the number of scopes has grown by a quarter.
func (j *Journal) deleteUnusedScopes(ctx context.Context, tx *sql.Tx) error {
	const countScopes = "SELECT count(*) FROM terms"
	var count int
	if err := tx.QueryRowContext(ctx, countScopes).Scan(&count); err != nil {
		return err
	}
	if count <= max(spareScopes, j.usedScopes+j.usedScopes/4) {
		return nil
	}
	j.dropScopes() // SQLite reuses the numbers of deleted rows
	_, err := tx.ExecContext(ctx, "DELETE FROM terms WHERE number NOT IN (SELECT term FROM certificates)")
	if err != nil {
		return err
	}
	return tx.QueryRowContext(ctx, countScopes).Scan(&j.usedScopes)
}

// The shelf holds certificates that don't meet their quorum under the current roster. They are kept rather
// than deleted because the roster file may be wrong.

// shelfPage is the maximum number of certificates that one call to Shelved returns.
const shelfPage = 32

// Shelve moves certificates to the shelf in one transaction. Their prices stop being pending, and KeepByRound
// accepts other certificates for the same pairs and rounds. Prune treats them as belonging to the round now.
func (j *Journal) Shelve(ctx context.Context, now consensus.Round, roots []signing.Digest) error {
	const copyToShelf = `INSERT OR REPLACE INTO shelf (root, since, completed, report)
		SELECT root, ?, completed, report FROM certificates JOIN reports USING (number) WHERE root = ?`
	roots = slices.Clone(roots) // the transaction may outlive this call
	return j.call(ctx, "shelve certificates in", func(ctx context.Context, tx *sql.Tx) error {
		for _, root := range roots {
			if _, err := tx.ExecContext(ctx, copyToShelf, now, root[:]); err != nil {
				return err
			}
			if _, err := deleteCertificates(ctx, tx, "root = ?", root[:]); err != nil {
				return err
			}
			j.queue.NoteProgress()
		}
		j.pending.removeAll() // SQLite reuses the numbers of deleted rows
		return nil
	})
}

// ShelfPage is one page of shelved certificates.
type ShelfPage struct {
	Certificates []*consensus.Certificate // with all pairs of their reports; corrupt ones are skipped
	Next         int64                    // pass to Shelved for the next page; 0 at the end
}

// Shelved returns a page of shelved certificates. Pass 0 for the first page.
func (j *Journal) Shelved(ctx context.Context, from int64) (ShelfPage, error) {
	return queryJournal(ctx, j, "read shelf from", func(ctx context.Context, tx *sql.Tx) (ShelfPage, error) {
		return j.selectShelved(ctx, tx, from)
	})
}

func (j *Journal) selectShelved(ctx context.Context, tx *sql.Tx, from int64) (page ShelfPage, err error) {
	const query = "SELECT number, completed, report FROM shelf WHERE number >= ? ORDER BY number LIMIT ?"
	rows, err := tx.QueryContext(ctx, query, from, shelfPage)
	if err != nil {
		return ShelfPage{}, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		j.queue.NoteProgress()
		var number, completed int64
		var compressed []byte
		if err := rows.Scan(&number, &completed, &compressed); err != nil {
			return ShelfPage{}, err
		}
		page.Next = number + 1
		report, err := j.decoder.DecodeAll(compressed, nil) // verifies a checksum
		if err != nil {
			continue
		}
		if c, err := consensus.ReadCertificate(j.domain, report); err == nil {
			c.Completed = time.UnixMilli(completed).UTC()
			page.Certificates = append(page.Certificates, c)
		}
	}
	return page, rows.Err()
}

// deleteShelved is one step of Prune. It reports whether it stopped at its limit.
func deleteShelved(ctx context.Context, tx *sql.Tx, before consensus.Round) (more bool, err error) {
	const statement = "DELETE FROM shelf WHERE number IN (SELECT number FROM shelf WHERE since < ? LIMIT ?)"
	result, err := tx.ExecContext(ctx, statement, before, pruneCertificates)
	if err != nil {
		return false, err
	}
	deleted, err := result.RowsAffected()
	return deleted == pruneCertificates, err
}
