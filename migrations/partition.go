package migrations

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// addPartitions defines the function that creates the monthly partitions for the given months and the next
// two. Writers call it before they insert, so no scheduler is needed. It runs as the owner, so it limits
// who may call it and how many partitions it can create. %[1]s is the quoted schema, and %[2]s is the same as a
// string literal.
const addPartitions = `CREATE OR REPLACE FUNCTION %[1]s.prices_add_partitions(months timestamptz[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET timezone = 'UTC' SET datestyle = ISO SET lock_timeout = '1s' AS $add$
DECLARE
  parent regclass := %[2]s || '.prices';
  month timestamptz;
  child text;
  grantee_name text;
BEGIN
  IF NOT has_column_privilege(session_user, parent, 'id', 'INSERT') THEN
    RAISE insufficient_privilege;
  END IF;
  FOR month IN SELECT DISTINCT date_trunc('month', day)
    FROM unnest(months || ARRAY[now(), now() + '1 month', now() + '2 months']) AS wanted (day)
    WHERE day BETWEEN '2020-01-01' AND now() + '2 months' ORDER BY 1
  LOOP
    child := %[2]s || '.prices_' || to_char(month, 'YYYY_MM');
    CONTINUE WHEN to_regclass(child) IS NOT NULL;
    BEGIN
      EXECUTE format('CREATE TABLE %%s PARTITION OF %%s FOR VALUES FROM (%%L) TO (%%L)',
        child, parent, month, month + '1 month');
    EXCEPTION WHEN duplicate_table OR invalid_object_definition OR check_violation THEN
      CONTINUE; -- another partition covers this month, or the default partition has rows for it
    WHEN lock_not_available THEN
      CONTINUE WHEN month <> ALL (months); -- not needed yet, and the next call tries again
      RAISE;
    END;
    -- Default privileges would let a role bypass the privileges and policies of the parent.
    FOR grantee_name IN SELECT DISTINCT coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC')
      FROM pg_class, aclexplode(relacl) WHERE oid = child::regclass AND grantee <> relowner
    LOOP
      EXECUTE format('REVOKE %%s ON %%s FROM %%s', (SELECT CASE WHEN relrowsecurity THEN 'ALL'
        ELSE 'INSERT, UPDATE, DELETE, TRUNCATE, REFERENCES, TRIGGER' END FROM pg_class WHERE oid = parent),
        child, grantee_name);
    END LOOP;
  END LOOP;
END $add$`

// tableExtras generates the statements that recreate what CREATE TABLE LIKE doesn't copy. They run after the rows
// are copied, so that indexes are built in one pass and triggers don't fire.
const tableExtras = `SELECT statement FROM (
	SELECT 1, format('ALTER TABLE prices ADD CONSTRAINT %I %s', conname,
		replace(pg_get_constraintdef(oid), 'PRIMARY KEY (id)', 'PRIMARY KEY (id, round_time)'))
	FROM pg_constraint WHERE conrelid = 'prices'::regclass AND contype IN ('p', 'u', 'f', 'x')
	UNION ALL
	SELECT 2, pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'prices'::regclass AND indisvalid
		AND indexrelid NOT IN (SELECT conindid FROM pg_constraint WHERE conrelid = indrelid)
	UNION ALL
	SELECT 3, pg_get_triggerdef(oid) FROM pg_trigger WHERE tgrelid = 'prices'::regclass AND NOT tgisinternal
	UNION ALL
	SELECT 4, format('ALTER TABLE prices %s TRIGGER %I',
		CASE tgenabled WHEN 'D' THEN 'DISABLE' WHEN 'R' THEN 'ENABLE REPLICA' ELSE 'ENABLE ALWAYS' END, tgname)
	FROM pg_trigger WHERE tgrelid = 'prices'::regclass AND NOT tgisinternal AND tgenabled <> 'O'
	UNION ALL
	SELECT 5, format('CREATE POLICY %I ON prices AS %s FOR %s TO %s%s%s', policyname, permissive, cmd,
		(SELECT string_agg(quote_ident(role), ', ') FROM unnest(roles) role),
		' USING (' || qual || ')', ' WITH CHECK (' || with_check || ')')
	FROM pg_policies WHERE schemaname = current_schema() AND tablename = 'prices'
	UNION ALL
	SELECT 6, statement FROM pg_class, LATERAL (VALUES
		('ALTER TABLE prices FORCE ROW LEVEL SECURITY', relforcerowsecurity),
		('COMMENT ON TABLE prices IS ' || quote_literal(obj_description(oid, 'pg_class')), true)
	) settings (statement, applies) WHERE oid = 'prices'::regclass AND applies AND statement IS NOT NULL
) extras (step, statement) ORDER BY step, statement`

