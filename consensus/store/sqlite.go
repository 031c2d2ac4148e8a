package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations/columns"

	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

const (
	// busyWait limits the wait for the write lock, in milliseconds. Writers hold the lock for only one
	// statement.
	busyWait = "15000"
	// openWait is how long to keep trying to open a file that another process has locked.
	openWait = 15 * time.Second
	// openRetry is the delay between those attempts.
	openRetry = 10 * time.Millisecond
	// sqliteOpenTimeout limits the whole open, including migrations that may rewrite every row.
	sqliteOpenTimeout = 10 * time.Minute
	// sqliteCloseTimeout limits Close. Giving up loses nothing, because every commit is synced.
	sqliteCloseTimeout = 5 * time.Second
	// checkpointRetry is the delay before retrying a checkpoint that another connection blocked.
	checkpointRetry = time.Second
)

// sqliteFile implements database for a SQLite file, which several processes may share.
type sqliteFile struct {
	sqliteDialect
	db       *sql.DB
	path     string
	opened   os.FileInfo // identifies the file that was opened
	queue    *disk.Queue // runs all file access, up to maxConns jobs at a time
	retrying atomic.Bool // a checkpoint retry is scheduled
}

// CheckPriceFile checks, without modifying it, whether this program can use the SQLite database at path. If
// it can't, for example because a later version wrote the file, the error wraps global.ErrSchema. A missing
// file is not an error. CheckPriceFile gives up when ctx is canceled or after 20 s.
func CheckPriceFile(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := disk.Do(ctx, func() error { return file.Prices().Check(ctx, path) }, nil)
	if err != nil {
		return fmt.Errorf("check database %s: %w", path, err)
	}
	return nil
}

func openSQLite(ctx context.Context, path string) (database, error) {
	ctx, cancel := context.WithTimeout(ctx, sqliteOpenTimeout)
	defer cancel()
	var s *sqliteFile
	open := func() (err error) {
		s, err = openSQLiteWhenFree(ctx, path)
		return err
	}
	closeAbandoned := func() {
		if s != nil {
			_ = s.db.Close()
		}
	}
	if err := disk.Do(ctx, open, closeAbandoned); err != nil {
		return nil, fmt.Errorf("%s: %w", path, explainCorruption(err))
	}
	return s, nil
}

// openSQLiteWhenFree retries while the file is locked, because switching to WAL mode ignores busy_timeout.
func openSQLiteWhenFree(ctx context.Context, path string) (*sqliteFile, error) {
	began := time.Now()
	for {
		db, err := file.Open(ctx, path, file.Prices(), "busy_timeout("+busyWait+")")
		if err == nil {
			db.SetMaxOpenConns(maxConns)
			opened, _ := os.Stat(path) // on failure, checkSameFile reports the error later
			s := &sqliteFile{db: db, path: path, opened: opened, queue: disk.NewQueue(maxConns)}
			s.addCandleIndex(ctx)
			s.checkpoint(ctx) // the WAL may contain new tables, or rows from a node that was killed
			return s, nil
		}
		if !file.HasCode(err, sqlite3.SQLITE_BUSY) || time.Since(began) > openWait {
			return nil, err
		}
		if !global.Wait(ctx, openRetry) {
			return nil, err
		}
	}
}

// maxIndexedAtOpen is the largest file, in bytes, that addCandleIndex changes. Building an index delays the node's
// start, blocks other writers and sorts in memory, so the upgrade guide leaves larger files to the operator.
const maxIndexedAtOpen = 256 << 20

// addCandleIndex adds the twin of prices_candles in schema.hcl. Every release works with or without that index, so it
// has no schema version, and after a failure, such as a full disk, the next start tries again.
func (s *sqliteFile) addCandleIndex(ctx context.Context) {
	if s.opened != nil && s.opened.Size() <= maxIndexedAtOpen {
		_, _ = s.db.ExecContext(ctx,
			"CREATE INDEX IF NOT EXISTS prices_candles ON prices (network, pair, round_time, price, lowest, highest)")
	}
}

// explainCorruption adds the remedy to an error from a corrupt file. Other errors are returned unchanged.
func explainCorruption(err error) error {
	if !file.HasCode(err, sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB) {
		return err
	}
	return fmt.Errorf("%w; if this is the right file, stop the node, move the file away with its -wal and -shm files, "+
		"and restore a backup or copy a peer's prices with gossip-price mirror", err)
}

func (s *sqliteFile) query(ctx context.Context, st statement, visit visitor) error {
	var rows result
	err := s.queue.Run(ctx, disk.Job{Work: func() (err error) {
		if st.writes {
			if err := s.checkSameFile(); err != nil {
				return err
			}
		}
		rows, err = querySQLite(ctx, s.db, st)
		if st.writes && err == nil {
			s.checkpoint(ctx)
		}
		return err
	}})
	if err != nil {
		return explainCorruption(err)
	}
	for _, values := range rows {
		visit(values)
	}
	return nil
}

// checkpoint moves all rows from the WAL into the main file, because people often copy that file alone.
func (s *sqliteFile) checkpoint(ctx context.Context) {
	busy, _ := file.Checkpoint(ctx, s.db) // on error, the rows stay safe in the WAL until the next insert
	if !busy {
		return
	}
	wasScheduled := s.retrying.Swap(true)
	if !wasScheduled {
		time.AfterFunc(checkpointRetry, func() { s.retryCheckpoint(context.WithoutCancel(ctx)) })
	}
}

