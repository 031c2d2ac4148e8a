package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
)

const (
	// readPatience is how long a disk may fail to read the journal before its file counts as damaged.
	readPatience = time.Minute
	// readRetry is how long OpenJournal waits between two tries to read it.
	readRetry = time.Second
)

var (
	// errDamaged is returned for content of the journal that no program wrote.
	errDamaged = errors.New("damaged")
	// errDisk is returned while the disk can't read the journal.
	errDisk = errors.New("the disk can't read the file")
)

// transactOrRepair runs statements in one transaction. If the file turns out to be damaged, it sets the file
// aside and runs them on a new one. It has no time limit, so a hang never looks like damage.
func (j *Journal) transactOrRepair(ctx context.Context, body statements) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.recheckDisk(); err != nil {
		return err
	}
	err := j.transact(ctx, body)
	if !seemsDamaged(err) {
		return err
	}
	// One failed read proves nothing: the file is opened again, and read again.
	_ = j.closeFile() // what it fails to write stays in the log
	damage := j.transact(ctx, body)
	if !seemsDamaged(damage) {
		return damage
	}
	if err := j.checkDisk(damage); err != nil {
		if j.fault.IsZero() {
			j.fault = time.Now() // recheckDisk decides later
		}
		return err
	}
	if err := j.setAside(damage); err != nil {
		return err
	}
	return j.transact(ctx, body)
}

// seemsDamaged reports whether an error may come from a damaged file. SQLITE_ERROR mostly does not: it
// says that a statement and the tables don't fit.
func seemsDamaged(err error) bool {
	if err != nil && strings.Contains(err.Error(), "sql: Scan error") { // a value that this program never writes
		return true
	}
	if file.HasCode(err, sqlite3.SQLITE_ERROR) {
		return strings.Contains(err.Error(), "malformed JSON") ||
			strings.Contains(err.Error(), "unsupported file format")
	}
	return errors.Is(err, errDamaged) || file.HasCode(err,
		sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB, sqlite3.SQLITE_IOERR_READ, sqlite3.SQLITE_IOERR_SHORT_READ,
		sqlite3.SQLITE_IOERR_DATA, sqlite3.SQLITE_IOERR_CORRUPTFS)
}

// diagnose adds errDamaged to the error of a broken constraint, if the file is damaged. The cause may as
// well be a statement that does not fit the tables, so SQLite has to find the damage.
func (j *Journal) diagnose(ctx context.Context, seen error) error {
	if !file.HasCode(seen, sqlite3.SQLITE_CONSTRAINT) {
		return seen
	}
	var finding string
	if err := j.db.QueryRowContext(ctx, "PRAGMA integrity_check(1)").Scan(&finding); err != nil {
		return fmt.Errorf("check integrity: %w, after: %w", err, seen)
	}
	if finding == "ok" {
		return seen
	}
	return fmt.Errorf("%w (%s): %w", errDamaged, finding, seen)
}

// unmarshalStored reads JSON that this package wrote, so an error means damage.
func unmarshalStored(text []byte, value any) error {
	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return nil
}

// checkDisk returns an error if the disk can't read the file, which to SQLite mostly looks like damage.
func (j *Journal) checkDisk(seen error) error {
	err := j.readWhole()
	if err == nil && file.HasCode(seen, sqlite3.SQLITE_IOERR_READ) {
		err = seen
	}
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errDisk, err)
}

// recheckDisk reads the file again, readPatience after a fault of the disk. Then the fault has passed, or the
// file counts as damaged.
func (j *Journal) recheckDisk() error {
	if j.fault.IsZero() || time.Since(j.fault) < readPatience {
		return nil
	}
	j.fault = time.Time{}
	if err := j.readWhole(); err != nil {
		return j.setAside(err)
	}
	return nil
}

// readWhole closes the file, and has the disk read all of it and of its log.
func (j *Journal) readWhole() error {
	_ = j.closeFile() // what it fails to write stays in the log
	return errors.Join(j.readAll(j.path), j.readAll(j.path+"-wal"))
}

// readAll reads a file to its end, if it is there. SQLite must not have it open: to close it here would
// release the locks.
func readAll(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	_, err = io.Copy(io.Discard, f)
	return err
}

// setAside renames a damaged file. The next transaction makes a new one.
func (j *Journal) setAside(damage error) error {
	_ = j.closeFile() // what it fails to write stays in the log
	j.fault = time.Time{}
	aside := j.path + ".damaged-" + time.Now().UTC().Format("20060102T150405.000Z")
	for _, suffix := range []string{"-wal", "-shm", ""} {
		err := os.Rename(j.path+suffix, aside+suffix)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("set damaged file aside: %w", err)
		}
	}
	j.unreturned = nil // lost with the file; Keep returns them when it gets them again
	j.log.Warn("the journal was damaged: a new one begins, and peers give what they have. Look after the disk",
		"err", damage, "damaged", aside)
	return nil
}
