package prune

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/global"

	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

const (
	// batchRows is the size of a DELETE. A batch is extended to the end of its last round.
	batchRows = 5000
	// dropAttempts limits the attempts to lock the table. Nodes queue behind each one, so it waits only briefly.
	dropAttempts     = 5
	progressInterval = 5 * time.Second
)

// deletion carries out a plan. A transaction commits only after its rows are safely in the export.
type deletion struct {
	*Table
	plan     *Plan
	export   *Export // nil without --export
	progress io.Writer
	reported time.Time
	deleted  int
	exported int64 // the size of the export in bytes
}

// Delete carries out a plan, and returns the number of rows that it deleted, even after an error. export may be nil.
func (t *Table) Delete(ctx context.Context, plan *Plan, export *Export, progress io.Writer) (int, error) {
	d := deletion{Table: t, plan: plan, export: export, progress: progress, reported: time.Now()}
	err := d.run(ctx)
	return d.deleted, err
}

// run drops partitions only as an optimization: the batches delete whatever is left.
func (d *deletion) run(ctx context.Context) error {
	for _, name := range d.plan.Partitions {
		var reason error
		before, began := d.exported, time.Now()
		err := d.step(ctx, func(tx *sql.Tx) (rows int, _ error) {
			rows, reason = d.dropPartition(ctx, tx, name)
			return rows, reason
		})
		if reason != nil && ctx.Err() == nil { // not after a failed COMMIT, which may have dropped the partition
			fmt.Fprintf(d.progress, "cannot drop %s, deleting in batches instead: %v %s\n", name, reason, detail(reason))
			d.exported, err = before, d.export.truncate(before)
		}
		if err != nil {
			return fmt.Errorf("drop partition %s: %w", name, err)
		} else if code := sqldb.State(reason); code == sqldb.LockNotAvailable || code == "57014" { // statement_timeout
			break // trying the other partitions would only delay the nodes again
		}
		global.Wait(ctx, min(time.Since(began), 2*time.Second)) // lets the nodes catch up
	}
	// Each batch starts where the last one ended, so that it doesn't scan the deleted rows again.
	for from := "-infinity"; d.plan.Rows > 0 && from != d.plan.cutoff; {
		began := time.Now()
		err := d.step(ctx, func(tx *sql.Tx) (rows int, err error) {
			from, rows, err = d.deleteBatch(ctx, tx, from)
			return rows, err
		})
		if code := sqldb.State(err); code == "23503" || code == "23001" { // foreign_key_violation, restrict_violation
			return fmt.Errorf("delete rows: %w; delete the referencing rows first, or pass an earlier --older-than", err)
		} else if err != nil {
			return fmt.Errorf("delete rows: %w", err)
		}
		global.Wait(ctx, time.Since(began)) // leaves half the time to the nodes
	}
	return nil
}

// step runs one transaction, which returns the number of rows it removed.
func (d *deletion) step(ctx context.Context, remove func(*sql.Tx) (int, error)) error {
	var rows int
	err := d.transact(ctx, func(tx *sql.Tx) (err error) {
		rows, err = remove(tx)
		return err
	})
	if err != nil {
		return err
	}
	if d.deleted += rows; time.Since(d.reported) > progressInterval {
		d.reported = time.Now()
		fmt.Fprintf(d.progress, "deleted %d of %d rows\n", d.deleted, d.plan.Rows)
	}
	return nil
}

