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
	// diskFaultGrace is how long disk reads may keep failing before the journal is treated as corrupt.
	diskFaultGrace = time.Minute
	// readRetry is the delay between OpenJournal's attempts to read the file.
	readRetry = time.Second
)

var (
	// errCorrupt marks journal content that no version of this program could have written.
	errCorrupt = errors.New("corrupt data")
	// errDisk is returned while the disk fails to read the journal.
	errDisk = errors.New("disk read error")
)

// transactOrRepair runs body in one transaction. If the file turns out to be corrupt, it quarantines the file
// and runs body on a new one. It has no timeout, so a hang is never mistaken for corruption.
func (j *Journal) transactOrRepair(ctx context.Context, body txFunc) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.recheckDisk(); err != nil {
		return err
	}
	err := j.transact(ctx, body)
	if !seemsCorrupt(err) {
		return err
	}
	// A single failed read could be transient, so reopen the file and try again.
	_ = j.closeFile() // on failure, committed data stays in the WAL
	corruption := j.transact(ctx, body)
	if !seemsCorrupt(corruption) {
		return corruption
	}
	if err := j.checkDisk(corruption); err != nil {
		if j.fault.IsZero() {
			j.fault = time.Now() // recheckDisk decides later
		}
		return err
	}
	if err := j.quarantine(corruption); err != nil {
		return err
	}
	return j.transact(ctx, body)
}

// seemsCorrupt reports whether an error could be caused by a corrupt file. SQLITE_ERROR usually is not: it
// means that a statement doesn't match the schema.
func seemsCorrupt(err error) bool {
	if err != nil && strings.Contains(err.Error(), "sql: Scan error") { // a value that this program never writes
		return true
	}
	if file.HasCode(err, sqlite3.SQLITE_ERROR) {
		return strings.Contains(err.Error(), "malformed JSON") ||
			strings.Contains(err.Error(), "unsupported file format")
	}
	return errors.Is(err, errCorrupt) || file.HasCode(err,
		sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB, sqlite3.SQLITE_IOERR_READ, sqlite3.SQLITE_IOERR_SHORT_READ,
		sqlite3.SQLITE_IOERR_DATA, sqlite3.SQLITE_IOERR_CORRUPTFS)
}

// diagnose wraps a constraint violation in errCorrupt if an integrity check confirms that the file is
// corrupt. The violation alone proves nothing, because a schema mismatch could also cause it.
func (j *Journal) diagnose(ctx context.Context, seen error) error {
	if !file.HasCode(seen, sqlite3.SQLITE_CONSTRAINT) {
		return seen
	}
	var finding string
	if err := j.db.QueryRowContext(ctx, "PRAGMA integrity_check(1)").Scan(&finding); err != nil {
		return fmt.Errorf("check integrity: %w (original error: %w)", err, seen)
	}
	if finding == "ok" {
		return seen
	}
	return fmt.Errorf("%w (%s): %w", errCorrupt, finding, seen)
}

// unmarshalStored decodes JSON that this package wrote, so any error means corruption.
func unmarshalStored(text []byte, value any) error {
	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("%w: %w", errCorrupt, err)
	}
	return nil
}

// checkDisk returns an error if the disk can't read the file, which SQLite usually reports as corruption.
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

// recheckDisk rereads the file once diskFaultGrace has passed since a read error. If the file is still
// unreadable, it is quarantined.
func (j *Journal) recheckDisk() error {
	if j.fault.IsZero() || time.Since(j.fault) < diskFaultGrace {
		return nil
	}
	j.fault = time.Time{}
	if err := j.readWhole(); err != nil {
		return j.quarantine(err)
	}
	return nil
}

// readWhole closes the file, then reads it and its WAL from start to end.
func (j *Journal) readWhole() error {
	_ = j.closeFile() // on failure, committed data stays in the WAL
	return errors.Join(j.readAll(j.path), j.readAll(j.path+"-wal"))
}

// readAll reads a whole file, if it exists. SQLite must not have the file open, because closing it here would
// release SQLite's locks.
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

// quarantine renames a corrupt file. The next transaction creates a new one.
func (j *Journal) quarantine(corruption error) error {
	_ = j.closeFile() // on failure, committed data stays in the WAL
	j.fault = time.Time{}
	newPath := j.path + ".damaged-" + time.Now().UTC().Format("20060102T150405.000Z")
	for _, suffix := range []string{"-wal", "-shm", ""} {
		err := os.Rename(j.path+suffix, newPath+suffix)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("rename corrupt file: %w", err)
		}
	}
	j.unreturned = nil // lost with the file; KeepByRound returns them if they are added again
	j.log.Warn("journal is corrupt, rebuilding it from peers; check the disk, and then delete the damaged file",
		"err", corruption, "damaged", newPath)
	return nil
}
