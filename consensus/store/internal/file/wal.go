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

// The suffixes of SQLite's auxiliary files.
const (
	walSuffix      = "-wal"     // the write-ahead log: commits that are not in the database file yet
	shmSuffix      = "-shm"     // the WAL index, and the locks of readers and writers
	rollbackSuffix = "-journal" // the rollback journal of an unfinished transaction in non-WAL mode
)

// checkpointWait limits how long a checkpoint waits for other connections. It blocks writers while it waits.
const checkpointWait = 50 * time.Millisecond

// Checkpoint moves all commits from the WAL into the main file and truncates the WAL, so that a copy of the
// main file alone is complete. It reports whether another connection blocked it.
func Checkpoint(ctx context.Context, db *sql.DB) (busy bool, err error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return false, fmt.Errorf("connect for checkpoint: %w", err)
	}
	defer func() { _ = conn.Close() }()
	ctx = context.WithoutCancel(ctx) // busy_timeout must be restored before the connection is reused
	var savedTimeout int64
	if err := conn.QueryRowContext(ctx, "PRAGMA busy_timeout").Scan(&savedTimeout); err != nil {
		return false, fmt.Errorf("read busy_timeout: %w", err)
	}
	if err := setBusyTimeout(ctx, conn, checkpointWait.Milliseconds()); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, setBusyTimeout(ctx, conn, savedTimeout)) }()
	var pages, moved int
	err = conn.QueryRowContext(ctx, "PRAGMA wal_checkpoint(TRUNCATE)").Scan(&busy, &pages, &moved)
	if err != nil {
		return false, fmt.Errorf("checkpoint WAL: %w", err)
	}
	return busy, nil
}

func setBusyTimeout(ctx context.Context, conn *sql.Conn, milliseconds int64) error {
	if _, err := conn.ExecContext(ctx, fmt.Sprintf("PRAGMA busy_timeout = %d", milliseconds)); err != nil {
		return fmt.Errorf("set busy_timeout: %w", err)
	}
	return nil
}

// connect returns a connection pool for dsn. It doesn't access the file yet.
func (k Kind) connect(dsn string) (*sql.DB, error) {
	connector, err := sqlite.NewConnector(dsn)
	if err != nil {
		return nil, fmt.Errorf("open file: %w", err)
	}
	if k.hasReaders {
		connector = walKeeper{connector}
	}
	return sql.OpenDB(connector), nil
}

// walKeeper creates connections that leave the -wal and -shm files in place when they close. Another user's
// sqlite3 shell needs both files. It would either fail to create them, or create files that the node can't
// write to.
type walKeeper struct{ driver.Connector }

// Connect implements driver.Connector.
func (k walKeeper) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := k.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	control, _ := conn.(sqlite.FileControl) // every connection of this driver implements it
	if _, err := control.FileControlPersistWAL("main", 1); err != nil {
		return nil, errors.Join(fmt.Errorf("enable persistent WAL: %w", err), conn.Close())
	}
	return conn, nil
}
