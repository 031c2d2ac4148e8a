package migrations

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// ownedObjects finds the relations $1 and everything that would be dropped with them. It leaves out TOAST tables and
// the triggers that implement foreign keys, which get new names.
const ownedObjects = `WITH RECURSIVE owned (class, object) AS (
	SELECT 'pg_class'::regclass::oid, unnest($1::text[])::regclass::oid
	UNION
	SELECT classid, objid FROM owned JOIN pg_depend ON (refclassid, refobjid) = (class, object)
	WHERE deptype IN ('a', 'i', 'P') AND pg_describe_object(classid, objid, 0) !~ '^(toast table|trigger RI_)'
)`

// catalogScan generates a query for the rows that describe the owned objects, in every system catalog. The first
// oid column of a catalog identifies the object. Columns whose types hold positions, counters or parse trees are
// omitted, because their values differ between two equal tables.
const catalogScan = `SELECT string_agg(format('SELECT class, object, to_jsonb(c) - %L::text[] FROM owned JOIN %s c ON %I = object',
		ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = pg_class.oid AND atttypid = ANY (
			'{pg_node_tree, int2vector, int2[], oidvector, anyarray, xid}'::regtype[])), oid::regclass, key), ' UNION ALL ')
	FROM pg_class, LATERAL (SELECT attname FROM pg_attribute
		WHERE attrelid = pg_class.oid AND atttypid = 'oid'::regtype AND attnum > 0 ORDER BY attnum LIMIT 1) first (key)
	WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND NOT relisshared
		AND has_table_privilege(oid, 'SELECT') AND relname !~ '^pg_(depend|largeobject.*|statistic(_ext_data)?)$'`

// catalogFacts lists each owned object or column, and then each of its settings after a tab. %s is the query from
// catalogScan. Every catalog column counts as a setting, unless it is listed here as one that a conversion changes,
// or holds the oid of an owned object.
const catalogFacts = ownedObjects + `, entries (class, object, entry) AS (
	%s
	UNION ALL
	SELECT class, object, jsonb_build_object('privileges', coalesce(rel.relacl, acldefault('r', rel.relowner)),
		'TOAST parameters', toast.reloptions)
	FROM owned JOIN pg_class rel ON rel.oid = object LEFT JOIN pg_class toast ON toast.oid = rel.reltoastrelid
	UNION ALL
	SELECT class, object, jsonb_build_object('depends on', pg_describe_object(refclassid, refobjid, 0))
	FROM owned JOIN pg_depend ON (classid, objid) = (class, object) WHERE refobjid NOT IN (SELECT object FROM owned)
)
SELECT DISTINCT pg_describe_object(class, object, part) || suffix
FROM entries, coalesce((entry ->> 'attnum')::int, (entry ->> 'objsubid')::int, 0) part, jsonb_each(entry), LATERAL (VALUES
	(''), (E'\t' || key || ' = ' || CASE jsonb_typeof(value) WHEN 'array'
		THEN ARRAY(SELECT jsonb_array_elements_text(value) ORDER BY 1)::text ELSE value::text END)) suffixes (suffix)
WHERE part >= 0 AND entry -> 'attisdropped' IS DISTINCT FROM 'true'
	AND coalesce(value #>> '{}', '') NOT IN (SELECT object::text FROM owned)
	AND key !~ '^(rel(kind|am|acl|filenode|toastrelid|pages|tuples|all.*|has.*|natts|checks)|(att|ad)num|objsubid)$'
	AND key !~ '^(att(typmod|hasmissing)|ind(n(key)?atts|checkxmin)|con(validated|noinherit))$'
ORDER BY 1`

// settingNames translates the most common catalog columns into the SQL that sets them.
var settingNames = strings.NewReplacer("reloptions", "storage parameters", "relreplident", "REPLICA IDENTITY",
	"indisreplident", "REPLICA IDENTITY", "indisclustered", "CLUSTER ON", "attstattarget", "STATISTICS",
	"stxstattarget", "STATISTICS", "attstorage", "STORAGE")

// watchCatalog records everything that the catalog says about the given relations. The returned function fails if any
// of that is no longer true.
func (m *migration) watchCatalog(ctx context.Context, relations []string) (check func() error, err error) {
	var scan string
	if err := m.tx.QueryRowContext(ctx, catalogScan).Scan(&scan); err != nil {
		return nil, fmt.Errorf("list system catalogs: %w", err)
	}
	query := fmt.Sprintf(catalogFacts, scan)
	before, err := m.queryStrings(ctx, query, relations)
	if err != nil {
		return nil, fmt.Errorf("read catalog before the conversion: %w", err)
	}
	return func() error {
		after, err := m.queryStrings(ctx, query, relations)
		if err != nil {
			return fmt.Errorf("read catalog after the conversion: %w", err)
		}
		slices.Sort(after)
		kept := func(fact string) bool {
			_, found := slices.BinarySearch(after, fact)
			return found || strings.HasPrefix(fact, "constraint "+digitsCheck+" on ") // --decimals 18 drops it
		}
		var lost []string
		for _, fact := range before {
			switch object, setting, isSetting := strings.Cut(fact, "\t"); {
			case kept(fact):
			case !isSetting:
				lost = append(lost, object)
			case kept(object):
				lost = append(lost, fmt.Sprintf("%s on %s", settingNames.Replace(setting), object))
			}
		}
		return cannotPreserve(lost)
	}, nil
}
