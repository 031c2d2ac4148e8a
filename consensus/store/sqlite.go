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
)

const (
	// busyWait bounds the wait for the write lock, in milliseconds. Writers hold it for one statement at most.
	busyWait = "15000"
	// openWait is how long to try to open a file that other processes open at the same time.
	openWait = 15 * time.Second
	// openRetry is the time between two such tries.
	openRetry = 10 * time.Millisecond
	// sqliteOpenTimeout bounds the whole opening. An upgrade of the tables may have to rewrite each row.
	sqliteOpenTimeout = 10 * time.Minute
	// sqliteCloseTimeout bounds Close. Giving up loses nothing, because each commit was synced.
	sqliteCloseTimeout = 5 * time.Second
	// checkpointRetry is the time after which a checkpoint is repeated if another connection was in its way.
	checkpointRetry = time.Second
)

// sqliteFile is a price store in an SQLite file, which several processes may share.
type sqliteFile struct {
	sqliteDialect
	db       *sql.DB
	path     string
	opened   os.FileInfo // the file that was at the path when it was opened
	queue    *disk.Queue // runs every use of the file, at most maxConns at once
	retrying atomic.Bool // a later checkpoint is scheduled
}

// CheckPriceFile returns an error that wraps global.ErrSchema if this program can't use the SQLite price
// store at a path, such as that of a later version. It changes nothing. A missing file is no error.
// It waits for the disk until ctx ends, and for 20 s at most.
func CheckPriceFile(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := disk.Do(ctx, func() error { return file.Prices().Check(ctx, path) }, nil)
	if err != nil {
		return fmt.Errorf("check price store %s: %w", path, err)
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
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// openSQLiteWhenFree tries again while the file is locked: the change to WAL mode does not wait by itself.
func openSQLiteWhenFree(ctx context.Context, path string) (*sqliteFile, error) {
	began := time.Now()
	for {
		db, err := file.Open(ctx, path, file.Prices(), "busy_timeout("+busyWait+")")
		if err == nil {
			db.SetMaxOpenConns(maxConns)
			opened, _ := os.Stat(path) // checkSameFile reports an error
			s := &sqliteFile{db: db, path: path, opened: opened, queue: disk.NewQueue(maxConns)}
			s.checkpoint(ctx) // the WAL has the new tables, or the rows of a killed node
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
		return err
	}
	return rows.each(visit)
}

// checkpoint puts all rows into the file itself, because people copy that file without its WAL.
func (s *sqliteFile) checkpoint(ctx context.Context) {
	busy, _ := file.Checkpoint(ctx, s.db) // after an error the rows are safe in the WAL, until the next insert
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

// checkSameFile keeps rows out of a deleted file, where they would be lost when the process ends.
func (s *sqliteFile) checkSameFile() error {
	found, err := os.Stat(s.path)
	if err != nil || !os.SameFile(found, s.opened) {
		return fmt.Errorf("%s was deleted or replaced while it is in use: start the node again", s.path)
	}
	return nil
}

// Close also waits for the goroutines that callers have left behind, because they hold the file open.
func (s *sqliteFile) Close() error {
	limit := disk.Limit{Idle: sqliteCloseTimeout, Total: sqliteCloseTimeout}
	err := s.queue.Close(context.Background(), limit, s.db.Close)
	if errors.Is(err, disk.ErrStalled) {
		return errors.New("close price store: the disk does not answer")
	}
	return err
}

// sqliteReader reads a price store in an SQLite file. It opens the file for each statement, so it holds no
// lock while its caller waits, and nodes may start and stop at any time.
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
		return fmt.Errorf("%s: %w", r.path, err)
	}
	return rows.each(visit)
}

func (r *sqliteReader) Close() error { return nil }

// sqliteDialect has the statements and errors of SQLite, for writers and readers.
type sqliteDialect struct{}

// readStatement looks up each pair in its own round. CROSS JOIN makes that one probe of an index for each.
func (sqliteDialect) readStatement(own []consensus.Row, also []string, selected *columns.Set) statement {
	places := map[string]map[price.Pair]string{} // own ids by round and pair
	for i := range own {
		round := timeText(own[i].RoundTime.Time)
		if places[round] == nil {
			places[round] = map[price.Pair]string{}
		}
		places[round][own[i].Pair] = own[i].ID.String()
	}
	text := fmt.Sprintf(`SELECT %[1]s FROM prices WHERE rowid IN (
			SELECT prices.rowid
			FROM json_each($2) AS rounds CROSS JOIN json_each(rounds.value) AS pairs CROSS JOIN prices
			WHERE network = $1 AND round_time = rounds.key AND pair = pairs.key
			ORDER BY row_number() OVER (
				PARTITION BY pair, round_time ORDER BY prices.id = pairs.value DESC, created_time, prices.id)
			LIMIT %[2]d)
		UNION ALL
		SELECT %[1]s FROM prices WHERE id IN (SELECT value FROM json_each($3))`,
		selected, 2*len(own))
	return statement{text: text, arguments: []any{networkOf(own), jsonText(places), jsonText(also)}}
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
		return rowRefused
	}
	return otherError
}

func (sqliteDialect) Rights(context.Context) (excess, missing []string, err error) {
	return nil, nil, nil
}

// result holds all rows of a statement, whose LIMIT bounds them. Visitors write to the caller's variables, so
// they can't run in a disk job: the job may outlive the caller.
type result [][][]byte

func (r result) each(visit visitor) error {
	for _, values := range r {
		if err := visit(values); err != nil {
			return err
		}
	}
	return nil
}

// querySQLite runs a statement. It blocks for as long as the disk does.
func querySQLite(ctx context.Context, db *sql.DB, st statement) (all result, err error) {
	rows, err := db.QueryContext(ctx, strings.ReplaceAll(st.text, "$", "?"), st.arguments...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	targets := make([]any, len(names))
	for rows.Next() {
		values := make([][]byte, len(names))
		for i := range values {
			targets[i] = &values[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		all = append(all, values)
	}
	return all, rows.Err()
}
