package migrations

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/gossip-price/gossip-price/migrations/grants"
)

const (
	// stepLockTimeout limits an optional step's wait for a lock, because inserts may queue behind it. By default,
	// autovacuum yields after a second.
	stepLockTimeout = 3 * time.Second
	// stepTimeout limits each statement of an optional step to half the time that a node waits for an insert.
	stepTimeout = 10 * time.Second
	// buildLockTimeout limits each wait of a concurrent build for older transactions. That wait blocks no query, but
	// Compose starts no node meanwhile.
	buildLockTimeout = 2 * time.Minute
)

// optional adds what nodes can work without: vacuum settings, non-unique indexes on prices, and comments. It does so
// after the migration's commit, in short transactions, so that a failure undoes nothing else. A plan, and the work on
// a table that no other session sees yet, stay in the migration's transaction.
type optional struct {
	*migration

	conn       *sql.Conn
	searchPath string
	pooled     bool // conn goes through a connection pooler
}

// finish commits the migration, unless it is a plan, and then does the optional work. It returns all statements.
func (m *migration) finish(ctx context.Context, conn *sql.Conn, searchPath string, planOnly bool) ([]string, error) {
	pooled, err := m.isPooled(ctx, conn)
	if err != nil {
		return nil, err
	}
	o := optional{migration: m, conn: conn, searchPath: searchPath, pooled: pooled}
	o.dry = planOnly
	if !planOnly && !m.createsPrices {
		if err := o.commitMigration(); err != nil {
			return nil, err
		}
	}
	o.stepOrWarn(ctx, "vacuum settings", o.tuneVacuum)
	err = o.addIndexes(ctx)
	o.stepOrWarn(ctx, "comments", o.addComments)
	if !planOnly && m.createsPrices {
		if err := o.commitMigration(); err != nil {
			return nil, err
		}
	}
	return m.ran, cmp.Or(err, ctx.Err())
}

// isPooled reports whether conn goes through a connection pooler, which announces a process ID of its own.
func (m *migration) isPooled(ctx context.Context, conn *sql.Conn) (bool, error) {
	var announced, backend uint32
	_ = conn.Raw(func(driver any) error { // if conn is closed, the next statement fails
		if c, ok := driver.(*stdlib.Conn); ok {
			announced = c.Conn().PgConn().PID()
		}
		return nil
	})
	if err := m.tx.QueryRowContext(ctx, "SELECT pg_backend_pid()").Scan(&backend); err != nil {
		return false, fmt.Errorf("read server process ID: %w", err)
	}
	return announced != backend, nil
}

// commitMigration commits the required changes.
func (o *optional) commitMigration() error {
	if err := o.tx.Commit(); err != nil {
		return grants.AddPasswordHint(fmt.Errorf("commit migration: %w", err), o.ran...)
	}
	o.committed = true
	return nil
}

// keepSession extends the migration lock and the settings from prepare to the session, for runConcurrently. If it can't,
// it returns the circumstance that prevents it.
func (o *optional) keepSession(ctx context.Context) (obstacle string, err error) {
	const (
		permitted = "SELECT has_function_privilege('pg_advisory_lock(bigint)', 'EXECUTE')"
		keep      = `SELECT pg_advisory_lock($1), set_config('statement_timeout', '0', false), count(set_config(name, setting, false))
			FROM pg_settings WHERE name IN ('search_path', 'DateStyle', 'TimeZone', 'client_encoding',
				'standard_conforming_strings', 'transaction_timeout', 'client_connection_check_interval')`
	)
	if o.pooled { // it would pass them on to other clients
		return "unless GP_DATABASEURL points directly at the server instead of a connection pooler", nil
	}
	var mayLock bool
	if err := o.tx.QueryRowContext(ctx, permitted).Scan(&mayLock); err != nil {
		return "", fmt.Errorf("read privilege on pg_advisory_lock: %w", err)
	}
	if !mayLock {
		return "unless it may execute pg_advisory_lock", nil
	}
	if o.dry {
		return "", nil
	}
	if _, err := o.tx.ExecContext(ctx, keep, int64(lockKey)); err != nil {
		return "", fmt.Errorf("keep migration lock: %w", err)
	}
	return "", nil
}

