package migrations

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// largeTable is the size, in bytes, from which building an index would hold up inserts noticeably.
const largeTable = 32 << 20

// ErrIndexUnfinished means that a migration was applied, except for an index that only makes reads faster.
var ErrIndexUnfinished = errors.New("the other changes were applied, and nodes work without this index")

// leafTables is a query for the tables that hold the rows of prices: its partitions, or else itself.
const leafTables = `SELECT * FROM pg_class WHERE relkind = 'r'
  AND (oid = 'prices'::regclass OR oid IN (SELECT relid FROM pg_partition_tree('prices')))`

// index is an index of the prices table.
type index struct {
	name       string
	table      string // qualified and quoted, because the user may run our SQL with another search_path
	definition string // what follows the table's name in CREATE INDEX
	where      string // the WHERE clause that ends the definition, if any
	place      string // where schema.hcl defines it
}

func (i index) createSQL() string {
	return fmt.Sprintf("CREATE INDEX %s ON %s %s", quote(i.name), i.table, i.definition)
}

// perChunkSQL is createSQL for a hypertable, with one transaction for each chunk.
func (i index) perChunkSQL() string {
	const with = " WITH (timescaledb.transaction_per_chunk"
	if keys, options, found := strings.Cut(strings.TrimSuffix(i.definition, i.where), " WITH ("); found {
		i.definition = keys + with + ", " + options + i.where
	} else {
		i.definition = keys + with + ")" + i.where
	}
	return i.createSQL()
}

// indexExists is true if table $1 has a finished index $2. An invalid partitioned index counts, because migrate never
// leaves one, so it is the user's work in progress.
const indexExists = `EXISTS (SELECT FROM pg_index JOIN pg_class ON oid = indexrelid
	WHERE indrelid = to_regclass($1) AND relname = $2 AND (indisvalid OR relkind = 'I'))`

// missingIndexes returns the indexes that an existing prices table doesn't have, including those that an
// interrupted build left invalid. It removes them from the wanted schema, so that they are built after the commit.
func (m *migration) missingIndexes(ctx context.Context) (missing []index) {
	prices := m.file.Prices
	table := quote(m.file.Schema.Name, "prices")
	const query = "SELECT to_regclass($1) IS NOT NULL AND NOT " + indexExists
	var kept []*schema.Index
	for _, i := range prices.Indexes {
		isMissing := m.is(ctx, "look up index "+i.Name, query, table, i.Name)
		if !isMissing || i.Unique { // a constraint belongs in the transaction
			kept = append(kept, i)
			continue
		}
		m.fail(m.admit(i))
		statements := m.sqlFor(ctx, modify(prices, &schema.AddIndex{I: i}))
		if m.err != nil {
			return nil
		}
		_, definition, _ := strings.Cut(statements[0], `."prices" `)
		var where string
		if predicate := schemafile.Attribute[*postgres.IndexPredicate](i.Attrs); predicate != nil {
			where = strings.TrimRightFunc(" WHERE "+predicate.P, unicode.IsSpace)
		}
		missing = append(missing, index{name: i.Name, table: table, definition: definition, where: where, place: m.file.Describe(i)})
	}
	prices.Indexes = kept
	return missing
}

// addIndex builds an index, or warns if that would block inserts on a large table. Postgres can't index a partitioned
// table concurrently, but its CREATE INDEX adopts the indexes that the partitions already have.
func (m *migration) addIndex(ctx context.Context, i index) (added bool, err error) {
	var work indexWork
	var noSession string // why a concurrent build is impossible
	err = m.step(ctx, func(ctx context.Context) {
		switch work = m.remainingWork(ctx, i); {
		case work.isDone:
		case !work.isLarge:
			m.run(ctx, append(work.drops(), i.createSQL())...)
		case !work.isHypertable:
			noSession = m.keepSession(ctx)
		}
	})
	switch {
	case err != nil:
		return false, err
	case work.isDone || !work.isLarge:
		return true, nil
	case m.dry && m.partitions:
		m.ran = append(m.ran, fmt.Sprintf("-- index %q can be planned once the partitions exist", i.name))
		return false, nil
	case work.isHypertable:
		m.skipIndex(i, "TimescaleDB can't build it without blocking inserts",
			"run this SQL, which blocks inserts into one chunk at a time", append(work.drops(), i.perChunkSQL()))
		return false, nil
	case noSession != "":
		m.skipIndex(i, "migrate can't build it without blocking inserts "+noSession,
			"run each of these statements outside a transaction", work.concurrentSQL())
		return false, nil
	}
	if err = m.runConcurrently(ctx, work.concurrentSQL()); err == nil && work.isPartitioned {
		err = m.step(ctx, func(ctx context.Context) { m.run(ctx, i.createSQL()) })
	}
	return err == nil, err
}

func (m *migration) skipIndex(i index, reason, remedy string, statements []string) {
	m.ran = append(m.ran, fmt.Sprintf("-- index %q is skipped", i.name))
	m.warn("index %s is skipped, because the table is large and %s. Nodes work without the index. "+
		"To add it, %s, and then run migrate again:\n%s;", i.name, reason, remedy, strings.Join(statements, ";\n"))
}

