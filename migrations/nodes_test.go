//go:build slow

package migrations_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// In these cases each node has its own role. A migration without a node URL brings all of those roles up to date.
func TestMigrateUpdatesAllNodeRoles(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, test := range map[string]func(t *testing.T, owner, node string){
		"new column":                     allRolesNewColumn,
		"new table":                      allRolesNewTable,
		"groups":                         allRolesGroups,
		"unrelated roles":                allRolesOthers,
		"locked out":                     allRolesLockedOut,
		"odd names":                      allRolesOddNames,
		"ordinary owner":                 allRolesOrdinaryOwner,
		"only the named role is trimmed": allRolesNamed,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner, node := server.NodeDatabase(t)
			test(t, owner, node)
		})
	}
}

// createOutdatedRole creates a role as if by a version that didn't know the column highest.
func createOutdatedRole(t *testing.T, owner, node string) {
	t.Helper()
	migrate(t, owner, node)
	do(t, owner, "REVOKE INSERT (highest) ON prices FROM "+user(t, node))
	if tryAsNode(t, node) == nil {
		t.Fatal("the role can insert without the privilege on highest, want an error")
	}
}

// another returns the URL of another node's role.
func another(t *testing.T, node, suffix string) string {
	t.Helper()
	return renamed(t, node, func(name string) string { return name + suffix })
}

func allRolesNewColumn(t *testing.T, owner, node string) {
	nodes := []string{node, another(t, node, "_2"), another(t, node, "_3")}
	for _, node := range nodes {
		migrate(t, owner, node)
	}
	var want []string
	for _, node := range nodes {
		do(t, owner, "REVOKE INSERT (highest) ON prices FROM "+user(t, node))
		want = append(want, "GRANT INSERT (highest) ON TABLE public.prices TO "+strings.Trim(user(t, node), `"`))
	}
	passwords := fmt.Sprintf("SELECT string_agg(rolname || rolpassword, ',' ORDER BY rolname) FROM pg_authid WHERE rolname LIKE '%s%%'",
		strings.Trim(user(t, node), `"`))
	before := queryValue(t, owner, passwords)
	if statements := migrate(t, owner, ""); !slices.Equal(statements, want) {
		t.Errorf("ran %q, want %q", statements, want)
	}
	upToDate(t, owner, "")
	for _, node := range nodes {
		if err := tryAsNode(t, node); err != nil {
			t.Errorf("insert as a node = %v, want nil", err)
		}
		upToDate(t, owner, node)
	}
	if queryValue(t, owner, passwords) != before {
		t.Error("the migration changed a role's password")
	}
}

func allRolesNewTable(t *testing.T, owner, node string) {
	migrate(t, owner, node)
	do(t, owner, "DROP TABLE price_store")
	if statements := withoutComments(migrate(t, owner, "")); !strings.HasPrefix(statements[len(statements)-1], "GRANT SELECT ON TABLE public.price_store TO ") {
		t.Errorf("ran %q, want a final GRANT SELECT on price_store", statements)
	}
	upToDate(t, owner, node)
}

// allRolesGroups covers nodes that get their privileges from a group role.
func allRolesGroups(t *testing.T, owner, node string) {
	group := user(t, another(t, node, "_group"))
	_, name, password := parse(t, node)
	migrate(t, owner, "")
	do(t, owner, fmt.Sprintf(`CREATE ROLE %s; CREATE ROLE %s LOGIN PASSWORD '%s' IN ROLE %[1]s;
		GRANT SELECT ON prices, price_store TO %[1]s;
		GRANT SELECT, INSERT ON price_kinds TO %[1]s;
		GRANT INSERT (%[4]s) ON prices TO %[1]s`, group, name, password, strings.Replace(filled, " highest,", "", 1)))
	if statements := migrate(t, owner, ""); len(statements) != 1 || !strings.HasSuffix(statements[0], "TO "+strings.Trim(group, `"`)) {
		t.Errorf("ran %q, want a single grant to %s", statements, group)
	}
	if err := tryAsNode(t, node); err != nil {
		t.Errorf("insert as a node = %v, want nil", err)
	}
	// A member that also has some privileges of its own needs no further grants.
	do(t, owner, "GRANT INSERT (id) ON prices TO "+name)
	upToDate(t, owner, "")
}

