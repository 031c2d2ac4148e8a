package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// lockTimeout is the SQLSTATE of a statement that waited for a lock too long.
const lockTimeout = "55P03"

// migration runs statements in one transaction, and keeps them to show them.
type migration struct {
	tx       *sql.Tx
	planOnly bool
	progress func(statement string, running time.Duration)
	ran      []string
}

// run runs a statement.
func (m *migration) run(ctx context.Context, statement string) error {
	stop := m.report(statement)
	_, err := m.tx.ExecContext(ctx, statement)
	stop()
	if err != nil {
		return fmt.Errorf("run %q: %w", statement, explainWait(err))
	}
	m.ran = append(m.ran, statement)
	return nil
}

// explainWait adds what to do to the error of a statement that waited for a lock too long.
func explainWait(err error) error {
	answer, is := errors.AsType[*pgconn.PgError](err)
	if !is || answer.Code != lockTimeout {
		return err
	}
	return fmt.Errorf("%w; others have used the table for %s, such as a report or pg_dump. "+
		"Nothing was changed: try again later", err, lockWait)
}

// rewrite runs a statement that writes a whole table. A plan only shows it: the work would be for nothing.
func (m *migration) rewrite(ctx context.Context, statement string) error {
	if m.planOnly {
		m.ran = append(m.ran, statement)
		return nil
	}
	return m.run(ctx, statement)
}

// finish commits the statements, or takes back those of a plan.
func (m *migration) finish() error {
	end := m.tx.Commit
	if m.planOnly {
		end = m.tx.Rollback
	}
	if err := end(); err != nil {
		return fmt.Errorf("finish migration: %w", err)
	}
	return nil
}

// firstReport is how long a statement runs before it is reported. Each later report comes after twice the
// wait.
const firstReport = 2 * time.Second

// report reports a statement for as long as it runs, which ends with stop.
func (m *migration) report(statement string) (stop func()) {
	if m.progress == nil {
		return func() {}
	}
	began := time.Now()
	done := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for wait := firstReport; ; wait *= 2 {
			select {
			case <-done:
				return
			case <-time.After(wait):
				m.progress(statement, time.Since(began))
			}
		}
	})
	return func() {
		close(done)
		reporter.Wait()
	}
}

// texts returns the one column of a query's rows.
func (m *migration) texts(ctx context.Context, query string, arguments ...any) (texts []string, err error) {
	rows, err := m.tx.QueryContext(ctx, query, arguments...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var text string
		if err := rows.Scan(&text); err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, rows.Err()
}
