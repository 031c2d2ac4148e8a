// Package prune deletes old prices beside running nodes, and can export them first. It may use the store and the
// packages of migrations, but no settings.
package prune

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/stdlib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/migrations/pgurl"

	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

// Table is the prices table in Postgres or SQLite. Except for partitions, the same SQL works on both.
type Table struct {
	db         *sql.DB
	postgres   bool
	searchPath string
	file       store.Prices // checks a SQLite file and, closed last, leaves its WAL as a node would
}

// Open opens the table in the database at a URL. Unlike store.Open, it never creates a SQLite file.
func Open(ctx context.Context, databaseURL string) (*Table, error) {
	path, embedded := strings.CutPrefix(databaseURL, "sqlite:")
	if !embedded {
		cfg, err := pgurl.Parse(databaseURL)
		if err != nil {
			return nil, err
		}
		db := stdlib.OpenDB(*cfg.ConnConfig)
		return &Table{db: db, postgres: true, searchPath: cfg.ConnConfig.RuntimeParams["search_path"]}, nil
	}
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}
	file, err := store.Open(ctx, databaseURL)
	if err != nil {
		return nil, err
	}
	db, err := sql.Open("sqlite", "file:"+url.PathEscape(path)+"?mode=rw&_pragma=busy_timeout(15000)")
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &Table{db: db, file: file}, nil
}

// Close closes the database.
func (t *Table) Close() error {
	err := t.db.Close()
	if t.file != nil {
		err = errors.Join(err, t.file.Close())
	}
	return err
}

// settings applies to each transaction, because a pooler may use another session every time. With row_security
// off, Postgres fails instead of hiding rows.
const settings = `SELECT set_config('row_security', 'off', true), set_config('statement_timeout', '1h', true),
	set_config('lock_timeout', '1min', true), set_config('idle_in_transaction_session_timeout', '10min', true),
	(SELECT set_config(name, '0', true) FROM pg_settings WHERE name = 'transaction_timeout'), -- Postgres 17 and later
	set_config('datestyle', 'ISO', true), -- a pooler may discard it, and other styles print ambiguous time zones
	set_config('search_path', coalesce(nullif($1, ''), current_setting('search_path')), true)`