// allRolesOthers checks that roles that don't belong to nodes are left alone.
func allRolesOthers(t *testing.T, owner, node string) {
	migrate(t, owner, "")
	do(t, owner, strings.ReplaceAll(`
		CREATE ROLE %_reader; GRANT SELECT ON prices TO %_reader;
		CREATE ROLE %_column; GRANT SELECT (id), UPDATE (id), REFERENCES (id), INSERT (pair) ON prices TO %_column;
		CREATE ROLE %_writer; GRANT INSERT, DELETE ON prices TO %_writer;
		CREATE ROLE %_blind; GRANT INSERT (id, pair) ON prices TO %_blind;
		CREATE ROLE %_super SUPERUSER; GRANT INSERT (id) ON prices TO %_super;
		CREATE ROLE %_owner; GRANT INSERT (id) ON prices TO %_owner; GRANT INSERT (id) ON prices TO PUBLIC`,
		"%", strings.Trim(user(t, node), `"`)))
	do(t, owner, "REVOKE INSERT (id) ON prices FROM "+strings.Trim(user(t, node), `"`)+"_owner")
	upToDate(t, owner, "")
}

// allRolesLockedOut covers several ways for an owner to lock a node out. A migration must not let the node back in.
func allRolesLockedOut(t *testing.T, owner, node string) {
	for suffix, lock := range map[string]string{
		"_a": "REVOKE INSERT ON prices FROM %s",
		"_b": "ALTER ROLE %s NOLOGIN",
		"_c": "REVOKE ALL ON prices, price_store FROM %s",
		"_d": "REVOKE USAGE ON SCHEMA public FROM PUBLIC; REVOKE USAGE ON SCHEMA public FROM %s",
	} {
		address := another(t, node, suffix)
		migrate(t, owner, address)
		do(t, owner, strings.ReplaceAll(lock, "%s", user(t, address)))
		upToDate(t, owner, "")
		if tryAsNode(t, address) == nil {
			t.Errorf("after %s, the node can insert, want it to stay locked out", lock)
		}
	}
}

func allRolesOddNames(t *testing.T, owner, node string) {
	for _, prefix := range []string{`"; DROP TABLE prices; --`, `'; DROP TABLE prices; --`, `Upper %s $1 \`} {
		address := renamed(t, node, func(name string) string { return prefix + name })
		createOutdatedRole(t, owner, address)
		migrate(t, owner, "")
		if err := tryAsNode(t, address); err != nil {
			t.Errorf("%s: insert as a node = %v, want nil", prefix, err)
		}
		upToDate(t, owner, "")
	}
}

// allRolesOrdinaryOwner covers an owner who isn't allowed to create roles.
func allRolesOrdinaryOwner(t *testing.T, admin, node string) {
	owner := ordinaryOwner(t, admin, node)
	_, name, password := parse(t, node)
	do(t, admin, "CREATE ROLE "+name+" LOGIN PASSWORD '"+password+"'")
	createOutdatedRole(t, owner, node)
	migrate(t, owner, "")
	upToDate(t, owner, "")
	if err := tryAsNode(t, node); err != nil {
		t.Errorf("insert as a node = %v, want nil", err)
	}
}

// allRolesNamed checks that only the role in the node URL loses its excess privileges.
func allRolesNamed(t *testing.T, owner, node string) {
	second := another(t, node, "_2")
	createOutdatedRole(t, owner, node)
	createOutdatedRole(t, owner, second)
	do(t, owner, "GRANT DELETE ON prices TO "+user(t, node)+", "+user(t, second))
	migrate(t, owner, node)
	for address, want := range map[string]string{node: "false", second: "true"} {
		if err := tryAsNode(t, address); err != nil {
			t.Errorf("insert as a node = %v, want nil", err)
		}
		if got := queryValue(t, address, "SELECT has_table_privilege('prices', 'DELETE')::text"); got != want {
			t.Errorf("%s may delete: %s, want %s", user(t, address), got, want)
		}
	}
	upToDate(t, owner, node)
}
