package migrations

import (
	"context"
	"fmt"
	"slices"
)

// conversion lists the statements that change the prices table. Those in rewrite are slow.
type conversion struct {
	before, rewrite, after []string

	// rehearse first tries the conversion without rewrite, which finds any problem at once instead of after hours.
	rehearse bool
}

// convert runs a conversion of the locked prices table. Postgres can't change a column's type or drop a table while a
// view depends on it, so convert recreates the given views.
//
// Nothing is lost silently: convert compares the catalog before and after, and fails if anything is missing.
func (m *migration) convert(ctx context.Context, views []string, c conversion) {
	for _, view := range views {
		definition, attached := m.readDefinition(ctx, view)
		c.before = slices.Insert(c.before, 0, "DROP VIEW "+view)
		c.after = slices.Concat(c.after, definition, attached)
	}
	statements := slices.Concat(c.before, c.rewrite, c.after)
	if m.dry {
		m.run(ctx, statements...)
		return
	}
	check := m.watchCatalog(ctx, append(views, "prices"))
	if c.rehearse {
		for _, statement := range slices.Concat([]string{"SAVEPOINT trial"}, c.before, c.after) {
			m.send(ctx, running(statement), statement)
		}
		check()
		m.send(ctx, "undo the rehearsal", "ROLLBACK TO trial; RELEASE trial")
	}
	m.run(ctx, statements...)
	check()
}

// lock blocks concurrent changes to the table and its views, which would be lost. It locks in the same order as
// readers, to avoid deadlocks. A view is locked by a no-op ALTER VIEW, because LOCK TABLE would also lock the
// underlying tables, with the privileges of the view's owner.
//
// It returns the views that depend on the given columns, or on the table if there are none.
func (m *migration) lock(ctx context.Context, columns ...string) (views []string) {
	const sameOwner = `SELECT format('ALTER VIEW %s OWNER TO %s', name, relowner::regrole)
		FROM unnest($1::text[]) WITH ORDINALITY AS views (name, place) JOIN pg_class ON oid = name::regclass
		ORDER BY place DESC`
	views = m.replaceableViews(ctx, columns)
	statements := m.strings(ctx, "read owners of views", sameOwner, views)
	// Once the table is locked, giving up on another lock would spare nobody, and could undo hours of copying.
	patient := fmt.Sprintf("SET LOCAL lock_timeout = %d", lockTimeout.Milliseconds())
	recorded := len(m.ran)
	m.run(ctx, append(statements, "LOCK TABLE prices", patient)...)
	m.ran = m.ran[:recorded] // locks are no part of the result
	return views
}

// The steps that recreate a relation, as SQL literals that sort in the order of execution.
const (
	stepCreate  = "1"
	stepOwner   = "2" // also revokes the default privileges
	stepGrants  = "3"
	stepIndexes = "4"
	stepOthers  = "5" // foreign keys, statistics, triggers, policies and publications

	// The later steps follow the rows, so that indexes are built in one pass and triggers don't fire.
	lastStepBeforeRows = stepGrants
)