// droppedSilently lists the objects that would disappear with the old table and that tableExtras doesn't recreate.
const droppedSilently = `SELECT DISTINCT pg_describe_object(classid, objid, 0) FROM pg_depend
	WHERE refclassid = 'pg_class'::regclass AND refobjid = 'prices'::regclass AND deptype IN ('a', 'i')
		AND (classid IN ('pg_rewrite'::regclass, 'pg_publication_rel'::regclass)
			OR classid = 'pg_class'::regclass AND objid IN (SELECT seqrelid FROM pg_sequence))
	UNION SELECT 'publication ' || pubname FROM pg_publication_tables JOIN pg_publication USING (pubname)
		WHERE (schemaname, tablename) = (current_schema(), 'prices') AND NOT pubviaroot -- would publish the partitions
	UNION SELECT 'the subscription that replicates it' FROM pg_subscription_rel WHERE srrelid = 'prices'::regclass`

// pricesTable describes the prices table. Names are quoted.
type pricesTable struct {
	schema, schemaLiteral, owner string
	columns                      string // those that can be inserted
	partitionKey                 string // empty if the table isn't partitioned
	rowSecurity                  bool
	hasDefault, hasFunction      bool
}

// partition partitions the prices table by month. A table that the owner has already partitioned by round_time keeps
// its partitions, and only gets new ones from then on.
func (m *migration) partition(ctx context.Context) error {
	const describe = `SELECT quote_ident(current_schema()), quote_literal(quote_ident(current_schema())),
			relowner::regrole::text, coalesce(pg_get_partkeydef(c.oid), ''), relrowsecurity, coalesce(partdefid, 0) <> 0,
			(SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute
				WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''),
			EXISTS (SELECT FROM pg_proc
				WHERE (proname, pronamespace, proowner) = ('prices_add_partitions', relnamespace, relowner))
		FROM pg_class c LEFT JOIN pg_partitioned_table ON partrelid = c.oid WHERE c.oid = 'prices'::regclass`
	var t pricesTable
	err := m.tx.QueryRowContext(ctx, describe).Scan(&t.schema, &t.schemaLiteral, &t.owner, &t.partitionKey,
		&t.rowSecurity, &t.hasDefault, &t.columns, &t.hasFunction)
	switch {
	case err != nil:
		return fmt.Errorf("inspect table prices: %w", err)
	case t.partitionKey == "RANGE (round_time)":
		return m.automatePartitions(ctx, &t)
	case t.partitionKey != "":
		return fmt.Errorf("table prices is already partitioned by %s; run migrate without --partition", t.partitionKey)
	}
	views, err := m.queryStrings(ctx, plainViews, "")
	if err != nil {
		return fmt.Errorf("find views that depend on table prices: %w", err)
	}
	return m.withoutViews(ctx, views, func() error { return m.copyToPartitions(ctx, &t) })
}

