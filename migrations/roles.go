package migrations

import (
	"context"
	"fmt"

	"github.com/gossip-price/gossip-price/migrations/columns"
)

// nodeGrants generates the GRANT statements that node roles are missing for the current schema. $1 lists the
// columns that nodes write.
//
// Each node may have its own role. A role is considered a node role if it was granted INSERT on the id column
// and can read prices, as every node must. Privileges inherited from a group are not granted again. Database
// and schema privileges are never granted here: they don't change between versions, so a role without them
// was locked out deliberately.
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
)
SELECT format('GRANT %s ON TABLE %I.%I TO %I', rights, current_schema(), relation, rolname)
FROM lacking ORDER BY rolname, relation, rights`

// grantToNodes grants every node role the table privileges that this version needs. It never revokes any.
func (m *migration) grantToNodes(ctx context.Context) error {
	statements, err := m.queryStrings(ctx, nodeGrants, columns.Written().String())
	if err != nil {
		return fmt.Errorf("read privileges of node roles: %w", err)
	}
	for _, statement := range statements {
		if err := m.run(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}
