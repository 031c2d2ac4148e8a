package migrations

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// dependents finds the objects that depend on the columns $1 of prices and its partitions, directly or through views.
// It excludes those that Postgres updates itself when a column type changes: constraints, indexes, statistics, and
// the defaults of these columns. If $1 is null, it finds everything that depends on the table.
const dependents = `WITH RECURSIVE family (relation) AS (
	SELECT 'prices'::regclass::oid
	UNION
	SELECT inhrelid FROM family JOIN pg_inherits ON inhparent = relation
), uses AS NOT MATERIALIZED ( -- the objects that depend on a relation or on its row type
	SELECT rel.oid AS used, classid, objid, objsubid
	FROM pg_class rel JOIN pg_type ON pg_type.oid = reltype JOIN pg_depend ON (refclassid, refobjid) IN (
		(rel.tableoid, rel.oid), (pg_type.tableoid, reltype), (pg_type.tableoid, typarray))
	WHERE (classid, objid) NOT IN ((pg_type.tableoid, reltype), (pg_type.tableoid, typarray), (rel.tableoid, reltoastrelid))
), found (class, object, part, depth) AS (
	SELECT classid, objid, objsubid, 1 FROM uses WHERE used = 'prices'::regclass AND $1::text[] IS NULL
	UNION
	SELECT classid, objid, objsubid, 1
	FROM family JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = relation
		JOIN pg_attribute ON attrelid = relation AND attnum = refobjsubid
	WHERE attname = ANY ($1) AND classid NOT IN ('pg_constraint'::regclass, 'pg_statistic_ext'::regclass)
		AND NOT (classid = 'pg_class'::regclass AND objid IN (SELECT indexrelid FROM pg_index))
		AND NOT (classid = 'pg_attrdef'::regclass AND objid IN (SELECT oid FROM pg_attrdef WHERE adnum = attnum))
	UNION
	SELECT classid, objid, objsubid, depth + 1
	FROM found
		JOIN pg_rewrite rule ON class = 'pg_rewrite'::regclass AND rule.oid = object AND rulename = '_RETURN'
		JOIN pg_class view ON view.oid = ev_class AND relkind = 'v' JOIN uses ON used = view.oid
	WHERE objid <> rule.oid AND depth < 100 -- view dependencies can be cyclic
), views AS (
	SELECT view.oid, format('%s.%I', relnamespace::regnamespace, relname) AS name, max(depth) AS depth
	FROM found
		JOIN pg_rewrite rule ON class = 'pg_rewrite'::regclass AND rule.oid = object AND rulename = '_RETURN'
		JOIN pg_class view ON view.oid = ev_class AND relkind = 'v' AND relpersistence = 'p'
	GROUP BY view.oid, name
), replaced AS (
	SELECT oid FROM views UNION SELECT 'prices'::regclass WHERE $1 IS NULL
)`

// obstacles describes the dependents that no definition recreates, as Postgres does in its error messages. Generated
// columns and materialized views are named directly, where Postgres would name their default or rewrite rule. A grant
// by a role other than the owner is revoked together with that role's own, so only that role could recreate it.
const obstacles = dependents + `
SELECT CASE
	WHEN ev_class IS NOT NULL THEN pg_describe_object('pg_class'::regclass, ev_class, 0)
	WHEN adrelid IS NOT NULL THEN pg_describe_object('pg_class'::regclass, adrelid, adnum)
	ELSE pg_describe_object(class, object, part) END
FROM found
	LEFT JOIN pg_rewrite rule ON class = 'pg_rewrite'::regclass AND rule.oid = object AND rulename = '_RETURN'
	LEFT JOIN pg_attrdef ON class = 'pg_attrdef'::regclass AND pg_attrdef.oid = object
WHERE (class, object) NOT IN (SELECT definitions.class, definitions.object FROM replaced JOIN pg_class rel USING (oid),
	format('%s.%I', relnamespace::regnamespace, relname) name, ` + definitions + `)
UNION
SELECT format('privileges granted by %s on %s', grantor::regrole, oid::regclass)
FROM replaced JOIN pg_class USING (oid) JOIN pg_attribute ON attrelid = oid, aclexplode(nullif(relacl || attacl, '{}'))
WHERE grantor <> relowner AND NOT attisdropped
UNION
SELECT pg_describe_object('pg_subscription'::regclass, srsubid, 0) FROM replaced JOIN pg_subscription_rel ON srrelid = oid
ORDER BY 1`

// leafPublications generates the fix for each publication that would publish the partitions under their own names,
// which subscribers don't have.
const leafPublications = `SELECT format('ALTER PUBLICATION %I SET (publish_via_partition_root = true)', pubname)
	FROM pg_publication_tables JOIN pg_publication USING (pubname)
	WHERE (schemaname, tablename) = (current_schema(), 'prices') AND NOT pubviaroot ORDER BY 1`

// replaceableViews returns the views that depend on the given columns, or on the table if there are none,
// dependencies first. It fails if other objects stand in the way. It takes no lock that blocks other sessions.
func (m *migration) replaceableViews(ctx context.Context, columns []string) []string {
	const action = "find objects that depend on table prices"
	views := m.strings(ctx, action, dependents+" SELECT name FROM views ORDER BY depth, name", columns)
	err := cannotPreserve(m.strings(ctx, action, obstacles, columns))
	fixes := m.strings(ctx, action, leafPublications)
	if len(columns) == 0 && err != nil {
		err = fmt.Errorf("%w\nthe primary key becomes (id, round_time), so unique keys and foreign keys to prices will need a round_time column", err)
	}
	if len(columns) == 0 && len(fixes) > 0 {
		err = errors.Join(err, fmt.Errorf("subscribers would stop receiving the rows of a partitioned table; "+
			"keep the publication, run this SQL, then repeat the command:\n  %s", strings.Join(fixes, ";\n  ")))
	}
	m.fail(err)
	return views
}

// cannotPreserve returns an error that names the given objects and settings, or nil if there are none.
func cannotPreserve(lost []string) error {
	if len(lost) == 0 {
		return nil
	}
	return fmt.Errorf("converting table prices would break or lose the following, so nothing was changed; "+
		"drop or reset them, repeat the command, then restore them:\n  %s", strings.Join(lost, "\n  "))
}