// addIndexes tries every missing index. Its error wraps ErrIndexUnfinished.
func (o *optional) addIndexes(ctx context.Context) error {
	var failures []error
	for _, i := range o.indexes {
		added, err := o.addIndex(ctx, i)
		if !added {
			o.comments = slices.DeleteFunc(o.comments, func(c comment) bool { return c.relation == i.name })
		}
		if grants.Denied(err) {
			err = fmt.Errorf("%w; %s, with the CREATE privilege on their schema", err, ownerHint)
		}
		if err != nil && o.dry { // ErrIndexUnfinished would claim that changes were applied
			o.warn("index %s can't be planned: %v", i.name, err)
			o.ran = append(o.ran, fmt.Sprintf("-- index %q is missing", i.name))
		} else if err != nil {
			failures = append(failures, fmt.Errorf("add index %s: %w; %w%s", i.name, err, ErrIndexUnfinished, indexRemedy(i, err)))
		}
	}
	return errors.Join(failures...)
}

// indexRemedy returns advice to append to a failed build. It suggests a retry only if one can succeed.
func indexRemedy(i index, err error) string {
	if grants.Denied(err) { // the error has its own
		return ""
	}
	switch failure, is := errors.AsType[*pgconn.PgError](err); {
	case !is:
	case failure.Code == "42P07": // duplicate relation
		return "; to add it, rename the other table or index with that name, and run migrate again"
	case slices.Contains([]string{"0A", "22", "42", "54"}, failure.Code[:2]): // unsupported, bad data, invalid SQL, too large
		return "; to add it, correct " + i.place
	}
	return "; to finish it, run migrate again, without --partition or --decimals, when no long transaction such as pg_dump is open"
}

func (o *optional) stepOrWarn(ctx context.Context, what string, work func(context.Context) error) {
	err := o.step(ctx, work)
	if failure, is := errors.AsType[*pgconn.PgError](err); is {
		err = failure // without the long statement
	}
	if err != nil && ctx.Err() == nil {
		o.warn("the %s were not applied: %v; nodes work without them, so run migrate again later", what, err)
	}
}

// step runs work in a transaction of its own, with short timeouts. Before the commit, it uses a savepoint instead.
func (o *optional) step(ctx context.Context, work func(context.Context) error) error {
	if !o.committed {
		before := len(o.ran)
		failure, err := o.attempt(ctx, func() error { return work(ctx) })
		if failure != nil {
			o.ran = o.ran[:before]
			return failure
		}
		return err
	}
	err := o.transact(ctx, "", work)
	if !isLockTimeout(err) {
		return err
	}
	if displace := displaceAutovacuumSQL(ctx, o.conn, o.file.Schema.Tables, stepLockTimeout); displace != "" {
		return o.transact(ctx, displace, work)
	}
	return err
}

// transact runs the work of a step in a new transaction. displace is empty, or comes from displaceAutovacuumSQL.
func (o *optional) transact(ctx context.Context, displace string, work func(context.Context) error) (err error) {
	before := len(o.ran)
	if o.tx, err = beginWith(ctx, o.conn, displace); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = o.tx.Rollback() // fails only if the transaction has already ended
			o.ran = o.ran[:before]
		}
	}()
	if err := prepare(ctx, o.tx, o.searchPath, stepLockTimeout, stepTimeout); err != nil {
		return err
	}
	if err := work(ctx); err != nil {
		return err
	}
	return o.tx.Commit()
}

// runConcurrently runs statements that don't block inserts, outside of a transaction and for as long as they take.
func (o *optional) runConcurrently(ctx context.Context, statements []string) error {
	if o.dry {
		return o.runAll(ctx, statements...)
	}
	if _, err := o.conn.ExecContext(ctx, fmt.Sprintf("SET lock_timeout = %d", buildLockTimeout.Milliseconds())); err != nil {
		return fmt.Errorf("set lock_timeout: %w", err)
	}
	for _, statement := range statements {
		stop := o.reportProgress(statement)
		_, err := o.conn.ExecContext(ctx, statement)
		stop()
		if err != nil {
			return fmt.Errorf("run %q: %w", statement, err)
		}
		o.ran = append(o.ran, statement)
	}
	return nil
}
