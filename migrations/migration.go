package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"

	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/migrations/internal/review"
	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// migration executes statements in a transaction and records them for display.
type migration struct {
	tx       *sql.Tx
	file     *schemafile.File
	problems []review.Problem // what the review found in the file
	dry      bool             // only record the statements
	progress func(statement string, running time.Duration)
	onNote   func(text string)
	ran      []string

	indexes       []index          // those that migrateSchema left to addIndexes
	comments      []comment        // those that migrateSchema left to addComments
	awaitType     []*schema.Column // their fill needs the type that the owner was advised to give them
	createsPrices bool             // the table is new
	addsColumns   bool             // migrateSchema adds a column to an existing table
	partitions    bool             // the migration converts the table to partitions
	committed     bool             // only optional work remains
}

// run executes and records a statement.
func (m *migration) run(ctx context.Context, statement string) error {
	if m.dry {
		m.ran = append(m.ran, statement)
		return nil
	}
	return m.execute(ctx, statement)
}

// execute is like run, but executes the statement even in a dry run.
func (m *migration) execute(ctx context.Context, statement string) error {
	stop := m.reportProgress(statement)
	_, err := m.tx.ExecContext(ctx, statement)
	stop()
	if err != nil {
		return fmt.Errorf("run %q: %w", statement, err)
	}
	m.ran = append(m.ran, statement)
	return nil
}

// runAll runs statements until one fails.
func (m *migration) runAll(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if err := m.run(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// attempt runs a step that the server may reject. It then undoes the step, so that the transaction can continue, and
// returns the server's error as failure.
func (m *migration) attempt(ctx context.Context, step func() error) (failure *pgconn.PgError, err error) {
	if _, err := m.tx.ExecContext(ctx, "SAVEPOINT attempt"); err != nil {
		return nil, fmt.Errorf("create savepoint: %w", err)
	}
	end := "RELEASE attempt"
	if err := step(); errors.As(err, &failure) {
		end = "ROLLBACK TO attempt; " + end
	} else if err != nil {
		return nil, err
	}
	if _, err := m.tx.ExecContext(ctx, end); err != nil {
		return nil, fmt.Errorf("release savepoint: %w", err)
	}
	return failure, nil
}

// firstProgressDelay is how long a statement runs before its first progress report. The delay doubles after
// each report.
const firstProgressDelay = 2 * time.Second

// reportProgress reports on a running statement until stop is called.
func (m *migration) reportProgress(statement string) (stop func()) {
	if m.progress == nil {
		return func() {}
	}
	began := time.Now()
	done := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for wait := firstProgressDelay; ; wait *= 2 {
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
