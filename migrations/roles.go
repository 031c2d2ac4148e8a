package migrations

import (
	"context"
	"fmt"

	"github.com/gossip-price/gossip-price/migrations/columns"
)

// nodeGrants writes the GRANT statements that the roles of nodes lack for the tables of this version.
// $1 lists the columns that nodes write.
//
// Each node may have a role of its own. A role belongs to nodes if it was given the right to insert into the
// column id and may read prices, as every node must. What a role has through a group is not granted again.
// Rights on the database and the schema don't change with a version, so a role that lacks them was locked out
// on purpose.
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

// grantToNodes gives the roles of all nodes what this version's nodes need of the tables. It takes nothing
// away.
func (m *migration) grantToNodes(ctx context.Context) error {
	statements, err := m.texts(ctx, nodeGrants, columns.Written().String())
	if err != nil {
		return fmt.Errorf("read rights of the nodes' roles: %w", err)
	}
	for _, statement := range statements {
		if err := m.run(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}
