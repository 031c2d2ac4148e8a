package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/consensus"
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
)

// sqliteFile is a price store in an SQLite file, which several processes may share.
//
// No context ends a system call on a disk that hangs. So each use of the disk runs in a goroutine of its own,
// which the caller can leave behind.
type sqliteFile struct {
	db      *sql.DB
	path    string
	opened  os.FileInfo   // the file that was at the path when it was opened
	slots   chan struct{} // one entry for each goroutine that uses the disk, at most maxConns
	closing sync.Once     // two calls of awaitIdle at once would wait for each other
}

// CheckPriceFile returns an error that wraps global.ErrSchema if this program can't use the SQLite price
// store at a path, such as that of a later version. It changes nothing. A missing file is no error.
// It waits for the disk until ctx ends, and for 20 s at most.
func CheckPriceFile(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := runDetached(ctx, func() error { return file.Prices().Check(ctx, path) })
	if err != nil {
		return fmt.Errorf("check price store %s: %w", path, err)
	}
	return nil
}

func openSQLite(ctx context.Context, path string) (database, error) {
	ctx, cancel := context.WithTimeout(ctx, sqliteOpenTimeout)
	defer cancel()
	opened := make(chan *sqliteFile) // unbuffered, so that the file always has an owner who closes it
	failed := make(chan error, 1)
	go func() {
		s, err := openSQLiteWhenFree(ctx, path)
		if err != nil {
			failed <- err
			return
		}
		select {
		case opened <- s:
		case <-ctx.Done():
			_ = s.db.Close()
		}
	}()
	select {
	case s := <-opened:
		return s, nil
	case err := <-failed:
		return nil, fmt.Errorf("%s: %w", path, err)
	case <-ctx.Done():
		return nil, fmt.Errorf("%s: %w", path, ctx.Err())
	}
}

// openSQLiteWhenFree tries again while the file is locked: the change to WAL mode does not wait by itself.
func openSQLiteWhenFree(ctx context.Context, path string) (*sqliteFile, error) {
	began := time.Now()
	for {
		db, err := file.Open(ctx, path, file.Prices(), "busy_timeout("+busyWait+")")
		if err == nil {
			db.SetMaxOpenConns(maxConns)
			opened, _ := os.Stat(path) // checkSameFile reports an error
			return &sqliteFile{db: db, path: path, opened: opened, slots: make(chan struct{}, maxConns)}, nil
		}
		if !file.HasCode(err, sqlite3.SQLITE_BUSY) || time.Since(began) > openWait {
			return nil, err
		}
		if !global.Wait(ctx, openRetry) {
			return nil, err
		}
	}
}

// readStatement looks up each pair in its own round. CROSS JOIN makes that one probe of an index for each.
func (s *sqliteFile) readStatement(own []consensus.Row, also []string, selected *columns.Set) statement {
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

func (s *sqliteFile) insertStatement(rows []consensus.Row, returned *columns.Set) statement {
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

func (s *sqliteFile) query(ctx context.Context, st statement, visit visitor) error {
	select {
	case s.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	// visit writes to the caller's variables, so a goroutine that was left behind must not call it.
	var mu sync.Mutex // guards returned, and is held while visit runs
	returned := false
	defer func() {
		mu.Lock()
		defer mu.Unlock()
		returned = true
	}()
	visitUnlessReturned := func(values [][]byte) error {
		mu.Lock()
		defer mu.Unlock()
		if returned {
			return ctx.Err()
		}
		return visit(values)
	}
	return runDetached(ctx, func() error {
		defer func() { <-s.slots }()
		return s.queryOnDisk(ctx, st, visitUnlessReturned)
	})
}

// queryOnDisk runs a statement. It blocks for as long as the disk does.
func (s *sqliteFile) queryOnDisk(ctx context.Context, st statement, visit visitor) (err error) {
	if st.writes {
		if err := s.checkSameFile(); err != nil {
			return err
		}
	}
	rows, err := s.db.QueryContext(ctx, strings.ReplaceAll(st.text, "$", "?"), st.arguments...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	names, err := rows.Columns()
	if err != nil {
		return err
	}
	values := make([][]byte, len(names))
	targets := make([]any, len(names))
	for i := range values {
		targets[i] = (*sql.RawBytes)(&values[i])
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		if err := visit(values); err != nil {
			return err
		}
	}
	return rows.Err()
}

// checkSameFile keeps rows out of a deleted file, where they would be lost when the process ends.
func (s *sqliteFile) checkSameFile() error {
	found, err := os.Stat(s.path)
	if err != nil || !os.SameFile(found, s.opened) {
		return fmt.Errorf("%s was deleted or replaced while it is in use: start the node again", s.path)
	}
	return nil
}

func (s *sqliteFile) classify(err error) errorKind {
	if file.HasCode(err, sqlite3.SQLITE_CONSTRAINT, sqlite3.SQLITE_TOOBIG, sqlite3.SQLITE_MISMATCH) {
		return rowRefused
	}
	return otherError
}

func (s *sqliteFile) Rights(context.Context) (excess, missing []string, err error) {
	return nil, nil, nil
}

// Close also waits for the goroutines that callers have left behind, because they hold the file open.
func (s *sqliteFile) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), sqliteCloseTimeout)
	defer cancel()
	err := runDetached(ctx, func() error {
		err := s.db.Close()
		s.closing.Do(s.awaitIdle)
		return err
	})
	if ctx.Err() != nil {
		return errors.New("close price store: the disk does not answer")
	}
	return err
}

// awaitIdle returns when no goroutine uses the disk.
func (s *sqliteFile) awaitIdle() {
	for range maxConns {
		s.slots <- struct{}{}
	}
	for range maxConns {
		<-s.slots
	}
}
