package migrations

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/migrations/internal/partitions"
)

// addPartitions is the body of the function that creates the partitions for the given months, the current month and
// the next two. Writers call it before they insert, so no scheduler is needed. It runs as the owner, so it limits
// who may call it and how many partitions it can create. A partitioned table can't have storage parameters, so they
// come from prices_default. The arguments are the table's name as a string literal, partitions.Gaps and
// partitions.Restrictions.
//
// Creating a partition locks the table until the caller's transaction ends, so a compromised node can block readers.
const addPartitions = `
DECLARE
  parent regclass := %s;
  storage text := (SELECT ' WITH (' || array_to_string(reloptions, ', ') || ')' FROM pg_class
    WHERE oid = to_regclass(parent || '_default'));
  gap record;
  restriction text;
BEGIN
  IF NOT has_column_privilege(session_user, parent, 'id', 'INSERT') THEN
    RAISE insufficient_privilege;
  END IF;
  FOR gap IN SELECT *, date_trunc('month', low) IN (SELECT date_trunc('month', unnest(months))) AS needed
  FROM (%s) gaps ORDER BY low
  LOOP
    CONTINUE WHEN gap.high <= now() AND gap.needed IS NOT TRUE;
    BEGIN
      EXECUTE format('CREATE TABLE %%s PARTITION OF %%s FOR VALUES FROM (%%L) TO (%%L)%%s',
        gap.child, parent, gap.low, gap.high, storage);
    EXCEPTION WHEN duplicate_table OR invalid_object_definition OR check_violation THEN
      CONTINUE; -- another writer was faster, or the default partition has rows for this month
    WHEN lock_not_available THEN
      EXIT WHEN gap.low > ALL (months) AND gap.needed IS NOT TRUE; -- the next call tries again
      RAISE;
    END;
  END LOOP;
  FOR restriction IN %s
  LOOP
    BEGIN
      EXECUTE restriction;
    EXCEPTION WHEN lock_not_available THEN
      EXIT; -- the next call tries again
    END;
  END LOOP;
END `

// pricesTable describes the prices table. Names are quoted.
type pricesTable struct {
	schema, literal, owner string // literal is the qualified name as a string literal
	columns                string // those that can be inserted
	storage, tablespace    string // a WITH and a TABLESPACE clause, or empty
	partitionKey           string // empty if the table isn't partitioned
	defaultPartition       string
	function               string // the body of prices_add_partitions, if it has the table's owner
	ownerCanCreate         bool
	userCanCreate          bool
}

// partition brings a table that migrate has partitioned up to date. If requested, it also converts a plain table, or
// adds the partitions that are missing from a partitioned one.
func (m *migration) partition(ctx context.Context, requested bool) {
	const describe = `SELECT relnamespace::regnamespace::text, quote_literal(relnamespace::regnamespace || '.prices'),
			relowner::regrole::text,
			(SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute
				WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''),
			coalesce(' WITH (' || array_to_string(reloptions, ', ') || ')', ''),
			coalesce((SELECT ' TABLESPACE ' || quote_ident(spcname) FROM pg_tablespace WHERE oid = reltablespace), ''),
			coalesce(pg_get_partkeydef(c.oid), ''), coalesce(nullif(partdefid, 0)::regclass::text, ''),
			coalesce((SELECT min(prosrc) FROM pg_proc
				WHERE (proname, pronamespace, proowner) = ('prices_add_partitions', relnamespace, relowner)), ''),
			has_schema_privilege(relowner, relnamespace, 'CREATE'),
			has_schema_privilege(relnamespace, 'CREATE') AND pg_has_role(relowner, 'USAGE')
		FROM pg_class c LEFT JOIN pg_partitioned_table ON partrelid = c.oid WHERE c.oid = 'prices'::regclass`
	var t pricesTable
	fields := []any{
		&t.schema, &t.literal, &t.owner, &t.columns, &t.storage, &t.tablespace, &t.partitionKey, &t.defaultPartition,
		&t.function, &t.ownerCanCreate, &t.userCanCreate,
	}
	m.scan(ctx, "inspect table prices", fields, describe)
	switch {
	case requested && !t.ownerCanCreate && !t.userCanCreate:
		m.failf("role %s can't create partitions; have an administrator run: GRANT CREATE ON SCHEMA %s TO %[1]s",
			t.owner, t.schema)
	case t.partitionKey == "RANGE (round_time)" && (requested || t.function != "" && t.userCanCreate):
		m.maintainPartitions(ctx, &t, requested)
	case !requested:
	case t.partitionKey != "":
		m.failf("table prices is already partitioned by %s; run migrate without --partition", t.partitionKey)
	default:
		m.convertToPartitions(ctx, &t)
	}
}

