package migrations

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/internal/sqlrows"
)

const (
	// lockKey identifies the advisory lock that serializes migrations of a database. It is "gossip-p" in ASCII.
	lockKey = 0x676f737369702d70
	// lockTimeout limits the wait for the advisory lock, and the time spent on tries for a table lock.
	lockTimeout = time.Minute
	// lockRetry is the delay between attempts to take the advisory lock.
	lockRetry = 100 * time.Millisecond

	// briefWait limits one try for a table lock, because every query on the table queues behind it. By default, autovacuum
	// yields after one second, and a node waits two for a read.
	briefWait = 1500 * time.Millisecond
	// tryPause lets that queue drain before the next try.
	tryPause = 3500 * time.Millisecond

	// lockNotAvailable is the SQLSTATE of a statement that exceeded lock_timeout.
	lockNotAvailable = "55P03"
)

// begin starts a transaction that holds the migration lock. It waits for the lock outside of any transaction, because
// the other migration's concurrent index build would wait for that transaction in turn.
func begin(ctx context.Context, conn *sql.Conn) (*sql.Tx, error) {
	for deadline := time.Now().Add(lockTimeout); time.Now().Before(deadline); global.Wait(ctx, lockRetry) {
		// At a stricter isolation level, the transaction would see the tables as they were before it got its locks.
		tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
		if err != nil {
			return nil, fmt.Errorf("connect to database: %w", err)
		}
		var locked bool
		err = tx.QueryRowContext(ctx, fmt.Sprintf("SELECT pg_try_advisory_xact_lock(%d)", lockKey)).Scan(&locked)
		if locked {
			return tx, nil
		}
		if err := cmp.Or(err, tx.Rollback()); err != nil {
			return nil, fmt.Errorf("acquire migration lock: %w", err)
		}
	}
	return nil, errors.New("acquire migration lock: gave up because another migration is running on this database; " +
		"try again later")
}

// retryOnLock repeats a transaction until it gets its locks, for up to lockTimeout. Each try waits briefly.
//
// If queries always overlap, the table is never free. So once every session that was in the way has finished, the last
// try waits for all of lockTimeout. While a backup remains in the way, the waits stay brief.
func retryOnLock(try func(wait time.Duration) error, pause func(), holders func() []string) error {
	deadline := time.Now().Add(lockTimeout)
	err := try(briefWait)
	if !isLockTimeout(err) {
		return err
	}
	inTheWay := holders()
	for isLockTimeout(err) && time.Now().Before(deadline) {
		pause()
		if !slices.ContainsFunc(holders(), func(h string) bool { return slices.Contains(inTheWay, h) }) {
			return explainLockTimeout(try(lockTimeout))
		}
		err = try(briefWait)
	}
	return explainLockTimeout(err)
}

// autovacuumWait returns how long a statement must wait for a lock before autovacuum yields it.
func autovacuumWait(ctx context.Context, tx *sql.Tx) (time.Duration, error) {
	const margin = 500 * time.Millisecond
	var milliseconds int64
	err := tx.QueryRowContext(ctx, "SELECT setting::bigint FROM pg_settings WHERE name = 'deadlock_timeout'").Scan(&milliseconds)
	if err != nil {
		return 0, fmt.Errorf("read deadlock_timeout: %w", err)
	}
	return min(time.Duration(milliseconds)*time.Millisecond+margin, lockTimeout), nil
}

// displaceAutovacuum keeps autovacuum off the tables of schema.hcl until the transaction ends, on a server where it
// doesn't yield to a brief wait. It waits long enough, but only for autovacuum's own kind of lock, which holds up neither
// reads nor inserts. Call it before prepare, and only for a retry, so that a migration without work cancels no vacuum.
func (m *migration) displaceAutovacuum(ctx context.Context, searchPath string) error {
	const query = `SELECT format('LOCK TABLE %s IN SHARE UPDATE EXCLUSIVE MODE', oid::regclass) FROM pg_class
		WHERE relname = ANY ($1) AND relnamespace = quote_ident(current_schema())::regnamespace
			AND relkind IN ('r', 'p') AND pg_has_role(relowner, 'USAGE') ORDER BY relname`
	if err := prepare(ctx, m.tx, searchPath, m.autovacuumWait, 0); err != nil {
		return err
	}
	var tables []string
	for _, table := range m.file.Schema.Tables {
		tables = append(tables, table.Name)
	}
	locks, err := sqlrows.Strings(ctx, m.tx, query, tables)
	if err != nil {
		return fmt.Errorf("look up tables: %w", err)
	}
	unrecorded := migration{tx: m.tx, progress: m.progress}
	return unrecorded.runAll(ctx, locks...)
}

// lockHolders identifies the transactions that have a lock on prices. If that fails, it returns one that never ends.
func lockHolders(ctx context.Context, conn *sql.Conn) []string {
	const query = `SELECT string_agg(virtualtransaction, ' ') FROM pg_locks JOIN pg_class ON pg_class.oid = relation
		WHERE relname = 'prices' AND granted AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`
	var holders sql.NullString
	if err := conn.QueryRowContext(ctx, query).Scan(&holders); err != nil {
		return []string{"unknown"}
	}
	return strings.Fields(holders.String)
}

func isLockTimeout(err error) bool {
	pgErr, is := errors.AsType[*pgconn.PgError](err)
	return is && pgErr.Code == lockNotAvailable
}

// explainLockTimeout adds the cause and the remedy to a lock timeout. Other errors are returned unchanged.
func explainLockTimeout(err error) error {
	if !isLockTimeout(err) {
		return err
	}
	return fmt.Errorf("%w; gave up because another session, such as a long query or pg_dump, is using the table; "+
		"nothing was changed, try again later", err)
}
