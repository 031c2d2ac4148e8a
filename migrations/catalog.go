package migrations

import (
	"context"
	"fmt"
	"strings"

	"github.com/gossip-price/gossip-price/migrations/internal/sqlrows"
)

// ownedObjects finds the relations $1 and everything that would be dropped with them. It leaves out TOAST tables and
// the triggers that implement foreign keys, which get new names. An oid is unique only within its class.
const ownedObjects = `WITH RECURSIVE owned (class, object) AS (
	SELECT 'pg_class'::regclass::oid, unnest($1::text[])::regclass::oid
	UNION
	SELECT classid, objid FROM owned JOIN pg_depend ON (refclassid, refobjid) = (class, object)
	WHERE deptype IN ('a', 'P') OR deptype = 'i' AND (pg_identify_object(classid, objid, 0)).type NOT IN ('toast table', 'trigger')
)`

// catalogScan generates a query for the rows that describe the owned objects, in every system catalog. The first
// oid column of a catalog identifies the object. Columns whose types hold positions, counters or parse trees are
// omitted, because their values differ between two equal tables.
const catalogScan = `SELECT string_agg(format($$SELECT class, object, to_jsonb(c) - %L::text[] FROM owned JOIN %s c
			ON (%I, coalesce((to_jsonb(c) ->> 'classoid')::oid, %s)) = (object, class)$$,
		ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = pg_class.oid AND atttypid = ANY (
			'{pg_node_tree, int2vector, int2[], oidvector, anyarray, xid}'::regtype[])),
		oid::regclass, key, CASE key WHEN 'oid' THEN oid ELSE pg_class.tableoid END), ' UNION ALL ')
	FROM pg_class, LATERAL (SELECT attname FROM pg_attribute
		WHERE attrelid = pg_class.oid AND atttypid = 'oid'::regtype AND attnum > 0 ORDER BY attnum LIMIT 1) first (key)
	WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND NOT relisshared
		AND has_table_privilege(oid, 'SELECT') AND relname !~ '^pg_(depend|largeobject.*|statistic(_ext_data)?)$'`

// catalogFacts lists each owned object or column, and then each of its settings after a tab. %s is the query from
// catalogScan. Every catalog column counts as a setting, unless it is listed here as one that a conversion changes,
// or holds the oid of an owned object. A partitioned table keeps its storage parameters in its default partition.
// The column option pg_attver is ignored, because servers such as Postgres 17.12 set and change it themselves.
const catalogFacts = ownedObjects + `, entries (class, object, entry) AS (
	%s
	UNION ALL
	SELECT class, object, jsonb_build_object('privileges', coalesce(rel.relacl, acldefault('r', rel.relowner)),
		'storage parameters', storage.reloptions, 'TOAST parameters', toast.reloptions)
	FROM owned JOIN pg_class rel ON (rel.tableoid, rel.oid) = (class, object) LEFT JOIN pg_partitioned_table ON partrelid = object
		JOIN pg_class storage ON storage.oid = coalesce(nullif(partdefid, 0), object)
		LEFT JOIN pg_class toast ON toast.oid = storage.reltoastrelid
	UNION ALL
	SELECT class, object, jsonb_build_object('depends on', pg_describe_object(refclassid, refobjid, 0))
	FROM owned JOIN pg_depend ON (classid, objid) = (class, object) WHERE (refclassid, refobjid) NOT IN (TABLE owned)
)
SELECT DISTINCT pg_describe_object(class, object, CASE WHEN type LIKE '%%index' THEN 0 ELSE part END) || suffix
FROM entries, pg_identify_object(class, object, 0), coalesce((entry ->> 'attnum')::int, (entry ->> 'objsubid')::int, 0) part,
	LATERAL (SELECT '' UNION ALL
		SELECT E'\t' || key || ' = ' || CASE jsonb_typeof(value) WHEN 'null' THEN '{}' WHEN 'array'
			THEN ARRAY(SELECT item FROM jsonb_array_elements_text(value) item WHERE item !~ '^pg_attver=' ORDER BY 1)::text
			ELSE value::text END
		FROM jsonb_each(entry) WHERE coalesce(value #>> '{}', '') NOT IN (SELECT object::text FROM owned) AND key <> ALL ('{
			relname, conname, relkind, relam, relacl, reloptions, relfilenode, reltoastrelid, relpages, reltuples,
			relallvisible, relallfrozen, relhasindex, relhasrules, relhastriggers, relhassubclass, relnatts, relchecks,
			attname, attnum, attndims, atttypmod, atthasmissing, adnum, objsubid,
			indnatts, indnkeyatts, indcheckxmin, convalidated, connoinherit}')) settings (suffix)
WHERE part >= 0 AND NOT entry @> '{"attisdropped": true}' AND NOT entry @> '{"conname": "` + digitsCheck + `"}'
ORDER BY 1`

// settingNames translates the most common catalog columns into the SQL that sets them.
var settingNames = strings.NewReplacer("relreplident", "REPLICA IDENTITY", "indisreplident", "REPLICA IDENTITY",
	"indisclustered", "CLUSTER ON", "attstattarget", "STATISTICS", "stxstattarget", "STATISTICS", "attstorage", "STORAGE")

// watchCatalog records everything that the catalog says about the given relations. The returned function fails if any
// of that is no longer true.
func (m *migration) watchCatalog(ctx context.Context, relations []string) (check func() error, err error) {
	var scan string
	if err := m.tx.QueryRowContext(ctx, catalogScan).Scan(&scan); err != nil {
		return nil, fmt.Errorf("list system catalogs: %w", err)
	}
	query := fmt.Sprintf(catalogFacts, scan)
	before, err := sqlrows.Strings(ctx, m.tx, query, relations)
	if err != nil {
		return nil, fmt.Errorf("read catalog before the conversion: %w", err)
	}
	return func() error {
		after, err := sqlrows.Strings(ctx, m.tx, query, relations)
		if err != nil {
			return fmt.Errorf("read catalog after the conversion: %w", err)
		}
		return cannotPreserve(lostFacts(before, after))
	}, nil
}

// lostFacts compares two results of catalogFacts. It names a missing object without its settings. Postgres may rename
// an index or constraint that a partition inherits, so its settings only have to reappear on some new object.
func lostFacts(before, after []string) (lost []string) {
	had, has, onNewObject := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, fact := range before {
		had[fact] = true
	}
	for _, fact := range after {
		has[fact] = true
		if object, setting, _ := strings.Cut(fact, "\t"); !had[object] {
			onNewObject[setting] = true
		}
	}
	for _, fact := range before {
		object, setting, isSetting := strings.Cut(fact, "\t")
		renamed := !has[object] && (had[object+"\trelispartition = true"] || had[object+"\tconislocal = false"])
		switch {
		case has[fact], renamed && onNewObject[setting]:
		case !isSetting:
			lost = append(lost, object)
		case has[object], renamed:
			lost = append(lost, settingNames.Replace(setting)+" on "+object)
		}
	}
	return lost
}