func (m *migration) convertToPartitions(ctx context.Context, t *pricesTable) {
	m.rejectChildTables(ctx)
	m.partitions = true
	m.noteDumps()
	views := m.lock(ctx)
	definition, attached := m.readDefinition(ctx, "prices")
	m.convert(ctx, views, conversion{
		before: slices.Concat([]string{
			"ALTER TABLE prices RENAME TO prices_unpartitioned",
			"ALTER TABLE prices_unpartitioned DISABLE ROW LEVEL SECURITY", // a policy must not hide rows from the copy
			"SET LOCAL default_tablespace = ''",
			"CREATE TABLE prices (LIKE prices_unpartitioned INCLUDING ALL EXCLUDING INDEXES EXCLUDING STATISTICS) " +
				"PARTITION BY RANGE (round_time)" + t.tablespace,
		}, definition, t.automation(true)),
		rewrite: m.unpublished(ctx,
			"SELECT prices_add_partitions(array_agg(DISTINCT date_trunc('month', round_time, 'UTC'))) FROM prices_unpartitioned",
			fmt.Sprintf("INSERT INTO prices (%[1]s) SELECT %[1]s FROM prices_unpartitioned", t.columns)),
		// Autovacuum never analyzes a partitioned table.
		after:    slices.Concat([]string{"DROP TABLE prices_unpartitioned"}, attached, []string{"ANALYZE prices"}),
		rehearse: true,
	})
}

// rejectChildTables fails if other tables hold rows of prices. The conversion would list them among the objects to drop.
func (m *migration) rejectChildTables(ctx context.Context) {
	if m.isHypertable(ctx) {
		m.failf("table prices is a TimescaleDB hypertable, which is already partitioned; run migrate without --partition")
	}
	const query = "SELECT 'table ' || inhrelid::regclass FROM pg_inherits WHERE inhparent = 'prices'::regclass ORDER BY 1"
	if children := m.strings(ctx, "find tables that inherit from prices", query); len(children) > 0 {
		m.failf("table prices can't be partitioned, because these tables inherit from it and may hold its rows; "+
			"nothing was changed, run migrate without --partition:\n  %s", strings.Join(children, "\n  "))
	}
}

// isHypertable reports whether TimescaleDB manages the prices table.
func (m *migration) isHypertable(ctx context.Context) bool {
	const (
		installed = "SELECT EXISTS (SELECT FROM pg_views WHERE (schemaname, viewname) = ('timescaledb_information', 'hypertables'))"
		listed    = `SELECT EXISTS (SELECT FROM timescaledb_information.hypertables
			WHERE (hypertable_schema, hypertable_name) = (current_schema(), 'prices'))`
	)
	return m.is(ctx, "look up hypertables", installed) && m.is(ctx, "look up hypertables", listed)
}

// automation returns the statements that create or update the function. With repair, they also provide the
// privilege that it needs, and a default partition for the rows of writers that don't call it.
func (t *pricesTable) automation(repair bool) (statements []string) {
	const function = "FUNCTION prices_add_partitions(timestamptz[])"
	if repair && !t.ownerCanCreate {
		statements = append(statements, "GRANT CREATE ON SCHEMA "+t.schema+" TO "+t.owner)
	}
	body := fmt.Sprintf(addPartitions, t.literal, partitions.Gaps("parent"), partitions.Restrictions("parent"))
	if t.function != body {
		statements = append(statements, "CREATE OR REPLACE FUNCTION "+t.schema+
			".prices_add_partitions(months timestamptz[]) RETURNS void\nLANGUAGE plpgsql SECURITY DEFINER "+
			"SET search_path = pg_catalog, pg_temp\nSET timezone = 'UTC' SET datestyle = ISO SET lock_timeout = '1s' "+
			"AS $add$"+body+"$add$")
	}
	if t.function == "" {
		statements = append(statements, "ALTER "+function+" OWNER TO "+t.owner, "GRANT EXECUTE ON "+function+" TO PUBLIC")
	}
	if repair && t.defaultPartition == "" {
		statements = append(statements, "CREATE TABLE prices_default PARTITION OF prices DEFAULT"+t.storage,
			"ALTER TABLE prices_default OWNER TO "+t.owner, "SELECT prices_add_partitions('{}'::timestamptz[])")
	}
	return statements
}

// maintainPartitions updates the function and the partitions' privileges. With repair, it also adds the missing
// partitions.
func (m *migration) maintainPartitions(ctx context.Context, t *pricesTable, repair bool) {
	restrictions := m.strings(ctx, "read privileges on partitions", partitions.Restrictions("'prices'::regclass"))
	if strings.Contains(strings.Join(restrictions, ";"), " ENABLE ROW LEVEL SECURITY") {
		m.noteDumps()
	}
	m.run(ctx, append(restrictions, t.automation(repair)...)...)
	if repair && t.defaultPartition != "" { // a new default partition is empty, and comes with the next months
		m.fillGaps(ctx, t)
	}
}
