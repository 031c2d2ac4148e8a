package prune

import (
	"context"
	"database/sql"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// batchRows is the size of a DELETE. A batch is extended to the end of its last round.
	batchRows = 5000
	// dropAttempts limits the attempts to lock the table. Nodes queue behind each one, so it waits only briefly.
	dropAttempts     = 30
	progressInterval = 5 * time.Second
)

// deletion carries out a plan. A transaction commits only after its rows are safely in the export.
type deletion struct {
	*table
	plan     *plan
	export   *export // nil without --export
	progress io.Writer
	reported time.Time
	deleted  int
}

func (d *deletion) run(ctx context.Context) error {
	for _, name := range d.plan.partitions {
		if err := d.step(ctx, func(tx *sql.Tx) (int, error) { return d.dropPartition(ctx, tx, name) }); err != nil {
			return fmt.Errorf("drop partition %s: %w", name, err)
		}
	}
	for _, n := range d.plan.networks {
		// Each batch starts where the last one ended, so that it doesn't scan the deleted rows again.
		for from := "-infinity"; from != d.plan.cutoff; {
			began := time.Now()
			err := d.step(ctx, func(tx *sql.Tx) (rows int, err error) {
				from, rows, err = d.deleteBatch(ctx, tx, n.name, from)
				return rows, err
			})
			if err != nil {
				return fmt.Errorf("delete rows: %w", err)
			}
			global.Wait(ctx, time.Since(began)) // leaves half the time to the nodes
		}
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
		fmt.Fprintf(d.progress, "deleted %d of %d rows\n", d.deleted, d.plan.rows)
	}
	return nil
}

// deleteBatch deletes a network's rounds starting at from, and returns where the next batch starts.
func (d *deletion) deleteBatch(ctx context.Context, tx *sql.Tx, network, from string) (next string, rows int, err error) {
	const batch = `DELETE FROM prices WHERE network = $1 AND round_time >= $2 AND round_time < $3
		AND round_time <= coalesce((SELECT round_time FROM prices WHERE network = $1 AND round_time >= $2
			ORDER BY round_time LIMIT 1 OFFSET $4), $3)
		RETURNING *`
	if rows, err = d.exportRows(ctx, tx, batch, network, from, d.plan.cutoff, batchRows); err != nil {
		return "", 0, err
	}
	const remaining = `SELECT coalesce(min(round_time), $3) FROM prices
		WHERE network = $1 AND round_time >= $2 AND round_time < $3`
	err = tx.QueryRowContext(ctx, remaining, network, from, d.plan.cutoff).Scan((*textValue)(&next))
	if err == nil && rows == 0 && next == from {
		err = errors.New("the database deleted nothing; check the table's triggers and rules")
	}
	return next, rows, err
}

func (d *deletion) dropPartition(ctx context.Context, tx *sql.Tx, name string) (rows int, err error) {
	if _, err := tx.ExecContext(ctx, fmt.Sprintf("LOCK TABLE %s IN SHARE MODE", name)); err != nil { // blocks late rows
		return 0, err
	}
	if shared, err := d.plan.isShared(ctx, tx, name); shared || err != nil {
		return 0, err
	}
	if d.export != nil {
		fmt.Fprintln(d.progress, "exporting", name)
		rows, err = d.exportRows(ctx, tx, fmt.Sprintf("SELECT (p::prices).* FROM %s p", name)) // in the table's column order
	} else {
		err = tx.QueryRowContext(ctx, "SELECT count(*) FROM "+name).Scan(&rows)
	}
	if err != nil {
		return 0, err
	}
	drop := "SAVEPOINT attempt; SET LOCAL lock_timeout = '500ms'; DROP TABLE " + name
	for range dropAttempts {
		_, err = tx.ExecContext(ctx, drop)
		if pgErr, is := errors.AsType[*pgconn.PgError](err); !is || pgErr.Code != "55P03" { // lock_not_available
			return rows, err
		}
		if _, err := tx.ExecContext(ctx, "ROLLBACK TO attempt"); err != nil {
			return 0, err
		}
		global.Wait(ctx, 1500*time.Millisecond)
	}
	return 0, fmt.Errorf("%w; another session, such as pg_dump, is using the table; try again later", err)
}

// exportRows runs a query and counts its rows. If there is an export, they are on disk when it returns.
func (d *deletion) exportRows(ctx context.Context, tx *sql.Tx, query string, arguments ...any) (rows int, err error) {
	err = eachRow(ctx, tx, func(names, values []string) {
		if rows++; d.export != nil {
			d.export.write(names, values)
		}
	}, query, arguments...)
	if err == nil && d.export != nil {
		err = d.export.sync()
	}
	return rows, err
}

// export is a CSV file with all columns of the deleted rows.
type export struct {
	file      *os.File
	csv       *csv.Writer
	hasHeader bool
}

// createExport never overwrites a file, which may be the only copy of the rows that an earlier run deleted.
func createExport(path string) (*export, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("create export: %w; pass a new file to --export", err)
	}
	if dir, err := os.Open(filepath.Dir(path)); err == nil { // not every system can sync a directory
		_, _ = dir.Sync(), dir.Close()
	}
	return &export{file: file, csv: csv.NewWriter(file)}, nil
}

// write adds a row. Errors are left for sync to report.
func (e *export) write(names, values []string) {
	if !e.hasHeader {
		e.hasHeader = true
		_ = e.csv.Write(names)
	}
	_ = e.csv.Write(values)
}

func (e *export) sync() error {
	e.csv.Flush()
	if err := errors.Join(e.csv.Error(), e.file.Sync()); err != nil {
		return fmt.Errorf("write export: %w", err)
	}
	return nil
}
