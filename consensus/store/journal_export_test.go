package store

import (
	"context"
	"database/sql"
	"errors"
)

// DelaySyncs calls wait before each commit that changes the file, to simulate a slow sync.
func (j *Journal) DelaySyncs(wait func()) {
	const query = "SELECT total_changes()"
	var synced int
	_ = j.db.QueryRowContext(context.Background(), query).Scan(&synced)
	j.commit = func(tx *sql.Tx) error {
		before := synced
		if err := tx.QueryRowContext(context.Background(), query).Scan(&synced); err != nil {
			return err
		}
		if synced != before {
			wait()
		}
		return tx.Commit()
	}
}

// DelayCommits calls wait at the end of each transaction, including read-only ones.
func (j *Journal) DelayCommits(wait func()) {
	j.commit = func(tx *sql.Tx) error {
		wait()
		return tx.Commit()
	}
}

// FailNextCommit makes the next commit fail.
func (j *Journal) FailNextCommit() {
	j.commit = func(*sql.Tx) error {
		j.commit = (*sql.Tx).Commit
		return errors.New("disk full")
	}
}

// Exec runs a statement on the journal's file, bypassing its caches.
func (j *Journal) Exec(ctx context.Context, statement string) error {
	return j.call(ctx, callLimit, "change", func(t *transaction) { t.exec(statement) })
}
