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
	// readRetry is the time between two tries to read.
	readRetry = 20 * time.Millisecond
	// walWait bounds the wait for a node to empty a WAL that this user may not read.
	walWait = 3 * time.Second
	// quietTime is how long a file must be unchanged before a read without locks counts. A checkpoint is many
	// writes, and the clock of file times ticks only every few milliseconds.
	quietTime = 50 * time.Millisecond
)

var (
	errChanged       = errors.New("the file changes while it is read")
	errUnreadableWAL = errors.New("the newest prices are in a file that this user may not read")
	errNoTables      = errors.New("the file has no tables; if it is a copy, copy the -wal file beside it too")
)

// ReadPrices calls read with a price store of any usable version. It needs only the right to read, and it
// changes and makes no file. It may call read several times, until ctx ends: only the last call counts.
//
// This process must have no other connection to the file, because ReadPrices may release its locks.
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

// readOnce uses SQLite's locks if their files are there. SQLite would make missing ones, even for a reader.
func readOnce(ctx context.Context, path string, read func(*sql.DB) error) error {
	found, err := statFiles(path)
	if err != nil {
		return err
	}
	if found.rollback != nil { // only SQLite can tell whether the change has reached the file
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

// readWithoutLocks reads, and then makes sure that nobody has written in that time.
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

// optionsWithoutLocks returns how SQLite can read all commits without the index of the WAL.
func (f files) optionsWithoutLocks() (url.Values, error) {
	if err := checkReadable(f.path); err != nil {
		return nil, err
	}
	if f.wal == nil || f.wal.Size() <= walHeaderBytes {
		return url.Values{"immutable": {"1"}}, nil
	}
	err := checkReadable(f.path + walSuffix)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: %w; give it the group and mode of the price store", errUnreadableWAL, err)
	}
	// In this mode SQLite builds an index in memory. The VFS makes its exclusive lock a pretence.
	return url.Values{"vfs": {"unix-none"}, "_pragma": {"locking_mode(EXCLUSIVE)"}}, err
}

// checkReadable names the cause, where SQLite would say "unable to open database file".
func checkReadable(path string) error {
	opened, err := os.Open(path)
	if err != nil {
		return err
	}
	return opened.Close()
}

func readWith(ctx context.Context, path string, options url.Values, read func(*sql.DB) error) error {
	options.Set("mode", "ro")
	options.Add("_pragma", "temp_store(MEMORY)") // containers may have no folder for temporary files
	db, err := Prices().connect(address(path, options))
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
		return fmt.Errorf("%w; want the prices.db of a node", err)
	case HasCode(err, sqlite3.SQLITE_CORRUPT):
		return fmt.Errorf("%w; if it is a copy, make it again with the .backup of sqlite3", err)
	}
	return err
}

// checkPrices returns an error unless a file has the tables of a price store that this program can read.
func checkPrices(ctx context.Context, db *sql.DB) error {
	var applicationID int
	if err := db.QueryRowContext(ctx, "PRAGMA application_id").Scan(&applicationID); err != nil {
		return err
	}
	if applicationID == Journal().applicationID {
		return fmt.Errorf("%w: the file is the journal of a node; want its prices.db", global.ErrSchema)
	}
	version, err := Prices().usableVersion(ctx, db)
	if err == nil && version == empty {
		return errNoTables
	}
	return err
}