// definitions is a lateral subquery for the statements that recreate rel, a pg_class row with the qualified name
// name. Each statement comes with the object that it creates, if any. It is null if CREATE TABLE LIKE or another
// statement creates the object. What a partitioned table can't have is left out, and therefore blocks the conversion.
const definitions = `LATERAL (
	SELECT tableoid, oid, ` + stepCreate + `, format('CREATE VIEW %s%s AS%s', name,
		' WITH (' || array_to_string(reloptions, ', ') || ')', rtrim(pg_get_viewdef(rel.oid), ';'))
	FROM pg_rewrite WHERE ev_class = rel.oid AND rulename = '_RETURN'
	UNION ALL
	SELECT rel.tableoid, rel.oid, ` + stepCreate + `, CASE WHEN relkind <> 'v' THEN format('ALTER TABLE %s %s ROW LEVEL SECURITY', name,
		CASE WHEN relrowsecurity THEN 'ENABLE' ELSE 'DISABLE' END) END -- some providers enable it on new tables
	UNION ALL
	SELECT 0, 0, ` + stepOwner + `, format('ALTER TABLE %s OWNER TO %s; REVOKE ALL ON %1$s FROM %3$s', name, relowner::regrole,
		string_agg(coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'), ', ' ORDER BY grantee))
	FROM (SELECT relowner UNION SELECT grantee FROM pg_default_acl, aclexplode(defaclacl)) by_default (grantee)
	UNION ALL
	SELECT 0, 0, ` + stepGrants + `, format('GRANT %s ON %s TO %s%s', string_agg(privilege_type || part, ', '), name,
		coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'), CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END)
	FROM (SELECT '', coalesce(relacl, acldefault('r', relowner)) UNION ALL
		SELECT format(' (%I)', attname), attacl FROM pg_attribute WHERE attrelid = rel.oid AND NOT attisdropped
	) lists (part, list), aclexplode(list) GROUP BY grantee, is_grantable
	UNION ALL
	SELECT coalesce(key.tableoid, index.tableoid), coalesce(key.oid, index.oid), ` + stepIndexes + `, format(CASE
			WHEN spcname IS NULL THEN '%s'
			ELSE $$SET LOCAL default_tablespace = %2$I; %1$s; SET LOCAL default_tablespace = ''$$ END,
		coalesce(format('ALTER TABLE %s ADD CONSTRAINT %I ', name, index.relname) ||
			replace(pg_get_constraintdef(key.oid), 'PRIMARY KEY (id)', 'PRIMARY KEY (id, round_time)'),
			pg_get_indexdef(indexrelid)), spcname)
	FROM pg_index JOIN pg_class index ON index.oid = indexrelid
		LEFT JOIN pg_tablespace ON pg_tablespace.oid = index.reltablespace
		LEFT JOIN pg_constraint key ON (conrelid, conindid) = (indrelid, indexrelid) AND contype <> 'f'
	WHERE indrelid = rel.oid AND indisvalid AND (indisprimary OR NOT (indisunique OR indisexclusion) OR
		(SELECT attnum FROM pg_attribute WHERE attrelid = rel.oid AND attname = 'round_time') = ANY (indkey))
	UNION ALL
	SELECT tableoid, oid, ` + stepOthers + `, CASE contype WHEN 'f'
		THEN format('ALTER TABLE %s ADD CONSTRAINT %I %s', name, conname, pg_get_constraintdef(oid)) END
	FROM pg_constraint WHERE conrelid = rel.oid AND (contype IN ('f', 't') OR conindid = 0 AND NOT connoinherit)
	UNION ALL
	SELECT tableoid, oid, ` + stepOthers + `, NULL FROM pg_attrdef WHERE adrelid = rel.oid AND relkind <> 'v'
	UNION ALL
	SELECT tableoid, oid, ` + stepOthers + `, format('%s; ALTER STATISTICS %s.%I OWNER TO %s', pg_get_statisticsobjdef(oid),
		stxnamespace::regnamespace, stxname, stxowner::regrole) FROM pg_statistic_ext WHERE stxrelid = rel.oid
	UNION ALL
	SELECT tableoid, oid, ` + stepOthers + `, concat(pg_get_triggerdef(oid), '; ALTER TABLE ' || name || CASE tgenabled
		WHEN 'D' THEN ' DISABLE' WHEN 'R' THEN ' ENABLE REPLICA' WHEN 'A' THEN ' ENABLE ALWAYS' END ||
		' TRIGGER ' || quote_ident(tgname)) FROM pg_trigger WHERE tgrelid = rel.oid AND NOT tgisinternal
	UNION ALL
	SELECT p.tableoid, p.oid, ` + stepOthers + `, format('CREATE POLICY %I ON %s AS %s FOR %s TO %s%s%s', polname, name, permissive, cmd,
		(SELECT string_agg(quote_ident(role), ', ') FROM unnest(roles) role),
		' USING (' || qual || ')', ' WITH CHECK (' || with_check || ')')
	FROM pg_policy p JOIN pg_policies ON (format('%I.%I', schemaname, tablename), policyname) = (name, polname)
	WHERE polrelid = rel.oid
	UNION ALL
	SELECT 0, 0, ` + stepOthers + `, format('ALTER TABLE %s ALTER %I SET STATISTICS %s', name, attname, attstattarget)
	FROM pg_attribute WHERE attrelid = rel.oid AND attstattarget >= 0 AND attnum > 0 AND NOT attisdropped
	UNION ALL
	SELECT 0, 0, ` + stepOthers + `, format('ALTER TABLE %s FORCE ROW LEVEL SECURITY', name) WHERE relforcerowsecurity
	UNION ALL -- row filters and column lists exist since Postgres 15
	SELECT r.tableoid, r.oid, ` + stepOthers + `, format('ALTER PUBLICATION %I ADD TABLE %s', pubname, name)
	FROM pg_publication_rel r JOIN pg_publication ON pg_publication.oid = prpubid
	WHERE prrelid = rel.oid AND coalesce(to_jsonb(r) ->> 'prqual', to_jsonb(r) ->> 'prattrs') IS NULL
) definitions (class, object, step, statement)`

// readDefinition returns the statements that recreate a table or view, in two parts: the relation with its
// privileges, and what is attached to it. The CREATE statement of a table is not included.
func (m *migration) readDefinition(ctx context.Context, name string) (definition, attached []string) {
	const query = `SELECT statement FROM pg_class rel, format('%s.%I', relnamespace::regnamespace, relname) name, ` +
		definitions + ` WHERE rel.oid = $1::regclass AND (step > ` + lastStepBeforeRows + `) = $2
		AND statement IS NOT NULL ORDER BY step, statement`
	const comments = ownedObjects + ` SELECT format('COMMENT ON %s %s IS %L',
			upper(regexp_replace(type, '^(table|view) | object$', '')), identity, description)
		FROM owned JOIN pg_description ON (classoid, objoid) = (class, object), pg_identify_object(class, object, objsubid)
		ORDER BY 1`
	action := "read definition of " + name
	definition = m.strings(ctx, action, query, name, false)
	attached = m.strings(ctx, action, query, name, true)
	return definition, append(attached, m.strings(ctx, action, comments, []string{name})...)
}
