package migrations

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"

	"ariga.io/atlas/sql/migrate"
	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/internal/review"
	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"

	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

// migration executes statements in a transaction and records them for display.
//
// Like a transaction in Postgres, it stops at its first failure. That stays in err, and from then on its methods send
// nothing, record nothing, report nothing, and return zero values. So a step checks err only if it can't go on with an
// empty result, or to add a remedy.
type migration struct {
	conn       *sql.Conn
	searchPath string // from the URL; may be empty
	tx         *sql.Tx
	driver     migrate.Driver // Atlas on tx; set by migrateSchema
	err        error

	file     *schemafile.File
	problems []review.Problem // what the review found in the file
	dry      bool             // only record the statements
	progress func(statement string, running time.Duration)
	onNote   func(text string)
	ran      []string

	indexes       []*schema.Index  // those that migrateSchema left to addIndexes
	comments      []comment        // those that migrateSchema left to addComments
	awaitType     []*schema.Column // their fill needs the type that the owner was advised to give them
	createsPrices bool             // the table is new
	addsColumns   bool             // migrateSchema adds a column to an existing table
	partitions    bool             // the migration converts the table to partitions
	committed     bool             // only optional work remains
}

// fail ends the migration with err, unless that is nil or the migration has failed already.
func (m *migration) fail(err error) { m.err = cmp.Or(m.err, err) }

func (m *migration) failf(format string, arguments ...any) { m.fail(fmt.Errorf(format, arguments...)) }

// takeErr returns the failure, if any, and lets the migration go on.
func (m *migration) takeErr() error {
	err := m.err
	m.err = nil
	return err
}

// do makes a call, unless the migration has failed. action starts the message of its error.
func (m *migration) do(action string, call func() error) {
	if m.err != nil {
		return
	}
	if err := call(); err != nil {
		m.failf("%s: %w", action, err)
	}
}

// collect is sqldb.Collect in a migration.
func collect[T any](
	ctx context.Context, m *migration, action string, fields func(*T) []any, query string, arguments ...any,
) (rows []T) {
	m.do(action, func() (err error) {
		rows, err = sqldb.Collect(ctx, m.tx, fields, query, arguments...)
		return err
	})
	return rows
}

// strings runs a single-column query and returns the values.
func (m *migration) strings(ctx context.Context, action, query string, arguments ...any) []string {
	return collect(ctx, m, action, func(text *string) []any { return []any{text} }, query, arguments...)
}

// scan runs a query for one row, and stores its columns in fields.
func (m *migration) scan(ctx context.Context, action string, fields []any, query string, arguments ...any) {
	m.do(action, func() error { return m.tx.QueryRowContext(ctx, query, arguments...).Scan(fields...) })
}

// is runs a query for one boolean.
func (m *migration) is(ctx context.Context, action, query string, arguments ...any) (value bool) {
	m.scan(ctx, action, []any{&value}, query, arguments...)
	return value
}

// send executes a statement without recording it, even in a dry run.
func (m *migration) send(ctx context.Context, action, statement string, arguments ...any) {
	m.do(action, func() error {
		_, err := m.tx.ExecContext(ctx, statement, arguments...)
		return err
	})
}

// running returns the action of executing a statement.
func running(statement string) string { return fmt.Sprintf("run %q", statement) }

// run executes and records statements. A dry run only records them.
func (m *migration) run(ctx context.Context, statements ...string) {
	if m.dry && m.err == nil {
		m.ran = append(m.ran, statements...)
		return
	}
	for _, statement := range statements {
		m.execute(ctx, m.tx, statement)
	}
}

// execute is like run, but executes the statement even in a dry run. db is m.tx, or m.conn between transactions.
func (m *migration) execute(ctx context.Context, db schema.ExecQuerier, statement string) {
	m.do(running(statement), func() error {
		stop := m.reportProgress(ctx, statement)
		_, err := db.ExecContext(ctx, statement)
		stop()
		if err == nil {
			m.ran = append(m.ran, statement)
		}
		return err
	})
}

// attempt runs a step that the server may reject. It then undoes the step, so that the migration can continue, and
// returns the server's error.
func (m *migration) attempt(ctx context.Context, step func()) (failure *pgconn.PgError) {
	m.send(ctx, "create savepoint", "SAVEPOINT attempt")
	if m.err != nil {
		return nil
	}
	step()
	end := "RELEASE attempt"
	if errors.As(m.err, &failure) {
		m.err, end = nil, "ROLLBACK TO attempt; "+end
	}
	m.send(ctx, "release savepoint", end)
	return failure
}

// firstProgressDelay is how long a statement runs before its first progress report. The delay doubles after
// each report.
const firstProgressDelay = 2 * time.Second

// reportProgress reports on a running statement until stop is called.
func (m *migration) reportProgress(ctx context.Context, statement string) (stop func()) {
	if m.progress == nil {
		return func() {}
	}
	began := time.Now()
	ctx, cancel := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for wait := firstProgressDelay; global.Wait(ctx, wait); wait *= 2 {
			m.progress(statement, time.Since(began))
		}
	})
	return func() {
		cancel()
		reporter.Wait()
	}
}
