package file

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/global"
)

// There is a folder for each kind of file, and in it a step for each version: 000 makes the tables of the
// first release, 001 leads from there to version 1, and so on. A released step never changes.
//
// To change the tables, add a step, such as journal/002_note.sql:
//
//	ALTER TABLE certificates ADD COLUMN note TEXT NOT NULL DEFAULT '';
//	INSERT INTO gossip_price_versions (number, oldest) VALUES (2, 0);
//
// These are its rules:
//
//   - It only adds, so oldest is 0. Owners may go back to the first release, which ignores versions.
//   - It runs once. Rows that an earlier program writes afterwards get the default.
//   - If a query uses what it adds, set needs to its number, in Journal or Prices below.
//
//go:embed journal/*.sql prices/*.sql
var steps embed.FS

// Kind is a kind of file.
type Kind struct {
	applicationID int      // PRAGMA application_id of these files
	steps         []string // SQL; the last one leads to the version of this program
	needs         int      // the earliest version with all that the program relies on
	remedy        string   // what to do about a file of a later version
	hasReaders    bool     // other users and programs read these files
}

// Journal returns the kind of a node's journal.
func Journal() Kind {
	k := newKind(0x67506a32, "journal")
	k.needs = 0
	k.remedy = "start that version again; " +
		"or move the file away, and the node starts a new one with what its peers have"
	return k
}

// Prices returns the kind of a price store.
func Prices() Kind {
	k := newKind(0x67507232, "prices")
	k.hasReaders = true
	k.needs = 0
	k.remedy = "start that version again"
	return k
}

func newKind(applicationID int, folder string) Kind {
	k := Kind{applicationID: applicationID}
	names, _ := fs.Glob(steps, folder+"/*.sql") // in order; it errs on a bad pattern only
	for _, name := range names {
		text, _ := steps.ReadFile(name) // it is there
		k.steps = append(k.steps, string(text))
	}
	return k
}

// latest is the version that the program makes.
func (k Kind) latest() int { return len(k.steps) - 1 }

// empty is the version of a file without tables.
const empty = -1

type querier interface {
	QueryRowContext(ctx context.Context, query string, arguments ...any) *sql.Row
}

// usableVersion returns the version of a file's tables, or an error if this program can't use them.
func (k Kind) usableVersion(ctx context.Context, file querier) (int, error) {
	var applicationID, version, tables int
	err := file.QueryRowContext(ctx, `SELECT application_id, user_version, (SELECT count(*) FROM sqlite_schema)
		FROM pragma_application_id, pragma_user_version`).Scan(&applicationID, &version, &tables)
	if err != nil {
		return 0, fmt.Errorf("read version: %w", err)
	}
	if tables == 0 {
		return empty, nil
	}
	if applicationID != k.applicationID {
		return 0, fmt.Errorf("%w: the file belongs to another program, or to another part of this one",
			global.ErrSchema)
	}
	if version < 0 {
		return 0, fmt.Errorf("%w: the file has version %d, which no program writes: "+
			"restore a backup, or move the file away", global.ErrSchema, version)
	}
	if version <= k.latest() {
		return version, nil
	}
	allowed, err := k.isAllowed(ctx, file, version)
	if err != nil {
		return 0, err
	}
	if !allowed {
		return 0, fmt.Errorf("%w: the file has the tables of a later version of gossip-price "+
			"(%d, this one knows %d): %s", global.ErrSchema, version, k.latest(), k.remedy)
	}
	return version, nil
}

// isAllowed reports whether a later version says that this program can use the file too.
func (k Kind) isAllowed(ctx context.Context, file querier, version int) (bool, error) {
	var oldest int
	const query = "SELECT oldest FROM gossip_price_versions WHERE number = ?"
	err := file.QueryRowContext(ctx, query, version).Scan(&oldest)
	if errors.Is(err, sql.ErrNoRows) || HasCode(err, sqlite3.SQLITE_ERROR) { // no such line, or no such table
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read what version %d allows: %w", version, err)
	}
	return oldest <= k.latest(), nil
}

// update brings a file to the version of this program, all or nothing. If the disk does not take that, the
// file stays as it is, and can be used if it has all that the program needs.
func (k Kind) update(ctx context.Context, db *sql.DB) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("lock file: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // without effect after Commit
	version, err := k.usableVersion(ctx, tx)
	if err != nil || version >= k.latest() {
		return err
	}
	err = k.runSteps(ctx, tx, version)
	if version >= k.needs && HasCode(err, sqlite3.SQLITE_READONLY, sqlite3.SQLITE_FULL) {
		return nil
	}
	return err
}

// runSteps runs the steps after a version, and commits.
func (k Kind) runSteps(ctx context.Context, tx *sql.Tx, version int) error {
	for number := version + 1; number <= k.latest(); number++ {
		if _, err := tx.ExecContext(ctx, k.steps[number]); err != nil {
			return fmt.Errorf("bring the file to version %d: %w", number, err)
		}
	}
	finish := fmt.Sprintf("PRAGMA application_id = %d; PRAGMA user_version = %d", k.applicationID, k.latest())
	if _, err := tx.ExecContext(ctx, finish); err != nil {
		return fmt.Errorf("set version %d: %w", k.latest(), err)
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit version %d: %w", k.latest(), err)
	}
	return nil
}

// HasCode reports whether an error is SQLite's with one of these result codes, primary or extended.
func HasCode(err error, codes ...int) bool {
	var e *sqlite.Error
	if !errors.As(err, &e) {
		return false
	}
	return slices.Contains(codes, e.Code()) || slices.Contains(codes, e.Code()&0xff)
}
