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

// Each kind of file has a directory with one migration per schema version: 000 creates the tables of release
// 64e38eb, 001 migrates them to version 1, and so on. Never edit a released migration.
//
// To change the schema, add a migration such as journal/004_note.sql:
//
//	ALTER TABLE certificates ADD COLUMN note TEXT NOT NULL DEFAULT '';
//	INSERT INTO gossip_price_versions (number, oldest) VALUES (4, 0);
//
// Follow these rules:
//
//   - Only add things, and set oldest to 0. Operators may roll back to the last release.
//   - A migration runs once. Rows that an older program writes afterward get the column's default.
//   - If a query depends on the migration, set minVersion to its number in Journal or Prices below.
//
//go:embed journal/*.sql prices/*.sql
var steps embed.FS

// Kind describes a type of SQLite file and its schema.
type Kind struct {
	applicationID int      // the files' PRAGMA application_id
	steps         []string // SQL migrations, indexed by the version they produce
	minVersion    int      // the oldest schema version that this program can run on
	remedy        string   // advice for a file from an incompatible later version
	hasReaders    bool     // other users and programs read these files
}

// The PRAGMA application_id of each kind of file.
const (
	journalApplicationID = 0x67506a32
	pricesApplicationID  = 0x67507232
)

// Journal returns the Kind of a node's journal.
func Journal() Kind {
	k := newKind(journalApplicationID, "journal")
	k.minVersion = 0
	k.remedy = "run that version, or move the file away and the node will rebuild it from its peers"
	return k
}

// Prices returns the Kind of the embedded database.
func Prices() Kind {
	k := newKind(pricesApplicationID, "prices")
	k.hasReaders = true
	k.minVersion = 0
	k.remedy = "run that version instead"
	return k
}

func newKind(applicationID int, dir string) Kind {
	k := Kind{applicationID: applicationID}
	names, _ := fs.Glob(steps, dir+"/*.sql") // sorted; only fails for a bad pattern
	for _, name := range names {
		text, _ := steps.ReadFile(name) // Glob just found it
		k.steps = append(k.steps, string(text))
	}
	return k
}

// latest returns the schema version that this program migrates to.
func (k Kind) latest() int { return len(k.steps) - 1 }

// empty is the version of a file without tables.
const empty = -1

type querier interface {
	QueryRowContext(ctx context.Context, query string, arguments ...any) *sql.Row
}

// usableVersion returns the schema version of a file, or an error if this program can't use the file.
func (k Kind) usableVersion(ctx context.Context, file querier) (int, error) {
	var applicationID, version, tables int
	err := file.QueryRowContext(ctx, `SELECT application_id, user_version, (SELECT count(*) FROM sqlite_schema)
		FROM pragma_application_id, pragma_user_version`).Scan(&applicationID, &version, &tables)
	if err != nil {
		return 0, fmt.Errorf("read schema version: %w", err)
	}
	if tables == 0 {
		return empty, nil
	}
	if applicationID == 0 && k.applicationID == pricesApplicationID {
		version, err = reloadedVersion(ctx, file)
		if err != nil {
			return 0, err
		}
	} else if applicationID != k.applicationID {
		return 0, wrongApplicationError(applicationID)
	}
	if version < 0 {
		return 0, fmt.Errorf("%w: the file has invalid schema version %d; "+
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
		return 0, fmt.Errorf("%w: the file was written by a later version of gossip-price "+
			"(schema version %d, this program supports %d); %s", global.ErrSchema, version, k.latest(), k.remedy)
	}
	return version, nil
}

// wrongApplicationError describes a file that has an unexpected application ID.
func wrongApplicationError(applicationID int) error {
	switch applicationID {
	case journalApplicationID:
		return fmt.Errorf("%w: the file is a node's journal; expected its prices.db", global.ErrSchema)
	case pricesApplicationID:
		return fmt.Errorf("%w: the file is a database of prices; expected a journal", global.ErrSchema)
	}
	return fmt.Errorf("%w: the file belongs to another program", global.ErrSchema)
}

// isAllowed reports whether a later schema version declares itself compatible with this program.
func (k Kind) isAllowed(ctx context.Context, file querier, version int) (bool, error) {
	var oldest int
	const query = "SELECT oldest FROM gossip_price_versions WHERE number = ?"
	err := file.QueryRowContext(ctx, query, version).Scan(&oldest)
	if errors.Is(err, sql.ErrNoRows) || HasCode(err, sqlite3.SQLITE_ERROR) { // no such row, or no such table
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read compatibility of schema version %d: %w", version, err)
	}
	return oldest <= k.latest(), nil
}

// migrate atomically migrates a file to the latest version. If the disk is full or read-only, the file stays
// unchanged, which is not an error as long as it has at least minVersion.
func (k Kind) migrate(ctx context.Context, db *sql.DB) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("lock file: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // no-op after Commit
	version, err := k.usableVersion(ctx, tx)
	if err != nil {
		return err
	}
	var applicationID int // 0 in a file that was loaded from a dump
	if err := tx.QueryRowContext(ctx, "PRAGMA application_id").Scan(&applicationID); err != nil {
		return fmt.Errorf("read application ID: %w", err)
	}
	if version >= k.latest() && applicationID == k.applicationID {
		return nil
	}
	err = k.runSteps(ctx, tx, version)
	if version >= k.minVersion && HasCode(err, sqlite3.SQLITE_READONLY, sqlite3.SQLITE_FULL) {
		return nil
	}
	return err
}

// runSteps runs the migrations after version, writes the header, and commits.
func (k Kind) runSteps(ctx context.Context, tx *sql.Tx, version int) error {
	for number := version + 1; number <= k.latest(); number++ {
		if _, err := tx.ExecContext(ctx, k.steps[number]); err != nil {
			return fmt.Errorf("migrate to schema version %d: %w", number, err)
		}
	}
	version = max(version, k.latest())
	finish := fmt.Sprintf("PRAGMA application_id = %d; PRAGMA user_version = %d", k.applicationID, version)
	if _, err := tx.ExecContext(ctx, finish); err != nil {
		return fmt.Errorf("set schema version %d: %w", version, err)
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit schema version %d: %w", version, err)
	}
	return nil
}

// HasCode reports whether err is a SQLite error with one of the given primary or extended result codes.
func HasCode(err error, codes ...int) bool {
	var e *sqlite.Error
	if !errors.As(err, &e) {
		return false
	}
	return slices.Contains(codes, e.Code()) || slices.Contains(codes, e.Code()&0xff)
}
