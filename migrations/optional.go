package migrations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/migrations/sqldb"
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

// finish commits the migration, unless it is a plan, and returns all statements.
//
// It adds what nodes can work without: vacuum settings, non-unique indexes on prices, and comments. It does so after
// the commit, in short transactions, so that a failure undoes nothing else. A plan, and the work on a table that no
// other session sees yet, stay in the migration's transaction.
func (m *migration) finish(ctx context.Context, planOnly bool) ([]string, error) {
	m.dry = planOnly
	if !planOnly && !m.createsPrices {
		if err := m.commit(); err != nil {
			return nil, err
		}
	}
	m.stepOrWarn(ctx, "vacuum settings", m.tuneVacuum)
	err := m.addIndexes(ctx)
	m.stepOrWarn(ctx, "comments", m.addComments)
	if !planOnly && m.createsPrices {
		if err := m.commit(); err != nil {
			return nil, err
		}
	}
	return m.ran, cmp.Or(err, ctx.Err())
}

// isPooled reports whether conn goes through a connection pooler, which announces a process ID of its own.
func (m *migration) isPooled(ctx context.Context) bool {
	var announced, backend uint32
	_ = m.conn.Raw(func(driver any) error { // if conn is closed, the next statement fails
		if c, ok := driver.(*stdlib.Conn); ok {
			announced = c.Conn().PgConn().PID()
		}
		return nil
	})
	m.scan(ctx, "read server process ID", []any{&backend}, "SELECT pg_backend_pid()")
	return announced != backend
}

// commit commits the required changes.
func (m *migration) commit() error {
	if err := m.tx.Commit(); err != nil {
		return grants.AddPasswordHint(fmt.Errorf("commit migration: %w", err), m.ran...)
	}
	m.committed = true
	return nil
}

// keepSession extends the migration lock and the settings from begin to the session, for runConcurrently. If it can't,
// it returns the circumstance that prevents it.
func (m *migration) keepSession(ctx context.Context) (obstacle string) {
	const (
		permitted = "SELECT has_function_privilege('pg_advisory_lock(bigint)', 'EXECUTE')"
		keep      = `SELECT pg_advisory_lock($1), set_config('statement_timeout', '0', false), count(set_config(name, setting, false))
			FROM pg_settings WHERE name IN ('search_path', 'DateStyle', 'TimeZone', 'client_encoding',
				'standard_conforming_strings', 'transaction_timeout', 'client_connection_check_interval')`
	)
	if m.isPooled(ctx) { // it would pass them on to other clients
		return "unless GP_DATABASEURL points directly at the server instead of a connection pooler"
	}
	if !m.is(ctx, "read privilege on pg_advisory_lock", permitted) {
		return "unless it may execute pg_advisory_lock"
	}
	if !m.dry {
		m.send(ctx, "keep migration lock", keep, int64(lockKey))
	}
	return ""
}

// addIndexes tries every missing index. Its error wraps ErrIndexUnfinished.
func (m *migration) addIndexes(ctx context.Context) error {
	var failures []error
	for _, i := range m.indexes {
		added, err := m.addIndex(ctx, i)
		if !added {
			m.comments = slices.DeleteFunc(m.comments, func(c comment) bool { return c.relation == i.Name })
		}
		if grants.Denied(err) {
			err = fmt.Errorf("%w; %s, with the CREATE privilege on their schema", err, ownerHint)
		}
		if err != nil && m.dry { // ErrIndexUnfinished would claim that changes were applied
			m.warn("index %s can't be planned: %v", i.Name, err)
			m.ran = append(m.ran, fmt.Sprintf("-- index %q is missing", i.Name))
		} else if err != nil {
			failures = append(failures, fmt.Errorf("add index %s: %w; %w%s", i.Name, err, ErrIndexUnfinished, m.indexRemedy(i, err)))
		}
	}
	return errors.Join(failures...)
}

// indexRemedy returns advice to append to a failed build. It suggests a retry only if one can succeed.
func (m *migration) indexRemedy(i *schema.Index, err error) string {
	if grants.Denied(err) { // the error has its own
		return ""
	}
	switch state := sqldb.State(err); {
	case state == "42P07": // duplicate relation
		return "; to add it, rename the other table or index with that name, and run migrate again"
	case slices.Contains([]string{"0A", "22", "42", "54"}, state[:2]): // unsupported, bad data, invalid SQL, too large
		return "; to add it, correct " + m.file.Describe(i)
	}
	return "; to finish it, run migrate again, without --partition or --decimals, when no long transaction such as pg_dump is open"
}

func (m *migration) stepOrWarn(ctx context.Context, what string, work func(context.Context)) {
	err := m.step(ctx, work)
	if failure, is := errors.AsType[*pgconn.PgError](err); is {
		err = failure // without the long statement
	}
	if err != nil && ctx.Err() == nil {
		m.warn("the %s were not applied: %v; nodes work without them, so run migrate again later", what, err)
	}
}

// step runs work in a transaction of its own, with short timeouts. Before the commit, it uses a savepoint instead. It
// returns the failure of work, which doesn't end the migration.
func (m *migration) step(ctx context.Context, work func(context.Context)) error {
	err := m.tryStep(ctx, "", work)
	if !m.committed || !isLockTimeout(err) {
		return err
	}
	if displace := m.displaceAutovacuumSQL(ctx, stepLockTimeout); displace != "" {
		return m.tryStep(ctx, displace, work)
	}
	return err
}

// tryStep runs the work of a step once. displace is empty, or comes from displaceAutovacuumSQL.
func (m *migration) tryStep(ctx context.Context, displace string, work func(context.Context)) error {
	before := len(m.ran)
	if m.committed {
		m.begin(ctx, displace, stepLockTimeout, stepTimeout)
		defer m.rollBack()
		work(ctx)
		if m.err == nil {
			m.err = m.tx.Commit()
		}
	} else if failure := m.attempt(ctx, func() { work(ctx) }); failure != nil {
		m.fail(failure)
	}
	if m.err != nil {
		m.ran = m.ran[:before]
	}
	return m.takeErr()
}

// runConcurrently runs statements that don't block inserts, outside of a transaction and for as long as they take.
func (m *migration) runConcurrently(ctx context.Context, statements []string) error {
	if m.dry {
		m.run(ctx, statements...)
		return nil
	}
	if _, err := m.conn.ExecContext(ctx, fmt.Sprintf("SET lock_timeout = %d", buildLockTimeout.Milliseconds())); err != nil {
		return fmt.Errorf("set lock_timeout: %w", err)
	}
	for _, statement := range statements {
		m.execute(ctx, m.conn, statement)
	}
	return m.takeErr()
}
