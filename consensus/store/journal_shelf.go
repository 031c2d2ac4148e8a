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

// The shelf has the certificates that lack their quorum by the roster in force. They are not deleted, because
// that roster may be a wrong file. Only this file and Prune know of the shelf.

// shelfPage bounds the certificates that one call of Shelved returns.
const shelfPage = 32

// Shelve moves certificates to the shelf, in one transaction. Their prices stop waiting, and Keep takes other
// certificates in their place. Prune deletes them as if they were of the round now.
func (j *Journal) Shelve(ctx context.Context, now consensus.Round, roots []signing.Digest) error {
	const copyToShelf = `INSERT OR REPLACE INTO shelf (root, since, completed, report)
		SELECT root, ?, completed, report FROM certificates JOIN reports USING (number) WHERE root = ?`
	roots = slices.Clone(roots) // the transaction may outlive this call
	return j.call(ctx, "shelve certificates of", func(ctx context.Context, tx *sql.Tx) error {
		for _, root := range roots {
			if _, err := tx.ExecContext(ctx, copyToShelf, now, root[:]); err != nil {
				return err
			}
			if _, err := deleteCertificates(ctx, tx, "root = ?", root[:]); err != nil {
				return err
			}
			j.queue.NoteProgress()
		}
		j.waiting.removeAll() // SQLite gives the numbers of deleted rows to new ones
		return nil
	})
}

// ShelfPage is a part of the shelf.
type ShelfPage struct {
	Certificates []*consensus.Certificate // with all pairs of their reports; damaged ones are left out
	Next         int64                    // where the next page begins; 0: there is none
}

// Shelved returns a page of the shelf. The first page begins at 0.
func (j *Journal) Shelved(ctx context.Context, from int64) (ShelfPage, error) {
	return queryJournal(ctx, j, "read shelf of", func(ctx context.Context, tx *sql.Tx) (ShelfPage, error) {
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

// deleteShelved is one step of Prune. It reports whether it stopped at its bound.
func deleteShelved(ctx context.Context, tx *sql.Tx, before consensus.Round) (more bool, err error) {
	const statement = "DELETE FROM shelf WHERE number IN (SELECT number FROM shelf WHERE since < ? LIMIT ?)"
	result, err := tx.ExecContext(ctx, statement, before, pruneCertificates)
	if err != nil {
		return false, err
	}
	deleted, err := result.RowsAffected()
	return deleted == pruneCertificates, err
}