// automatePartitions creates the function that adds partitions, and a default partition for the rows of writers that
// don't call it.
func (m *migration) automatePartitions(ctx context.Context, t *pricesTable) error {
	if !t.hasDefault {
		err := m.runAll(ctx,
			"CREATE TABLE prices_default PARTITION OF prices DEFAULT", "ALTER TABLE prices_default OWNER TO "+t.owner)
		if err != nil {
			return err
		}
		privileges, err := m.privileges(ctx, "prices_default")
		if err != nil {
			return err
		}
		kept := view{name: "prices_default"}
		for _, p := range privileges { // the same rule as in addPartitions
			if p.role == t.owner || p.what == "SELECT" && !t.rowSecurity {
				kept.privileges = append(kept.privileges, p)
			}
		}
		if err := m.restorePrivileges(ctx, kept); err != nil {
			return err
		}
	}
	if t.hasFunction {
		return nil
	}
	return m.runAll(ctx,
		fmt.Sprintf(addPartitions, t.schema, t.schemaLiteral),
		"ALTER FUNCTION prices_add_partitions(timestamptz[]) OWNER TO "+t.owner,
		"GRANT EXECUTE ON FUNCTION prices_add_partitions(timestamptz[]) TO PUBLIC",
		"SELECT prices_add_partitions('{}'::timestamptz[])")
}

// copyToPartitions replaces the table with a partitioned copy. Writers wait for the lock, and then use the copy.
func (m *migration) copyToPartitions(ctx context.Context, t *pricesTable) error {
	if err := m.run(ctx, "LOCK TABLE prices"); err != nil {
		return err
	}
	if err := m.checkReplaceable(ctx); err != nil {
		return err
	}
	if err := m.checkGrantors(ctx, "table", "prices"); err != nil {
		return err
	}
	extras, err := m.queryStrings(ctx, tableExtras)
	if err != nil {
		return fmt.Errorf("read indexes, triggers and policies of table prices: %w", err)
	}
	original := view{name: "prices"}
	if original.privileges, err = m.privileges(ctx, "prices"); err != nil {
		return err
	}
	create := []string{
		"ALTER TABLE prices RENAME TO prices_unpartitioned",
		"ALTER TABLE prices_unpartitioned DISABLE ROW LEVEL SECURITY", // a policy must not hide rows from the copy
		"CREATE TABLE prices (LIKE prices_unpartitioned INCLUDING ALL EXCLUDING INDEXES) PARTITION BY RANGE (round_time)",
		"ALTER TABLE prices OWNER TO " + t.owner,
	}
	if t.rowSecurity {
		create = append(create, "ALTER TABLE prices ENABLE ROW LEVEL SECURITY")
	}
	if err := m.runAll(ctx, create...); err != nil {
		return err
	}
	if err := m.automatePartitions(ctx, t); err != nil {
		return err
	}
	for _, statement := range []string{
		"SELECT prices_add_partitions(array_agg(DISTINCT date_trunc('month', round_time, 'UTC'))) FROM prices_unpartitioned",
		fmt.Sprintf("INSERT INTO prices (%[1]s) SELECT %[1]s FROM prices_unpartitioned", t.columns),
	} {
		if err := m.rewrite(ctx, statement); err != nil {
			return err
		}
	}
	if err := m.runAll(ctx, append([]string{"DROP TABLE prices_unpartitioned"}, extras...)...); err != nil {
		return err
	}
	if err := m.restorePrivileges(ctx, original); err != nil {
		return err
	}
	return m.run(ctx, "ANALYZE prices") // autovacuum never analyzes a partitioned table
}

// checkReplaceable fails before the slow copy if replacing the table would break or lose another object. To find
// the objects that need the table, it drops the table and rolls back.
func (m *migration) checkReplaceable(ctx context.Context) error {
	blockers, err := m.queryStrings(ctx, droppedSilently)
	if err == nil {
		_, err = m.tx.ExecContext(ctx, "SAVEPOINT trial; DROP TABLE prices; ROLLBACK TO trial")
	}
	if pgErr, is := errors.AsType[*pgconn.PgError](err); is && pgErr.Code == "2BP01" { // dependent objects
		blockers = append(blockers, strings.Split(pgErr.Detail, "\n")...)
	} else if err != nil {
		return fmt.Errorf("find objects that depend on table prices: %w", err)
	}
	if len(blockers) > 0 {
		return fmt.Errorf("cannot partition table prices because of these objects: %s; "+
			"drop them, run migrate again, then recreate them", strings.Join(blockers, ", "))
	}
	return nil
}
