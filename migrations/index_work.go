package migrations

import (
	"context"

	"ariga.io/atlas/sql/schema"
)

// This file finds out from the catalog what an index still needs. Postgres can't index a partitioned table concurrently,
// but its CREATE INDEX adopts the indexes that the partitions already have. So an index is built in parts, one for each
// table that holds rows.

// largeTable is the size, in bytes, from which building an index would hold up inserts noticeably.
const largeTable = 32 << 20

// leafTables is a query for the tables that hold the rows of prices: its partitions, or else itself.
const leafTables = `SELECT * FROM pg_class WHERE relkind = 'r'
  AND (oid = 'prices'::regclass OR oid IN (SELECT relid FROM pg_partition_tree('prices')))`

// indexExists is true if table $1 has a finished index $2. An invalid partitioned index counts, because migrate never
// leaves one, so it is the user's work in progress.
const indexExists = `EXISTS (SELECT FROM pg_index JOIN pg_class ON oid = indexrelid
	WHERE indrelid = to_regclass($1) AND relname = $2 AND (indisvalid OR relkind = 'I'))`

// indexWork is what remains to be done for an index.
type indexWork struct {
	isDone        bool // another migration has built it since the commit
	isLarge       bool // counts only the tables that still need the index
	isPartitioned bool
	invalid       []string    // the quoted names of the parts that an interrupted build left
	unindexed     []leafTable // the leaf tables without a valid part
}

type leafTable struct{ schema, name string }

// indexParts finds the existing parts of the index with the name $1, and the leaf tables that have no valid part. On a
// partition, Postgres names the part and adopts it by its definition, which is $2, so names can't collide.
const indexParts = `WITH leaves AS (` + leafTables + `), parts AS (
	SELECT indrelid, indisvalid, format('%s.%I', part.relnamespace::regnamespace, part.relname) AS name
	FROM leaves JOIN pg_index ON indrelid = leaves.oid JOIN pg_class part ON part.oid = indexrelid
	WHERE NOT part.relispartition AND CASE WHEN leaves.relispartition
		THEN pg_get_indexdef(part.oid) =
			format('CREATE INDEX %I ON %s.%I %s', part.relname, leaves.relnamespace::regnamespace, leaves.relname, $2::text)
		ELSE part.relname = $1::text END
), unindexed AS (
	SELECT * FROM leaves WHERE oid NOT IN (SELECT indrelid FROM parts WHERE indisvalid)
) `

func (m *migration) remainingWork(ctx context.Context, i *schema.Index) (w indexWork) {
	const (
		action  = "find unindexed tables"
		state   = "SELECT " + indexExists + ", relkind = 'p' FROM pg_class WHERE oid = to_regclass($1)"
		invalid = indexParts + "SELECT name FROM parts WHERE NOT indisvalid ORDER BY 1"
		tables  = indexParts + "SELECT nspname, relname FROM unindexed JOIN pg_namespace n ON n.oid = relnamespace ORDER BY 1, 2"
		// A hypertable's rows are in chunks, which inherit from it.
		isLarge = indexParts + `SELECT coalesce(sum(pg_table_size(oid)), 0) >= $3 FROM (SELECT oid FROM unindexed
			UNION SELECT inhrelid FROM unindexed JOIN pg_inherits ON inhparent = oid) tables`
	)
	m.scan(ctx, "inspect table prices", []any{&w.isDone, &w.isPartitioned}, state, m.qualifiedPrices(), i.Name)
	var definition string
	if w.isPartitioned {
		definition = m.storedDefinition(ctx, i)
	}
	w.invalid = m.strings(ctx, action, invalid, i.Name, definition)
	w.isLarge = m.is(ctx, action, isLarge, i.Name, definition, largeTable)
	w.unindexed = collect(ctx, m, action, func(t *leafTable) []any { return []any{&t.schema, &t.name} }, tables, i.Name, definition)
	return w
}

func (m *migration) qualifiedPrices() string { return quote(m.file.Schema.Name, "prices") }

// storedDefinition returns the definition of an index as Postgres spells it. It creates the index on an empty copy of
// the table, which no other session sees.
func (m *migration) storedDefinition(ctx context.Context, i *schema.Index) (definition string) {
	const (
		action = "try the index on an empty table"
		read   = `SELECT substring(pg_get_indexdef(indexrelid) FROM '[.]gossip_price_trial (USING .*)')
			FROM pg_index WHERE indrelid = 'gossip_price_trial'::regclass`
	)
	m.send(ctx, action, "SAVEPOINT trial; CREATE TABLE gossip_price_trial (LIKE prices)")
	m.send(ctx, action, m.createIndexSQL(ctx, unnamed(i), schema.NewTable("gossip_price_trial")))
	m.scan(ctx, action, []any{&definition}, read)
	m.send(ctx, action, "ROLLBACK TO trial; RELEASE trial")
	return definition
}