// deleteBatch deletes the network's rounds starting at from, and returns where the next batch starts.
func (d *deletion) deleteBatch(ctx context.Context, tx *sql.Tx, from string) (next string, rows int, err error) {
	const batch = `DELETE FROM prices WHERE network = $1 AND round_time >= $2 AND round_time < $3
		AND round_time <= coalesce((SELECT round_time FROM prices WHERE network = $1 AND round_time >= $2
			AND round_time < $3 ORDER BY round_time LIMIT 1 OFFSET $4), $3)
		RETURNING *`
	if rows, err = d.exportRows(ctx, tx, batch, d.plan.Network, from, d.plan.cutoff, batchRows); err != nil {
		return "", 0, err
	}
	const remaining = `SELECT coalesce(min(round_time), $3) FROM prices
		WHERE network = $1 AND round_time >= $2 AND round_time < $3`
	err = tx.QueryRowContext(ctx, remaining, d.plan.Network, from, d.plan.cutoff).Scan((*textValue)(&next))
	if err == nil && rows == 0 && next == from {
		err = errors.New("the database deleted nothing; check the table's triggers and rules")
	}
	return next, rows, err
}

// dropPartition exports, counts and drops a partition. Only the count blocks writes to it, and only the DROP blocks
// anything else.
func (d *deletion) dropPartition(ctx context.Context, tx *sql.Tx, name string) (rows int, err error) {
	var exported int
	if d.export != nil {
		fmt.Fprintln(d.progress, "exporting", name)
		// The cast gives the table's column order. A bare p would mean the owner's column p, if there is one.
		exported, err = d.exportRows(ctx, tx, fmt.Sprintf("SELECT (p.*::prices).* FROM %s p", name))
		if err != nil {
			return 0, err
		}
	}
	// Postgres cancels a conflicting autovacuum only after deadlock_timeout, which is 1s by default.
	if _, err := tx.ExecContext(ctx, "SET LOCAL lock_timeout = '5s'; LOCK TABLE "+name+" IN SHARE MODE"); err != nil {
		return 0, err
	}
	if shared, err := d.plan.isShared(ctx, tx, name); shared || err != nil {
		return 0, cmp.Or(err, errors.New("it now has rows of another network"))
	}
	if err := tx.QueryRowContext(ctx, "SELECT count(*) FROM "+name).Scan(&rows); err != nil {
		return 0, err
	} else if d.export != nil && rows != exported {
		return 0, errors.New("its rows changed during the export")
	}
	// A partition of a table that foreign keys reference must be detached first. That checks the referencing rows.
	drop := fmt.Sprintf("SAVEPOINT attempt; SET LOCAL lock_timeout = '500ms'; SET LOCAL statement_timeout = '2s'; "+
		"ALTER TABLE prices DETACH PARTITION %s; DROP TABLE %[1]s", name)
	// A writer that waits for the partition has locked the table, which DROP needs, so prune yields to it.
	// If the writer arrives during the DROP, lock_timeout expires before Postgres reports a deadlock.
	const blocking = "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid)))"
	for range dropAttempts {
		var waiting bool
		if err := tx.QueryRowContext(ctx, blocking).Scan(&waiting); err != nil || waiting {
			return 0, cmp.Or(err, errors.New("another session is waiting to write to it"))
		}
		_, err = tx.ExecContext(ctx, drop)
		if sqldb.State(err) != sqldb.LockNotAvailable {
			return rows, err
		}
		if _, err := tx.ExecContext(ctx, "ROLLBACK TO attempt"); err != nil {
			return 0, err
		}
		global.Wait(ctx, 1500*time.Millisecond)
	}
	return 0, fmt.Errorf("%w; another session, such as pg_dump, is using the table, so no more partitions are dropped in this run", err)
}

// detail returns the DETAIL of a Postgres error, or "".
func detail(err error) string {
	pgErr, _ := errors.AsType[*pgconn.PgError](err)
	return cmp.Or(pgErr, &pgconn.PgError{}).Detail
}

// exportRows runs a query and counts its rows. If there is an export, they are on disk when it returns.
func (d *deletion) exportRows(ctx context.Context, tx *sql.Tx, query string, arguments ...any) (rows int, err error) {
	err = sqldb.Each(ctx, tx, func(names []string, values []textValue) {
		if rows++; d.export != nil {
			d.export.write(names, values)
		}
	}, query, arguments...)
	if err == nil && d.export != nil {
		d.exported, err = d.export.sync()
	}
	return rows, err
}
