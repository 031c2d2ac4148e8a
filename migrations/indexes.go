package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"ariga.io/atlas/sql/migrate"
	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
)

const (
	// largeTable is the size, in bytes, from which building an index would hold up inserts noticeably.
	largeTable = 32 << 20
	// buildLockTimeout limits each wait of a concurrent build for older transactions. That wait blocks no query, but
	// Compose starts no node meanwhile.
	buildLockTimeout = 2 * time.Minute
	// attachLockTimeout limits the wait to attach the partitions' indexes, because inserts queue behind it.
	attachLockTimeout = 10 * time.Second
)

// ErrIndexUnfinished means that a migration was applied, except for an index that only makes reads faster.
var ErrIndexUnfinished = errors.New("the other changes were applied, and nodes work without this index; to finish it, " +
	"run migrate again, without --partition or --decimals, when no long transaction such as pg_dump is open")

// leafTables is a query for the tables that hold the rows of prices: its partitions, or else itself.
const leafTables = `SELECT * FROM pg_class WHERE relkind = 'r'
  AND (oid = 'prices'::regclass OR oid IN (SELECT relid FROM pg_partition_tree('prices')))`

// index is an index of the prices table.
type index struct {
	name       string
	definition string // what follows the table's name in CREATE INDEX
}

func (i index) createSQL() string {
	return fmt.Sprintf("CREATE INDEX %s ON prices %s", pgx.Identifier{i.name}.Sanitize(), i.definition)
}

// missingIndexes returns the indexes that an existing prices table doesn't have, including those that an
// interrupted build left invalid. It removes them from the wanted schema, so that addIndexes can build them last.
func (m *migration) missingIndexes(ctx context.Context, driver migrate.Driver, wanted *schema.Schema) ([]index, error) {
	prices, _ := wanted.Table("prices")
	table := pgx.Identifier{wanted.Name, "prices"}.Sanitize()
	const query = `SELECT to_regclass($1) IS NOT NULL AND NOT EXISTS (
		SELECT FROM pg_index JOIN pg_class ON oid = indexrelid WHERE indrelid = to_regclass($1) AND relname = $2
			AND (indisvalid OR relkind = 'I'))` // migrate never leaves a partitioned index invalid, so that is the user's
	var missing []index
	var kept []*schema.Index
	for _, i := range prices.Indexes {
		var isMissing bool
		if err := m.tx.QueryRowContext(ctx, query, table, i.Name).Scan(&isMissing); err != nil {
			return nil, fmt.Errorf("look up index %s: %w", i.Name, err)
		}
		if !isMissing || i.Unique { // a constraint belongs in the transaction
			kept = append(kept, i)
			continue
		}
		add := &schema.ModifyTable{T: prices, Changes: []schema.Change{&schema.AddIndex{I: i}}}
		statements, err := render(ctx, driver, []schema.Change{add})
		if err != nil {
			return nil, err
		}
		_, definition, _ := strings.Cut(statements[0], `."prices" `)
		missing = append(missing, index{name: i.Name, definition: definition})
	}
	prices.Indexes = kept
	return missing, nil
}

