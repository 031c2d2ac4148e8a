package store

import (
	"context"
	"database/sql"

	"github.com/gossip-price/gossip-price/consensus"
)

// These bound what one transaction of Prune deletes, because Keep waits for it.
const (
	pruneCertificates = 500
	pruneMarkBytes    = 16 << 20 // marks are large if they hold the rows of other certificates
)

// Prune deletes the certificates of rounds before one whose prices are all stored. It works in steps, and
// other calls get their turns between them.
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
		err = j.callWithin(ctx, bulkLimit(), "prune", step)
		if err != nil || !more {
			return err
		}
	}
}

// deleteOldest is one step of Prune. It reports whether it stopped at a bound.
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

// deleteCertificates deletes the certificates that meet a condition, with their reports, and counts them.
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

// deleteUnusedScopes deletes the scopes that no certificate has. That takes a pass over all certificates, so
// it waits until the scopes have grown by a quarter.
func (j *Journal) deleteUnusedScopes(ctx context.Context, tx *sql.Tx) error {
	const countScopes = "SELECT count(*) FROM terms"
	var count int
	if err := tx.QueryRowContext(ctx, countScopes).Scan(&count); err != nil {
		return err
	}
	if count <= max(spareScopes, j.usedScopes+j.usedScopes/4) {
		return nil
	}
	j.dropScopes() // SQLite gives the numbers of deleted rows to new ones
	_, err := tx.ExecContext(ctx, "DELETE FROM terms WHERE number NOT IN (SELECT term FROM certificates)")
	if err != nil {
		return err
	}
	return tx.QueryRowContext(ctx, countScopes).Scan(&j.usedScopes)
}
