package migrations

import (
	"context"

	"github.com/gossip-price/gossip-price/migrations/columns"
)

// nodeGrants generates the privileges and policies that node roles are missing in the current schema. $1 lists the
// columns that nodes write.
//
// Each node may have its own role. A role is considered a node role if it was granted INSERT on the id column
// and can read prices, as every node must. Privileges inherited from a group are not granted again. Database
// and schema privileges are never granted here: they don't change between versions, so a role without them
// was locked out deliberately. Every user who can insert prices needs the function that adds partitions.
//
// Row-level security denies everything by default, and some providers enable it on every new table. A node role
// therefore gets a policy for each statement that no policy permits yet, unless the table has a conditional policy:
// then the owner is separating tenants.
const nodeGrants = `WITH nodes AS (
	SELECT DISTINCT role.oid, rolname
	FROM pg_class JOIN pg_attribute ON attrelid = pg_class.oid,
		aclexplode(attacl) JOIN pg_roles role ON role.oid = grantee
	WHERE pg_class.oid = 'prices'::regclass AND attname = 'id' AND privilege_type = 'INSERT'
		AND NOT rolsuper AND role.oid <> relowner AND has_table_privilege(role.oid, 'prices', 'SELECT')
), lacking (oid, rolname, relation, rights) AS (
	SELECT oid, rolname, 'prices', 'INSERT (' || string_agg(quote_ident(name), ', ' ORDER BY place) || ')'
	FROM nodes, unnest(string_to_array($1, ', ')) WITH ORDINALITY AS written (name, place)
	WHERE NOT has_column_privilege(oid, 'prices', name, 'INSERT')
	GROUP BY oid, rolname
	UNION ALL
	SELECT oid, rolname, 'price_store', 'SELECT' FROM nodes
	WHERE NOT has_table_privilege(oid, 'price_store', 'SELECT')
	UNION ALL
	SELECT oid, rolname, 'price_kinds', 'SELECT, INSERT' FROM nodes
	WHERE NOT has_table_privilege(oid, to_regclass('price_kinds'), 'INSERT')
)
(SELECT format('GRANT %s ON TABLE %I.%I TO %I', rights, current_schema(), relation, rolname)
FROM lacking ORDER BY rolname, relation, rights)
UNION ALL
(SELECT format('GRANT EXECUTE ON FUNCTION %s TO %I', pg_proc.oid::regprocedure, rolname)
FROM pg_class JOIN pg_proc ON (proname, pronamespace, proowner) = ('prices_add_partitions', relnamespace, relowner), pg_roles
WHERE pg_class.oid = 'prices'::regclass AND rolcanlogin AND has_column_privilege(pg_roles.oid, 'prices', 'id', 'INSERT')
	AND NOT has_function_privilege(pg_roles.oid, pg_proc.oid, 'EXECUTE') ORDER BY 1)
UNION ALL
(SELECT format('CREATE POLICY %I ON %I.%I FOR %s TO %I %s (true)',
	lower(command) || '_' || rolname, current_schema(), relation, command, rolname, clause)
FROM nodes, (VALUES
	('prices', 'SELECT', 'r', 'USING'), ('prices', 'INSERT', 'a', 'WITH CHECK'), ('price_store', 'SELECT', 'r', 'USING'),
	('price_kinds', 'SELECT', 'r', 'USING'), ('price_kinds', 'INSERT', 'a', 'WITH CHECK')
) needed (relation, command, code, clause) JOIN pg_class ON pg_class.oid = to_regclass(relation)
WHERE relrowsecurity AND NOT EXISTS (SELECT FROM pg_policy WHERE polrelid = pg_class.oid
	AND 'true' <> ANY (ARRAY[pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid)])
) AND NOT EXISTS (SELECT FROM pg_policy, unnest(polroles) target
	WHERE polrelid = pg_class.oid AND polpermissive AND polcmd::text IN ('*', code)
		AND (target = 0 OR pg_has_role(nodes.oid, target, 'USAGE')))
ORDER BY 1)`

// grantToNodes grants every node role the table privileges that this version needs. It never revokes any.
func (m *migration) grantToNodes(ctx context.Context) {
	statements := m.strings(ctx, "read privileges of node roles", nodeGrants, columns.Written().String())
	m.run(ctx, statements...)
}

// missingTables lists the nodes' tables that don't exist yet.
const missingTables = `SELECT name FROM unnest(ARRAY['prices', 'price_store', 'price_kinds']) name
WHERE to_regclass(quote_ident(current_schema()) || '.' || name) IS NULL`

// defaultWrites generates the statements that leave other roles at most SELECT on the tables in list $1.
const defaultWrites = `SELECT format('REVOKE %s ON TABLE %s.%I FROM %s', string_agg(privilege_type, ', ' ORDER BY privilege_type),
	relnamespace::regnamespace, relname, coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'))
FROM pg_class, aclexplode(relacl)
WHERE pg_class.oid IN (SELECT to_regclass(unnest($1::text[]))) AND grantee <> relowner AND privilege_type <> 'SELECT'
GROUP BY relnamespace, relname, grantee ORDER BY 1`

// revokeDefaultWrites takes back the write access that default privileges have given other roles to the new tables.
// Some providers give it to the role of their public HTTP API, through which anyone could delete prices.
func (m *migration) revokeDefaultWrites(ctx context.Context, tables []string) {
	statements := m.strings(ctx, "read privileges on the new tables", defaultWrites, tables)
	m.run(ctx, statements...)
}