// addIndexes builds indexes in the transaction if the table is small, or if they can't be built concurrently.
// Otherwise it returns the statements for buildConcurrently.
func (m *migration) addIndexes(ctx context.Context, conn *sql.Conn, indexes []index) (later []string, err error) {
	if len(indexes) == 0 {
		return nil, nil
	}
	const query = `SELECT (SELECT coalesce(sum(pg_relation_size(oid)), 0) FROM (` + leafTables + `) leaves) >= $1,
			relkind = 'p', relkind = 'r' AND relhassubclass, pg_backend_pid()
		FROM pg_class WHERE oid = 'prices'::regclass`
	var isLarge, isPartitioned, hasChildren bool
	var backend uint32
	err = m.tx.QueryRowContext(ctx, query, largeTable).Scan(&isLarge, &isPartitioned, &hasChildren, &backend)
	if err != nil {
		return nil, fmt.Errorf("read size of table prices: %w", err)
	}
	const blocks = "-- building an index blocks inserts until migrate ends, and nodes keep their prices pending; "
	switch {
	case hasChildren:
		m.ran = append(m.ran, blocks+"a hypertable can't be indexed concurrently")
	case !isLarge:
	case m.converted:
		m.ran = append(m.ran, blocks+"the conversion has already locked the table")
	case isPooled(conn, backend): // a concurrent build needs the settings and the lock of one session
		m.ran = append(m.ran, blocks+"to avoid that, connect to the server directly instead of through a pooler")
	default:
		return m.planConcurrentBuilds(ctx, indexes, isPartitioned)
	}
	for _, i := range indexes {
		unfinished, err := m.queryStrings(ctx, leafIndexes+"SELECT 'DROP INDEX ' || built FROM parts WHERE NOT valid", i.name)
		if err != nil {
			return nil, fmt.Errorf("look up index %s: %w", i.name, err)
		}
		if err := m.runAll(ctx, append(unfinished, i.createSQL())...); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// isPooled reports whether conn goes through a connection pooler, which announces a process ID of its own.
func isPooled(conn *sql.Conn, backend uint32) bool {
	var announced uint32
	_ = conn.Raw(func(driver any) error { // if conn is closed, the next statement fails
		if c, ok := driver.(*stdlib.Conn); ok {
			announced = c.Conn().PgConn().PID()
		}
		return nil
	})
	return announced != backend
}

// leafIndexes names each leaf table's part of the index $1, such as prices_2026_11_candles for prices_candles, or
// prices_2026_11__eth for eth. The columns built and valid are null if that part doesn't exist.
const leafIndexes = `WITH parts AS (
	SELECT leaves.oid::regclass AS leaf, name, indexrelid::regclass AS built, indisvalid AS valid
	FROM (` + leafTables + `) leaves CROSS JOIN concat(CASE WHEN relname = 'prices' OR starts_with($1, 'prices')
			THEN replace($1, 'prices', left(relname, 48)) ELSE left(relname, 48) || '__' || $1 END) name
		LEFT JOIN pg_index ON indrelid = leaves.oid
			AND indexrelid = to_regclass(format('%s.%I', relnamespace::regnamespace, name))
) `

// planConcurrentBuilds returns statements that build indexes while inserts continue. Postgres can't do that for a
// partitioned table, but its CREATE INDEX adopts the indexes that the partitions already have.
func (m *migration) planConcurrentBuilds(ctx context.Context, indexes []index, isPartitioned bool) ([]string, error) {
	const query = leafIndexes + `SELECT statement FROM parts, LATERAL (VALUES
			(1, 'DROP INDEX CONCURRENTLY ' || built),
			(2, format('CREATE INDEX CONCURRENTLY %I ON %s %s', name, leaf, $2::text))) steps (step, statement)
		WHERE valid IS NOT TRUE AND statement IS NOT NULL ORDER BY name, step`
	var statements []string
	for _, i := range indexes {
		builds, err := m.queryStrings(ctx, query, i.name, i.definition)
		if err != nil {
			return nil, fmt.Errorf("plan index %s: %w", i.name, err)
		}
		statements = append(statements, builds...)
		if isPartitioned {
			statements = append(statements,
				"-- the next statement blocks inserts briefly, to attach the partitions' indexes", i.createSQL())
		}
	}
	return statements, nil
}

// keepSession extends the migration lock and the transaction's timeouts to the session, for buildConcurrently.
func (m *migration) keepSession(ctx context.Context) error {
	const keepForSession = `SELECT pg_advisory_lock($1), count(set_config(name, setting, false)) FROM pg_settings
		WHERE name IN ('search_path', 'statement_timeout', 'transaction_timeout', 'client_connection_check_interval')`
	if _, err := m.tx.ExecContext(ctx, keepForSession, int64(lockKey)); err != nil {
		return fmt.Errorf("keep migration lock: %w", err)
	}
	return nil
}

// buildConcurrently runs the result of addIndexes, after the transaction.
func (m *migration) buildConcurrently(ctx context.Context, conn *sql.Conn, statements []string) error {
	for _, statement := range statements {
		timeout := attachLockTimeout
		if strings.Contains(statement, "INDEX CONCURRENTLY") {
			timeout = buildLockTimeout
		}
		stop := m.reportProgress(statement)
		_, err := conn.ExecContext(ctx, fmt.Sprintf("SET lock_timeout = %d", timeout.Milliseconds()))
		if err == nil {
			_, err = conn.ExecContext(ctx, statement)
		}
		stop()
		if err != nil {
			return fmt.Errorf("run %q: %w; %w", statement, err, ErrIndexUnfinished)
		}
		m.ran = append(m.ran, statement)
	}
	return nil
}

// untunedTables is a query for the leaf tables whose owner hasn't chosen when inserts trigger a vacuum.
const untunedTables = `SELECT oid::regclass FROM (` + leafTables + `) leaves
  WHERE pg_has_role(relowner, 'USAGE') AND coalesce(reloptions::text, '') NOT LIKE '%autovacuum_vacuum_insert_%'`

// tuneVacuum makes autovacuum keep up with inserts, because a query can skip the table and read only an index for
// vacuumed rows. By default, up to a sixth of the table isn't vacuumed. New partitions copy the default partition's
// settings. The statement blocks neither readers nor writers.
func (m *migration) tuneVacuum(ctx context.Context) error {
	untuned, err := m.queryStrings(ctx, untunedTables)
	if err != nil {
		return fmt.Errorf("read vacuum settings: %w", err)
	}
	if len(untuned) == 0 {
		return nil
	}
	// The statement finds the tables itself, because the plan for a conversion precedes the partitions.
	return m.run(ctx, `DO $$ DECLARE leaf regclass; BEGIN
FOR leaf IN `+untunedTables+`
LOOP
  EXECUTE format('ALTER TABLE %s SET (%s)', leaf,
    'autovacuum_vacuum_insert_scale_factor = 0, autovacuum_vacuum_insert_threshold = 20000');
END LOOP; END $$`)
}