// indexWork is what remains to be done for an index.
type indexWork struct {
	isDone        bool // another migration has built it since the commit
	isLarge       bool // counts only the tables that still need the index
	isPartitioned bool
	isHypertable  bool
	invalid       []string // the quoted names of the indexes that an interrupted build left
	builds        []string // a concurrent build for each table that still needs the index
}

func (w indexWork) drops() (statements []string) {
	for _, name := range w.invalid {
		statements = append(statements, "DROP INDEX "+name)
	}
	return statements
}

func (w indexWork) concurrentSQL() (statements []string) {
	for _, name := range w.invalid {
		statements = append(statements, "DROP INDEX CONCURRENTLY "+name)
	}
	return append(statements, w.builds...)
}

// indexParts finds the existing parts of the index with the name $1 and the definition $2, and the leaf tables that
// have no valid part. On a partition, Postgres names the part and adopts it by its definition, so names can't collide.
const indexParts = `WITH leaves AS (
	SELECT *, format('%s.%I', relnamespace::regnamespace, relname) AS name FROM (` + leafTables + `) tables
), parts AS (
	SELECT indrelid, indisvalid, format('%s.%I', part.relnamespace::regnamespace, part.relname) AS name
	FROM leaves JOIN pg_index ON indrelid = leaves.oid JOIN pg_class part ON part.oid = indexrelid
	WHERE NOT part.relispartition AND CASE WHEN leaves.relispartition
		THEN pg_get_indexdef(part.oid) = format('CREATE INDEX %I ON %s %s', part.relname, leaves.name, $2::text)
		ELSE part.relname = $1::text END
), unindexed AS (
	SELECT * FROM leaves WHERE oid NOT IN (SELECT indrelid FROM parts WHERE indisvalid)
) `

func (m *migration) remainingWork(ctx context.Context, i index) (w indexWork) {
	const (
		state   = "SELECT " + indexExists + ", relkind = 'p' FROM pg_class WHERE oid = to_regclass($1)"
		invalid = indexParts + "SELECT name FROM parts WHERE NOT indisvalid ORDER BY 1"
		builds  = indexParts + `SELECT concat_ws(' ', 'CREATE INDEX CONCURRENTLY',
			CASE WHEN NOT relispartition THEN quote_ident($1) END, 'ON', name, $2) FROM unindexed ORDER BY 1`
		// A hypertable's rows are in chunks, which inherit from it.
		isLarge = indexParts + `SELECT coalesce(sum(pg_table_size(oid)), 0) >= $3 FROM (SELECT oid FROM unindexed
			UNION SELECT inhrelid FROM unindexed JOIN pg_inherits ON inhparent = oid) tables`
	)
	m.scan(ctx, "inspect table prices", []any{&w.isDone, &w.isPartitioned}, state, i.table, i.name)
	definition := i.definition
	if w.isPartitioned {
		definition = m.storedDefinition(ctx, i)
	} else {
		w.isHypertable = m.isHypertable(ctx)
	}
	const action = "find unindexed tables"
	w.invalid = m.strings(ctx, action, invalid, i.name, definition)
	w.builds = m.strings(ctx, action, builds, i.name, definition)
	w.isLarge = m.is(ctx, action, isLarge, i.name, definition, largeTable)
	return w
}

// storedDefinition returns the definition of an index as Postgres spells it. It creates the index on an empty copy of
// the table, which no other session sees.
func (m *migration) storedDefinition(ctx context.Context, i index) (definition string) {
	const (
		action = "try the index on an empty table"
		create = "SAVEPOINT trial; CREATE TABLE gossip_price_trial (LIKE prices); CREATE INDEX ON gossip_price_trial "
		read   = `SELECT substring(pg_get_indexdef(indexrelid) FROM '[.]gossip_price_trial (USING .*)')
			FROM pg_index WHERE indrelid = 'gossip_price_trial'::regclass`
	)
	m.send(ctx, action, create+i.definition)
	m.scan(ctx, action, []any{&definition}, read)
	m.send(ctx, action, "ROLLBACK TO trial; RELEASE trial")
	return definition
}

// untunedTables is a query for the leaf tables whose owner hasn't chosen when inserts trigger a vacuum.
const untunedTables = `SELECT oid::regclass FROM (` + leafTables + `) leaves
  WHERE pg_has_role(relowner, 'USAGE') AND coalesce(reloptions::text, '') NOT LIKE '%autovacuum_vacuum_insert_%'`

// tuneVacuum makes autovacuum keep up with inserts, because a query can skip the table and read only an index for
// vacuumed rows. By default, up to a sixth of the table isn't vacuumed. New partitions copy the default partition's
// settings. The statement blocks neither readers nor writers.
func (m *migration) tuneVacuum(ctx context.Context) {
	untuned := m.strings(ctx, "read vacuum settings", untunedTables)
	if len(untuned) == 0 {
		return
	}
	// The statement finds the tables itself, because the plan for a conversion precedes the partitions.
	m.run(ctx, `DO $$ DECLARE leaf regclass; BEGIN
FOR leaf IN `+untunedTables+`
LOOP
  EXECUTE format('ALTER TABLE %s SET (%s)', leaf,
    'autovacuum_vacuum_insert_scale_factor = 0, autovacuum_vacuum_insert_threshold = 20000');
END LOOP; END $$`)
}
