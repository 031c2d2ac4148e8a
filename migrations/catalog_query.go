package migrations

import (
	"context"
	"fmt"
	"strings"
)

// ownedObjects finds the relations $1 and everything that would be dropped with them. It leaves out TOAST tables and
// the triggers that implement foreign keys, which get new names. An oid is unique only within its class.
const ownedObjects = `WITH RECURSIVE owned (class, object) AS (
	SELECT 'pg_class'::regclass::oid, unnest($1::text[])::regclass::oid
	UNION
	SELECT classid, objid FROM owned JOIN pg_depend ON (refclassid, refobjid) = (class, object)
	WHERE deptype IN ('a', 'P') OR deptype = 'i' AND (pg_identify_object(classid, objid, 0)).type NOT IN ('toast table', 'trigger')
)`

// systemCatalog is a table in pg_catalog whose rows describe objects. The catalogs are discovered rather than listed,
// so that the settings of a future Postgres version are compared too.
type systemCatalog struct {
	name        string // quoted
	key         string // its first oid column, quoted, which identifies the object that a row describes
	hasClassOID bool   // it describes objects of any class, as pg_description does
	unstable    string // an array literal of the columns that hold positions, counters or parse trees
}

// systemCatalogs lists the database's own catalogs that the user can read, except those that hold dependencies or data.
const systemCatalogs = `SELECT oid::regclass::text,
	quote_ident(key),
	EXISTS (SELECT FROM pg_attribute WHERE attrelid = pg_class.oid AND attname = 'classoid'),
	quote_literal(ARRAY(
		SELECT attname FROM pg_attribute
		WHERE attrelid = pg_class.oid
			AND atttypid = ANY ('{pg_node_tree, int2vector, int2[], oidvector, anyarray, xid}'::regtype[])))
FROM pg_class, LATERAL (
	SELECT attname FROM pg_attribute
	WHERE attrelid = pg_class.oid AND atttypid = 'oid'::regtype AND attnum > 0
	ORDER BY attnum LIMIT 1
) first_oid_column (key)
WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND NOT relisshared
	AND has_table_privilege(oid, 'SELECT')
	AND relname !~ '^pg_(depend|largeobject.*|statistic(_ext_data)?)$'`

// entries returns a query for the catalog's rows about the owned objects, as JSON. It omits the unstable columns,
// whose values differ between two equal tables.
func (c systemCatalog) entries() string {
	var class string
	switch {
	case c.hasClassOID:
		class = "c.classoid"
	case c.key == "oid": // the rows are the objects themselves, as in pg_trigger
		class = "c.tableoid"
	default: // the rows describe relations, as in pg_attribute and pg_index
		class = "'pg_class'::regclass"
	}
	const query = `SELECT class, object, to_jsonb(c) - %s::text[] FROM owned JOIN %s c ON (class, object) = (%s, c.%s)`
	return fmt.Sprintf(query, c.unstable, c.name, class, c.key)
}

// relationEntries selects the effective privileges and storage parameters of the owned relations. A partitioned table
// keeps its storage parameters in its default partition.
const relationEntries = `SELECT class, object, jsonb_build_object(
	'privileges', coalesce(rel.relacl, acldefault('r', rel.relowner)),
	'storage parameters', storage.reloptions,
	'TOAST parameters', toast.reloptions)
FROM owned
	JOIN pg_class rel ON (rel.tableoid, rel.oid) = (class, object)
	LEFT JOIN pg_partitioned_table ON partrelid = object
	JOIN pg_class storage ON storage.oid = coalesce(nullif(partdefid, 0), object)
	LEFT JOIN pg_class toast ON toast.oid = storage.reltoastrelid`

// dependencyEntries selects the other objects that the owned objects depend on.
const dependencyEntries = `SELECT class, object,
	jsonb_build_object('depends on', pg_describe_object(refclassid, refobjid, 0))
FROM owned JOIN pg_depend ON (classid, objid) = (class, object)
WHERE (refclassid, refobjid) NOT IN (TABLE owned)`

// changedByConversion lists the catalog columns that a conversion is expected to change.
const changedByConversion = `'{
	relname, conname, relkind, relam, relacl, reloptions, relfilenode, reltoastrelid, relpages, reltuples,
	relallvisible, relallfrozen, relhasindex, relhasrules, relhastriggers, relhassubclass, relnatts, relchecks,
	attname, attnum, attndims, atttypmod, atthasmissing, adnum, objsubid,
	indnatts, indnkeyatts, indcheckxmin, convalidated, connoinherit}'`

// entrySettings selects "key = value" for each field of an entry, unless a conversion changes it or it holds the oid of
// an owned object. Arrays are sorted. The column option pg_attver is ignored, because servers such as Postgres 17.12
// set and change it themselves.
const entrySettings = `SELECT key || ' = ' || CASE jsonb_typeof(value)
		WHEN 'null' THEN '{}'
		WHEN 'array' THEN ARRAY(
			SELECT item FROM jsonb_array_elements_text(value) item WHERE item !~ '^pg_attver=' ORDER BY 1)::text
		ELSE value::text END
	FROM jsonb_each(entry)
	WHERE key <> ALL (` + changedByConversion + `)
		AND coalesce(value #>> '{}', '') NOT IN (SELECT object::text FROM owned)`

// entryFacts turns the entries into lines of text: each object or column, and then the same name with each of its
// settings after a tab.
const entryFacts = `SELECT DISTINCT
	pg_describe_object(class, object, CASE WHEN type LIKE '%index' THEN 0 ELSE part END) || suffix
FROM entries,
	pg_identify_object(class, object, 0),
	coalesce((entry ->> 'attnum')::int, (entry ->> 'objsubid')::int, 0) part, -- a column's number, or 0
	LATERAL (
		SELECT ''
		UNION ALL
		SELECT E'\t' || setting FROM (` + entrySettings + `) settings (setting)
	) suffixes (suffix)
WHERE part >= 0
	AND NOT entry @> '{"attisdropped": true}'
	AND NOT entry @> '{"conname": "` + digitsCheck + `"}'
ORDER BY 1`

// factsQuery returns a query for everything that the server's catalogs say about the relations $1.
func (m *migration) factsQuery(ctx context.Context) string {
	fields := func(c *systemCatalog) []any { return []any{&c.name, &c.key, &c.hasClassOID, &c.unstable} }
	catalogs := collect(ctx, m, "list system catalogs", fields, systemCatalogs)
	queries := []string{relationEntries, dependencyEntries}
	for _, c := range catalogs {
		queries = append(queries, c.entries())
	}
	entries := "entries (class, object, entry) AS (" + strings.Join(queries, "\nUNION ALL\n") + ")"
	return ownedObjects + ", " + entries + "\n" + entryFacts
}
