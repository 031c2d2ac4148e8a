package migrations

import (
	"context"
	"fmt"
	"strings"
)

// dependents finds the objects that depend on the columns $1 of prices and its partitions, directly or
// through views. An empty $1 selects the whole table. It excludes objects that Postgres updates itself when a
// column type changes: constraints, indexes, statistics, and the defaults of these columns.
const dependents = `WITH RECURSIVE family (relation) AS (
	SELECT 'prices'::regclass::oid
	UNION
	SELECT inhrelid FROM family JOIN pg_inherits ON inhparent = relation
), found (class, object, part, depth) AS (
	SELECT classid, objid, objsubid, 1
	FROM family JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = relation
		LEFT JOIN pg_attribute ON attrelid = relation AND attnum = refobjsubid
	WHERE ($1 = '' OR attname = ANY(string_to_array($1, ' ')))
		AND classid NOT IN ('pg_constraint'::regclass, 'pg_statistic_ext'::regclass)
		AND NOT (classid = 'pg_class'::regclass AND objid IN (SELECT indexrelid FROM pg_index))
		AND NOT (classid = 'pg_attrdef'::regclass AND objid IN (SELECT oid FROM pg_attrdef WHERE adnum = attnum))
	UNION
	SELECT classid, objid, objsubid, depth + 1
	FROM found
		JOIN pg_rewrite rule ON class = 'pg_rewrite'::regclass AND rule.oid = object AND rulename = '_RETURN'
		JOIN pg_class view ON view.oid = ev_class AND relkind = 'v'
		JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = view.oid
			OR refclassid = 'pg_type'::regclass AND refobjid = reltype
	WHERE deptype <> 'i' AND objid <> rule.oid AND depth < 100 -- view dependencies can be cyclic
), views AS (
	SELECT view.oid, format('%I.%I', nspname, relname) AS name, max(depth) AS depth
	FROM found
		JOIN pg_rewrite rule ON class = 'pg_rewrite'::regclass AND rule.oid = object AND rulename = '_RETURN'
		JOIN pg_class view ON view.oid = ev_class AND relkind = 'v' AND relpersistence = 'p'
		JOIN pg_namespace ON pg_namespace.oid = relnamespace
	GROUP BY view.oid, name
)`

const (
	// plainViews selects the views that can be dropped and recreated, dependencies first.
	plainViews = dependents + " SELECT name FROM views ORDER BY depth, name"
	// otherDependents selects all other dependents, described as in Postgres error messages. Generated columns
	// and materialized views are named directly, where Postgres would name their default or rewrite rule.
	otherDependents = dependents + `
SELECT DISTINCT CASE
	WHEN ev_class IS NOT NULL THEN pg_describe_object('pg_class'::regclass, ev_class, 0)
	WHEN adrelid IS NOT NULL THEN pg_describe_object('pg_class'::regclass, adrelid, adnum)
	ELSE pg_describe_object(class, object, part) END AS description
FROM found
	LEFT JOIN pg_rewrite rule ON class = 'pg_rewrite'::regclass AND rule.oid = object AND rulename = '_RETURN'
	LEFT JOIN pg_attrdef ON class = 'pg_attrdef'::regclass AND pg_attrdef.oid = object
WHERE ev_class IS NULL OR ev_class NOT IN (SELECT oid FROM views)
ORDER BY description`
)

// priceViews returns the views that depend on the price columns, dependencies first. If other kinds of
// objects depend on those columns, it returns an error that lists them, because they can't be recreated
// faithfully.
func (m *migration) priceViews(ctx context.Context) ([]string, error) {
	names := strings.Join(priceColumns, " ")
	others, err := m.queryStrings(ctx, otherDependents, names)
	if err != nil {
		return nil, fmt.Errorf("find objects that depend on the price columns: %w", err)
	}
	if len(others) > 0 {
		return nil, fmt.Errorf("cannot convert the price columns while these objects depend on them: %s; "+
			"drop them, run migrate again, then recreate them", strings.Join(others, ", "))
	}
	views, err := m.queryStrings(ctx, plainViews, names)
	if err != nil {
		return nil, fmt.Errorf("find views that depend on the price columns: %w", err)
	}
	return views, nil
}