// retryCheckpoint does nothing after Close.
func (s *sqliteFile) retryCheckpoint(ctx context.Context) {
	_ = s.queue.Run(ctx, disk.Job{Work: func() error {
		s.retrying.Store(false)
		s.checkpoint(ctx)
		return nil
	}})
}

// checkSameFile prevents writes to a deleted or replaced file, where rows would be lost when the process
// exits.
func (s *sqliteFile) checkSameFile() error {
	found, err := os.Stat(s.path)
	if err != nil || !os.SameFile(found, s.opened) {
		return fmt.Errorf("%s was deleted or replaced while in use; restart the node", s.path)
	}
	return nil
}

// Close also waits for jobs that their callers abandoned, because those jobs keep the file open.
func (s *sqliteFile) Close() error {
	limit := disk.Limit{Idle: sqliteCloseTimeout, Total: sqliteCloseTimeout}
	err := s.queue.Close(context.Background(), limit, s.db.Close)
	if errors.Is(err, disk.ErrStalled) {
		return errors.New("close database: timed out waiting for the disk")
	}
	return err
}

// sqliteReader implements database for a read-only SQLite file. It reopens the file for each statement, so it
// holds no lock between statements and nodes can start and stop at any time.
type sqliteReader struct {
	sqliteDialect
	path  string
	queue *disk.Queue // runs one statement at a time
}

func openSQLiteReader(ctx context.Context, path string) (database, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r := &sqliteReader{path: path, queue: disk.NewQueue(1)}
	if err := r.query(ctx, statement{text: "SELECT id FROM prices LIMIT 0"}, nil); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *sqliteReader) query(ctx context.Context, st statement, visit visitor) error {
	var rows result
	err := r.queue.Run(ctx, disk.Job{Work: func() error {
		return file.ReadPrices(ctx, r.path, func(db *sql.DB) (err error) {
			rows, err = querySQLite(ctx, db, st)
			return err
		})
	}})
	if err != nil {
		return fmt.Errorf("%s: %w", r.path, explainCorruption(err))
	}
	for _, values := range rows {
		visit(values)
	}
	return nil
}

func (r *sqliteReader) Close() error { return nil }

// sqliteDialect implements the SQL generation and error handling that sqliteFile and sqliteReader share.
type sqliteDialect struct{}

// readStatement looks up each pair in its own round. CROSS JOIN fixes the join order, so each lookup is one
// index probe. It avoids rowid, which a column of the owner can hide.
func (sqliteDialect) readStatement(own []consensus.Row, also []string, selected *columns.Set) statement {
	ownIDs := map[string]map[price.Pair]string{} // the writer's own IDs, by round and pair
	for i := range own {
		round := timeText(own[i].RoundTime.Time)
		if ownIDs[round] == nil {
			ownIDs[round] = map[price.Pair]string{}
		}
		ownIDs[round][own[i].Pair] = own[i].ID.String()
	}
	text := fmt.Sprintf(`SELECT %[1]s FROM prices WHERE id IN (
			SELECT prices.id
			FROM json_each($2) AS rounds CROSS JOIN json_each(rounds.value) AS pairs CROSS JOIN prices
			WHERE network = $1 AND round_time = rounds.key AND pair = pairs.key
			ORDER BY row_number() OVER (
				PARTITION BY pair, round_time ORDER BY prices.id = pairs.value DESC, created_time, prices.id)
			LIMIT %[2]d)
		UNION ALL
		SELECT %[1]s FROM prices WHERE id IN (SELECT value FROM json_each($3))`,
		selected, 2*len(own))
	return statement{text: text, arguments: []any{networkOf(own), jsonText(ownIDs), jsonText(also)}}
}

func (sqliteDialect) insertStatement(rows []consensus.Row, returned *columns.Set) statement {
	written := columns.Written()
	encoded := encodeByID(rows, written)
	var values []any
	for _, row := range encoded {
		for _, text := range row {
			values = append(values, text)
		}
	}
	tuple := "(?" + strings.Repeat(", ?", len(written.Columns)-1) + ")"
	tuples := tuple + strings.Repeat(", "+tuple, len(encoded)-1)
	text := fmt.Sprintf("INSERT INTO prices (%s) VALUES %s ON CONFLICT DO NOTHING RETURNING %s",
		written, tuples, returned)
	return statement{text: text, arguments: values, writes: true}
}

func (sqliteDialect) timeAsText(expression string) string { return expression }

func (sqliteDialect) classify(err error) errorKind {
	if file.HasCode(err, sqlite3.SQLITE_CONSTRAINT, sqlite3.SQLITE_TOOBIG, sqlite3.SQLITE_MISMATCH) {
		return rowRejected
	}
	return otherError
}

func (sqliteDialect) Rights(context.Context) (excess, missing []string, err error) {
	return nil, nil, nil
}

// result buffers all rows of a statement, bounded by its LIMIT. Visitors write to the caller's variables, so
// they can't run inside a disk job, which may outlive the caller.
type result [][][]byte

// querySQLite runs a statement. It blocks indefinitely if the disk hangs.
func querySQLite(ctx context.Context, db *sql.DB, st statement) (rows result, err error) {
	keep := func(_ []string, values [][]byte) { rows = append(rows, values) }
	err = sqldb.Each(ctx, db, keep, strings.ReplaceAll(st.text, "$", "?"), st.arguments...)
	return rows, err
}
