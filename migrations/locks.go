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

	"github.com/gossip-price/gossip-price/global"

	"github.com/gossip-price/gossip-price/migrations/sqldb"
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
)

// beginLocked starts a transaction that holds the migration lock. It waits for the lock outside of any transaction,
// because the other migration's concurrent index build would wait for that transaction in turn.
func beginLocked(ctx context.Context, conn *sql.Conn) (*sql.Tx, error) {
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

// retryOnLock repeats a transaction until it gets its locks, for up to lockTimeout. Every query on the table queues
// behind a try, so each try waits only briefly. holders lists the transactions that are using the table.
//
// Brief tries never succeed if queries always overlap. So it notes which transactions blocked the first try. While one
// of them remains, such as an hour-long pg_dump, the tries stay brief. Once all of them have finished, the table's users
// are evidently short-lived, such as a dashboard's 5-second queries, and one last try waits for all of lockTimeout.
func retryOnLock(try func(wait time.Duration) error, pause func(), holders func() []string) error {
	deadline := time.Now().Add(lockTimeout)
	err := try(briefWait)
	if !isLockTimeout(err) {
		return err
	}
	firstBlockers := holders()
	for isLockTimeout(err) && time.Now().Before(deadline) {
		pause()
		if !slices.ContainsFunc(holders(), func(h string) bool { return slices.Contains(firstBlockers, h) }) {
			return explainLockTimeout(try(lockTimeout))
		}
		err = try(briefWait)
	}
	return explainLockTimeout(err)
}

// displaceAutovacuumSQL returns the SQL that makes autovacuum leave the file's tables until the transaction ends.
// It returns "" if autovacuum isn't at work on them, if it would yield to a brief wait anyway, or if the server hides
// its sessions.
//
// Autovacuum yields only to a statement that has waited for deadlock_timeout, which a server may have raised. The SQL
// waits that long, but only for autovacuum's own kind of lock, which holds up neither reads nor inserts. atLeast is the
// wait of the try that follows, which must not give up sooner for this. Use the SQL only for a retry, so that a
// migration without work cancels no vacuum.
func (m *migration) displaceAutovacuumSQL(ctx context.Context, atLeast time.Duration) string {
	const margin = 500 * time.Millisecond
	// Autovacuum's sessions have no user. Locking a table also locks its partitions.
	const query = `SELECT string_agg(DISTINCT format('%s.%I', relnamespace::regnamespace, relname), ', '),
			(SELECT setting::bigint FROM pg_settings WHERE name = 'deadlock_timeout')
		FROM pg_locks JOIN pg_stat_activity USING (pid) JOIN pg_class ON oid = coalesce(pg_partition_root(relation), relation)
		WHERE usesysid IS NULL AND datname = current_database() AND relname = ANY ($1) AND pg_has_role(relowner, 'USAGE')`
	var names []string
	for _, table := range m.file.Schema.Tables {
		names = append(names, table.Name)
	}
	var vacuumed sql.NullString
	var milliseconds int64
	err := m.conn.QueryRowContext(ctx, query, names).Scan(&vacuumed, &milliseconds)
	wait := time.Duration(milliseconds)*time.Millisecond + margin
	if err != nil || !vacuumed.Valid || wait <= briefWait {
		return ""
	}
	return fmt.Sprintf("SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = %d; LOCK TABLE %s IN SHARE UPDATE EXCLUSIVE MODE",
		min(max(wait, atLeast), lockTimeout).Milliseconds(), vacuumed.String)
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

func isLockTimeout(err error) bool { return sqldb.State(err) == sqldb.LockNotAvailable }

// explainLockTimeout adds the cause and the remedy to a lock timeout. Other errors are returned unchanged.
func explainLockTimeout(err error) error {
	if !isLockTimeout(err) {
		return err
	}
	return fmt.Errorf("%w; gave up because another session, such as a long query or pg_dump, is using the table; "+
		"nothing was changed, try again later", err)
}
