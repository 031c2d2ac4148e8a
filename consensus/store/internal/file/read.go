package file

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"time"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// readRetry is the delay between read attempts.
	readRetry = 20 * time.Millisecond
	// walWait limits the wait for a node to checkpoint a WAL that the current user can't read.
	walWait = 3 * time.Second
	// quietTime is how long a file must stay unmodified for a read without locks to be trusted. A checkpoint
	// consists of many writes, and file timestamps only have a resolution of a few milliseconds.
	quietTime = 50 * time.Millisecond
)

var (
	errChanged       = errors.New("the file changed while it was being read")
	errUnreadableWAL = errors.New("the latest prices are in a -wal file that this user cannot read")
	errNoTables      = errors.New("the file has no tables; if it is a copy, also copy the -wal file")
)

// ReadPrices calls read with a read-only connection to a database of any compatible version. It needs only
// read permission, and never modifies or creates a file. It may call read several times, until ctx is
// canceled; only the results of the last call are valid.
//
// The process must have no other connection to the file, because ReadPrices could release that connection's
// locks.
func ReadPrices(ctx context.Context, path string, read func(*sql.DB) error) error {
	began := time.Now()
	for {
		err := readOnce(ctx, path, read)
		awaitsWAL := errors.Is(err, errUnreadableWAL) && time.Since(began) < walWait
		if !awaitsWAL && !errors.Is(err, errChanged) {
			return err
		}
		if !global.Wait(ctx, readRetry) {
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// readOnce uses SQLite's locking only if the -wal and -shm files exist. Otherwise SQLite would create them,
// even for a reader.
func readOnce(ctx context.Context, path string, read func(*sql.DB) error) error {
	found, err := statFiles(path)
	if err != nil {
		return err
	}
	if found.rollback != nil { // only SQLite can tell whether the transaction was committed
		return readWith(ctx, found.path, url.Values{"_pragma": {"busy_timeout(3000)"}}, read)
	}
	if found.canUseLocks() {
		err := readWith(ctx, found.path, url.Values{"readonly_shm": {"1"}}, read)
		if err == nil {
			return nil
		}
		removeStrayWAL(found.path)
	}
	return readWithoutLocks(ctx, path, read)
}

// readWithoutLocks reads the file, then verifies that it was not modified in the meantime.
func readWithoutLocks(ctx context.Context, path string, read func(*sql.DB) error) error {
	before, err := statFiles(path)
	if err != nil {
		return err
	}
	options, err := before.optionsWithoutLocks()
	if err == nil {
		err = readWith(ctx, before.path, options, read)
	}
	age := time.Since(before.database.ModTime()).Abs()
	if !global.Wait(ctx, quietTime-age) {
		return ctx.Err()
	}
	if before.haveChanged() {
		removeStrayWAL(before.path)
		return errChanged
	}
	return err
}

// optionsWithoutLocks returns connection options that let SQLite see all commits without the -shm file.
func (f files) optionsWithoutLocks() (url.Values, error) {
	if err := checkReadable(f.path); err != nil {
		return nil, err
	}
	if f.wal == nil || f.wal.Size() <= walHeaderBytes {
		return url.Values{"immutable": {"1"}}, nil
	}
	err := checkReadable(f.path + walSuffix)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: %w; give it the same group and mode as the database file", errUnreadableWAL, err)
	}
	// In exclusive mode SQLite builds the WAL index in memory. The unix-none VFS makes the lock itself a no-op.
	return url.Values{"vfs": {"unix-none"}, "_pragma": {"locking_mode(EXCLUSIVE)"}}, err
}

// checkReadable returns the underlying OS error, where SQLite would only say "unable to open database file".
func checkReadable(path string) error {
	opened, err := os.Open(path)
	if err != nil {
		return err
	}
	return opened.Close()
}

func readWith(ctx context.Context, path string, options url.Values, read func(*sql.DB) error) error {
	options.Set("mode", "ro")
	options.Add("_pragma", "temp_store(MEMORY)") // containers may have no temporary directory
	db, err := Prices().connect(dsn(path, options))
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	err = checkPrices(ctx, db)
	if err == nil {
		err = read(db)
	}
	switch {
	case HasCode(err, sqlite3.SQLITE_NOTADB):
		return fmt.Errorf("%w; expected a node's prices.db", err)
	case HasCode(err, sqlite3.SQLITE_CORRUPT):
		return fmt.Errorf("%w; if this is a copy, take a new one with sqlite3's VACUUM INTO", err)
	}
	return err
}

// checkPrices returns an error unless the file is a database of prices with a compatible schema.
func checkPrices(ctx context.Context, db *sql.DB) error {
	version, err := Prices().usableVersion(ctx, db)
	if err == nil && version == empty {
		return errNoTables
	}
	return err
}
