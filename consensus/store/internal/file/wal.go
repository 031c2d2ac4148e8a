package file

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"modernc.org/sqlite"
)

// SQLite keeps these files beside a database.
const (
	walSuffix      = "-wal"     // the write-ahead log: commits that are not in the database file yet
	shmSuffix      = "-shm"     // the index of that WAL, and the locks of readers and writers
	rollbackSuffix = "-journal" // an unfinished change of a file that has no WAL
)

// checkpointWait bounds the wait of a checkpoint for other connections. No writer can commit in that time.
const checkpointWait = 50 * time.Millisecond

// Checkpoint moves all commits from the WAL into the file and empties the WAL, so that a copy of the file
// alone is complete. It reports whether another connection was in the way.
func Checkpoint(ctx context.Context, db *sql.DB) (busy bool, err error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return false, fmt.Errorf("connect for a checkpoint: %w", err)
	}
	defer func() { _ = conn.Close() }()
	ctx = context.WithoutCancel(ctx) // the connection must return to the pool with its usual wait
	var usualWait int64
	if err := conn.QueryRowContext(ctx, "PRAGMA busy_timeout").Scan(&usualWait); err != nil {
		return false, fmt.Errorf("read the wait for locks: %w", err)
	}
	if err := setLockWait(ctx, conn, checkpointWait.Milliseconds()); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, setLockWait(ctx, conn, usualWait)) }()
	var pages, moved int
	err = conn.QueryRowContext(ctx, "PRAGMA wal_checkpoint(TRUNCATE)").Scan(&busy, &pages, &moved)
	if err != nil {
		return false, fmt.Errorf("run a checkpoint: %w", err)
	}
	return busy, nil
}

func setLockWait(ctx context.Context, conn *sql.Conn, milliseconds int64) error {
	if _, err := conn.ExecContext(ctx, fmt.Sprintf("PRAGMA busy_timeout = %d", milliseconds)); err != nil {
		return fmt.Errorf("set the wait for locks: %w", err)
	}
	return nil
}

// connect returns the pool of connections to an address. It does not touch the file yet.
func (k Kind) connect(address string) (*sql.DB, error) {
	connector, err := sqlite.NewConnector(address)
	if err != nil {
		return nil, fmt.Errorf("open file: %w", err)
	}
	if k.hasReaders {
		connector = walKeeper{connector}
	}
	return sql.OpenDB(connector), nil
}

// walKeeper makes connections that leave the WAL and its index in place when they close. The sqlite3 of
// another user needs both. It would fail to make them, or make files that the node can't write.
type walKeeper struct{ driver.Connector }

// Connect implements driver.Connector.
func (k walKeeper) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := k.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	control, _ := conn.(sqlite.FileControl) // each connection of this driver is one
	if _, err := control.FileControlPersistWAL("main", 1); err != nil {
		return nil, errors.Join(fmt.Errorf("keep the WAL: %w", err), conn.Close())
	}
	return conn, nil
}