// transact runs work in a transaction, and commits unless it fails.
func (t *Table) transact(ctx context.Context, work func(*sql.Tx) error) error {
	var options sql.TxOptions
	if t.postgres { // an earlier snapshot would miss the rows that were added while waiting for a lock
		options.Isolation = sql.LevelReadCommitted
	}
	tx, err := t.db.BeginTx(ctx, &options)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // no-op after a commit
	if t.postgres {
		if _, err := tx.ExecContext(ctx, settings, t.searchPath); err != nil {
			return err
		}
	}
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// textValue scans any value without interpreting it, so that even an unreadable row can be exported.
type textValue string

func (v *textValue) Scan(value any) error {
	if t, isTime := value.(time.Time); isTime {
		value = t.UTC().Format(consensus.TimeFormat)
	}
	var text sql.NullString
	err := text.Scan(value)
	*v = textValue(text.String)
	return err
}

// Plan lists what is to be deleted.
type Plan struct {
	Network     string
	Rows        int
	First, Last string   // the rounds of the oldest and the newest row
	Partitions  []string // quoted names

	cutoff string // in the format of SQLite's round_time, which is compared as text
}

// IsEmpty reports whether there is nothing to delete.
func (p *Plan) IsEmpty() bool { return p.Rows == 0 && len(p.Partitions) == 0 }

// journalSlack allows for a journal that is a little late in deleting expired certificates.
const journalSlack = time.Hour

// CheckAge returns an error if nodes would write the rows of that age again. archive is GP_ARCHIVE.
func CheckAge(age, archive time.Duration) error {
	if age < archive+journalSlack {
		return fmt.Errorf("nodes would write these rows again, because their journals keep %gh (GP_ARCHIVE); "+
			"pass --older-than %gh or more", archive.Hours(), (archive + journalSlack).Hours())
	}
	return nil
}

const (
	countRows = "SELECT min(round_time), max(round_time), count(*) FROM prices WHERE round_time < $1 AND network = $2"
	// oldPartitions lists the partitions whose upper bound is at or before $1. CASE keeps Postgres from parsing
	// the bounds of other tables. isShared must be able to read the partition.
	oldPartitions = `SELECT oid::regclass::text FROM pg_inherits JOIN pg_class ON oid = inhrelid
		WHERE CASE WHEN inhparent = 'prices'::regclass AND pg_get_partkeydef(inhparent) = 'RANGE (round_time)'
			THEN substring(pg_get_expr(relpartbound, oid) FROM 'TO \(''(.*)''\)')::timestamptz <= $1 END
			AND has_table_privilege(oid, 'SELECT') ORDER BY 1`
)

// Plan counts a network's rows before the cutoff. If network is empty, the table must have only one, which must be
// expected, unless that is empty too. The error wraps global.ErrUsage if the user may mean another network.
func (t *Table) Plan(ctx context.Context, cutoff time.Time, network, expected string) (*Plan, error) {
	p := &Plan{cutoff: cutoff.Format(consensus.TimeFormat), Network: network}
	err := t.transact(ctx, func(tx *sql.Tx) (err error) {
		if network == "" {
			p.Network, err = onlyNetwork(ctx, tx, expected)
		}
		if err == nil && t.postgres {
			err = p.findPartitions(ctx, tx)
		}
		if err != nil {
			return err
		}
		return tx.QueryRowContext(ctx, countRows, p.cutoff, p.Network).Scan((*textValue)(&p.First), (*textValue)(&p.Last), &p.Rows)
	})
	if err == nil || errors.Is(err, global.ErrUsage) {
		return p, err
	}
	if grants.Denied(err) {
		err = fmt.Errorf("%w; the owner must see every row: ALTER TABLE prices NO FORCE ROW LEVEL SECURITY", err)
	}
	return nil, fmt.Errorf("count rows: %w", err)
}

// onlyNetwork returns the network of all rows, old and new, or "" for an empty table. expected is GP_NETWORK, or empty.
func onlyNetwork(ctx context.Context, tx *sql.Tx, expected string) (string, error) {
	const query = "SELECT (SELECT min(network) FROM prices), (SELECT max(network) FROM prices)"
	const fix = "add --network NAME to say which one to prune"
	var first, last string
	err := tx.QueryRowContext(ctx, query).Scan((*textValue)(&first), (*textValue)(&last))
	switch {
	case err != nil:
		return "", err
	case first != last:
		return "", fmt.Errorf("%w: the table has several networks, including %.64q and %.64q; "+fix, global.ErrUsage, first, last)
	case first != "" && expected != "" && first != expected:
		return "", fmt.Errorf("%w: the table has the network %.64q, but GP_NETWORK is %q; "+fix, global.ErrUsage, first, expected)
	}
	return first, nil
}

// findPartitions lists the partitions that contain nothing but rows to delete.
func (p *Plan) findPartitions(ctx context.Context, tx *sql.Tx) error {
	var allowed bool
	if err := tx.QueryRowContext(ctx, "SELECT has_table_privilege('prices', 'DELETE')").Scan(&allowed); err != nil {
		return err
	}
	if !allowed {
		return errors.New("this database user can't delete prices; pass the URL of the table's owner in --database")
	}
	old, err := sqldb.Strings(ctx, tx, oldPartitions, p.cutoff)
	if err != nil {
		return err
	}
	for _, name := range old {
		if shared, err := p.isShared(ctx, tx, name); err != nil {
			return err
		} else if !shared {
			p.Partitions = append(p.Partitions, name)
		}
	}
	return nil
}

// isShared reports whether a partition has rows of a network that is to be kept.
func (p *Plan) isShared(ctx context.Context, tx *sql.Tx, partition string) (shared bool, err error) {
	query := fmt.Sprintf("SELECT EXISTS (SELECT FROM %s WHERE network <> $1)", partition)
	err = tx.QueryRowContext(ctx, query, p.Network).Scan(&shared)
	return shared, err
}
