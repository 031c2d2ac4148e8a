package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/global"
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
//
// No context ends a system call on a disk that hangs. So each use of the disk runs in a goroutine of its own,
// which the caller can leave behind.
type sqliteFile struct {
	sqliteDialect
	db       *sql.DB
	path     string
	opened   os.FileInfo   // the file that was at the path when it was opened
	slots    chan struct{} // one entry for each goroutine that uses the disk, at most maxConns
	closing  sync.Once     // two calls of awaitIdle at once would wait for each other
	retrying atomic.Bool   // a later checkpoint is scheduled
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
			s := &sqliteFile{db: db, path: path, opened: opened, slots: make(chan struct{}, maxConns)}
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
func (s *sqliteFile) queryOnDisk(ctx context.Context, st statement, visit visitor) error {
	if !st.writes {
		return visitRows(ctx, s.db, st, visit)
	}
	if err := s.checkSameFile(); err != nil {
		return err
	}
	if err := visitRows(ctx, s.db, st, visit); err != nil {
		return err
	}
	s.checkpoint(ctx)
	return nil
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
	s.slots <- struct{}{}
	defer func() { <-s.slots }()
	s.retrying.Store(false)
	s.checkpoint(ctx)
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
