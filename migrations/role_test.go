//go:build slow

package migrations_test

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// TestRole makes the nodes' role by migrations.
func TestRole(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, test := range map[string]func(t *testing.T, owner, node string){
		"made":             roleMade,
		"rights":           roleRights,
		"too much":         roleTooMuch,
		"password":         rolePassword,
		"made by somebody": roleMadeBefore,
		"ordinary owner":   roleByOrdinaryOwner,
		"schema rights":    schemaRights,
		"somebody else's":  roleOfOthers,
		"own schema":       roleInOwnSchema,
		"owner's schema":   roleInOwnersSchema,
		"all or nothing":   roleAllOrNothing,
		"hostile names":    roleNames,
		"refused":          rolesRefused,
		"locks out":        roleLocksOut,
		"settings stay":    roleSettingsStay,
		"slow login":       roleSlowLogin,
		"row security":     roleRowSecurity,
		"passfile":         roleByPassfile,
		"by administrator": roleByAdministrator,
		"password refused": rolePasswordRefused,
		"with a project":   func(t *testing.T, owner, node string) { roleWithProject(t, server, owner, node) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner, node := server.NodeDatabase(t)
			test(t, owner, node)
		})
	}
}

// migrate applies with the nodes' URL.
func migrate(t *testing.T, owner, node string) []string {
	t.Helper()
	statements, err := migrations.Apply(t.Context(), owner, node)
	if err != nil {
		t.Fatal(err)
	}
	return statements
}

// parse returns a URL, its user in quotes, and the password.
func parse(t *testing.T, address string) (u *url.URL, user, password string) {
	t.Helper()
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	password, _ = u.User.Password()
	return u, `"` + strings.ReplaceAll(u.User.Username(), `"`, `""`) + `"`, password
}

func user(t *testing.T, address string) string {
	t.Helper()
	_, name, _ := parse(t, address)
	return name
}

func roleMade(t *testing.T, owner, node string) {
	plan, err := migrations.Plan(t.Context(), owner, node)
	if err != nil {
		t.Fatal(err)
	}
	if n := ask(t, owner, "SELECT count(*) FROM pg_roles WHERE quote_ident(rolname) = "+"'"+strings.Trim(user(t, node), `"`)+"'"); n != "0" {
		t.Error("the plan made the role")
	}
	statements := migrate(t, owner, node)
	if !slices.Equal(statements, plan) {
		t.Errorf("planned %q, ran %q", plan, statements)
	}
	name := user(t, node)
	want := []string{
		"CREATE ROLE " + name + " LOGIN PASSWORD '(hidden)'",
		"GRANT CONNECT ON DATABASE " + ask(t, owner, "SELECT current_database()") + " TO " + name,
		"GRANT USAGE ON SCHEMA public TO " + name,
		"GRANT SELECT, INSERT (" + filled + ") ON TABLE public.prices TO " + name,
		"GRANT SELECT ON TABLE public.price_store TO " + name,
	}
	if own := statements[len(statements)-len(want):]; !slices.Equal(own, want) {
		t.Errorf("ran %q, want %q", own, want)
	}
	upToDate(t, owner, node)
	insert(t, node)
	storeID(t, node)
	if _, err := migrations.Apply(t.Context(), node, ""); !strings.Contains(fmt.Sprint(err), "must connect as the owner of the tables") {
		t.Errorf("with the nodes' URL in place of the owner's: %v", err)
	}
	do(t, owner, "DROP INDEX prices_pair")
	_, err = migrations.Apply(t.Context(), node, "")
	if !strings.Contains(fmt.Sprint(err), "must connect as the owner of the tables") {
		t.Errorf("with the nodes' URL and a missing index: %v", err)
	}
}

// upToDate checks that neither plan nor migration finds anything to do.
func upToDate(t *testing.T, owner, node string) {
	t.Helper()
	if again := migrate(t, owner, node); len(again) > 0 {
		t.Errorf("then ran %q", again)
	}
	if plan, err := migrations.Plan(t.Context(), owner, node); err != nil || len(plan) > 0 {
		t.Errorf("then planned %q, %v", plan, err)
	}
}

// roleRights tries what a node must not be able to do.
func roleRights(t *testing.T, owner, node string) {
	migrate(t, owner, node)
	insert(t, owner)
	for _, statement := range []string{
		"UPDATE prices SET price = 2",
		"DELETE FROM prices",
		"TRUNCATE prices",
		"ALTER TABLE prices ADD COLUMN more text",
		"BEGIN; LOCK TABLE prices IN ACCESS EXCLUSIVE MODE",
		"CREATE INDEX ON prices (price)",
		"CREATE TRIGGER t AFTER INSERT ON prices EXECUTE FUNCTION suppress_redundant_updates_trigger()",
		"INSERT INTO prices (id, created_time) VALUES ('2', '2999-01-01')",
		newRow("'1'") + " ON CONFLICT (id) DO UPDATE SET price = 2",
		"SELECT id FROM prices FOR UPDATE",
		"UPDATE price_store SET id = 'x'",
		"DELETE FROM price_store",
		"INSERT INTO price_store (id) VALUES ('x')",
		"CREATE TABLE mine (id text)",
		"CREATE SCHEMA mine",
		"CREATE ROLE more",
		"SET ROLE postgres",
		"COPY prices TO PROGRAM 'cat'",
		"SELECT * FROM pg_authid",
		"SELECT pg_read_file('/etc/passwd')",
		"ALTER SYSTEM SET log_statement = 'all'",
	} {
		_, err := try(t, node, statement)
		if err == nil {
			t.Errorf("%s: not refused", statement)
		} else if !strings.Contains(err.Error(), "42501") && !strings.Contains(err.Error(), "must be ") {
			t.Errorf("%s: refused for another reason: %v", statement, err)
		}
	}
	if price := ask(t, owner, "SELECT price::int FROM prices"); price != "1" {
		t.Errorf("the price became %s", price)
	}
}

func roleInOwnSchema(t *testing.T, owner, node string) {
	do(t, owner, `CREATE SCHEMA "A part"`)
	var both []string
	for _, address := range []string{owner, node} {
		u, _, _ := parse(t, address)
		query := u.Query()
		query.Set("search_path", `"A part"`)
		u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20") // a plus sign is one to Postgres
		both = append(both, u.String())
	}
	if statements := migrate(t, both[0], both[1]); !slices.Contains(statements, `GRANT USAGE ON SCHEMA "A part" TO `+user(t, node)) {
		t.Errorf("ran %q", statements)
	}
	upToDate(t, both[0], both[1])
	insert(t, both[1])
}

// roleInOwnersSchema has a schema named after the owner, which the default search_path of others does not lead to.
func roleInOwnersSchema(t *testing.T, admin, node string) {
	owner := ordinaryOwner(t, admin, node)
	do(t, admin, "ALTER ROLE "+user(t, owner)+" CREATEROLE; CREATE SCHEMA AUTHORIZATION "+user(t, owner))
	path := fmt.Sprintf("ALTER ROLE %s IN DATABASE %s SET search_path = ", user(t, node), ask(t, admin, "SELECT current_database()"))
	schema := strings.Trim(user(t, owner), `"`)
	if statements := migrate(t, owner, node); !slices.Contains(statements, path+schema) {
		t.Errorf("ran %q", statements)
	}
	upToDate(t, owner, node)
	insert(t, node)
	do(t, node, path+"public")
	if statements := migrate(t, owner, node); len(statements) != 2 {
		t.Errorf("ran %q", statements)
	}
	if err := works(t, node); err != nil {
		t.Error(err)
	}
}

// roleTooMuch takes away what the role has got since: of both tables, of columns, of the schema, with its heirs.
func roleTooMuch(t *testing.T, owner, node string) {
	migrate(t, owner, node)
	for _, more := range []string{
		"GRANT ALL ON prices TO %s",
		"GRANT UPDATE (price) ON prices TO %s",
		"GRANT INSERT (created_time) ON prices TO %s",
		"GRANT INSERT, TRIGGER ON price_store TO %s",
		"GRANT CREATE ON SCHEMA public TO %s",
		"GRANT CREATE ON DATABASE %d TO %s WITH GRANT OPTION",
	} {
		do(t, owner, strings.NewReplacer("%s", user(t, node), "%d", ask(t, owner, "SELECT current_database()")).Replace(more))
		statements := migrate(t, owner, node)
		if len(statements) == 0 || !strings.HasPrefix(statements[0], "REVOKE ") {
			t.Errorf("after %s ran %q", more, statements)
		}
		if again := migrate(t, owner, node); len(again) > 0 {
			t.Errorf("after %s then ran %q", more, again)
		}
	}
	do(t, owner, strings.ReplaceAll("REVOKE ALL ON prices, price_store FROM %s; REVOKE USAGE ON SCHEMA public FROM PUBLIC", "%s", user(t, node)))
	if statements := migrate(t, owner, node); len(statements) != 4 {
		t.Errorf("without any rights ran %q", statements)
	}
	upToDate(t, owner, node)
	insert(t, node)
}

func rolePassword(t *testing.T, owner, node string) {
	migrate(t, owner, node)
	u, _, _ := parse(t, node)
	u.User = url.UserPassword(u.User.Username(), `an'other "one" \ $$ (hidden) %41`)
	if statements := migrate(t, owner, u.String()); !slices.Equal(statements, []string{"ALTER ROLE " + user(t, node) + " PASSWORD '(hidden)'"}) {
		t.Errorf("ran %q", statements)
	}
	upToDate(t, owner, u.String())
	insert(t, u.String())
	do(t, owner, "ALTER ROLE "+user(t, node)+" VALID UNTIL '2026-01-01'")
	_, err := migrations.Apply(t.Context(), owner, u.String())
	_, remedy, found := strings.Cut(fmt.Sprint(err), "have an administrator run: ")
	if !errors.Is(err, grants.ErrUnfit) || !found {
		t.Fatalf("after the password has expired: %v", err)
	}
	do(t, owner, remedy)
	upToDate(t, owner, u.String())
}

// roleSlowLogin has an address that only nodes reach, and a server that ends idle transactions.
func roleSlowLogin(t *testing.T, owner, node string) {
	migrate(t, owner, node)
	do(t, owner, "ALTER DATABASE "+ask(t, owner, "SELECT current_database()")+" SET idle_in_transaction_session_timeout = '100ms'")
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	u, _, _ := parse(t, node)
	u.Host, u.RawQuery = silent.Addr().String(), "connect_timeout=1&sslmode=disable"
	migrate(t, owner, u.String())
}

// roleRowSecurity has a provider that enables it on all tables. The error must name that cause.
func roleRowSecurity(t *testing.T, owner, node string) {
	migrate(t, owner, node)
	do(t, owner, "ALTER TABLE price_store ENABLE ROW LEVEL SECURITY")
	prices, err := store.Open(t.Context(), node)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	if _, err := prices.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "row-level security") {
		t.Errorf("Check = %v", err)
	}
}

// roleMadeBefore is the way where the owner may not make roles: an administrator does.
func roleMadeBefore(t *testing.T, owner, node string) {
	_, name, password := parse(t, node)
	do(t, owner, "CREATE ROLE "+name+" LOGIN PASSWORD '"+password+"'")
	if statements := migrate(t, owner, node); slices.ContainsFunc(statements, func(s string) bool { return strings.Contains(s, "ROLE") }) {
		t.Errorf("ran %q", statements)
	}
	upToDate(t, owner, node)
}

// ordinaryOwner makes a user who is no superuser the owner of the database, as on hosted servers, and returns its URL.
func ordinaryOwner(t *testing.T, admin, node string) string {
	t.Helper()
	owner := renamed(t, node, func(name string) string { return name + "_owner" })
	_, name, password := parse(t, owner)
	do(t, admin, "CREATE ROLE "+name+" LOGIN PASSWORD '"+password+"'; GRANT "+name+" TO CURRENT_USER")
	do(t, admin, "ALTER DATABASE "+ask(t, admin, "SELECT current_database()")+" OWNER TO "+name)
	return owner
}

// schemaRights has an owner of tables alone: the answer to "permission denied for schema public" is enough.
func schemaRights(t *testing.T, admin, node string) {
	_, name, password := parse(t, node)
	do(t, admin, "REVOKE CREATE ON SCHEMA public FROM PUBLIC; CREATE ROLE "+name+" LOGIN PASSWORD '"+password+"'")
	_, err := migrations.Apply(t.Context(), node, "")
	_, remedy, found := strings.Cut(fmt.Sprint(err), "have an administrator run: ")
	if !found {
		t.Fatalf("Apply = %v", err)
	}
	do(t, admin, remedy)
	apply(t, node)
	insert(t, node)
}

// roleByOrdinaryOwner has an owner who needs CREATEROLE.
func roleByOrdinaryOwner(t *testing.T, admin, node string) {
	owner := ordinaryOwner(t, admin, node)
	if _, err := migrations.Apply(t.Context(), owner, node); err == nil || !strings.Contains(err.Error(), "permission denied to create role") {
		t.Errorf("without CREATEROLE: %v", err)
	}
	do(t, admin, "ALTER ROLE "+user(t, owner)+" CREATEROLE")
	migrate(t, owner, node)
	upToDate(t, owner, node)
	insert(t, node)
	do(t, owner, "GRANT UPDATE ON prices TO "+user(t, node))
	migrate(t, owner, node)
	upToDate(t, owner, node)
}

// roleOfOthers has no right here and another password: to set a new one would lock others out.
func roleOfOthers(t *testing.T, owner, node string) {
	do(t, owner, "CREATE ROLE "+user(t, node)+" LOGIN PASSWORD 'theirs'")
	const verifier = "SELECT rolpassword FROM pg_authid WHERE quote_ident(rolname) = "
	before := ask(t, owner, verifier+"'"+strings.Trim(user(t, node), `"`)+"'")
	_, err := migrations.Apply(t.Context(), owner, node)
	if !errors.Is(err, grants.ErrUnfit) || !strings.Contains(err.Error(), "its password was not reset") {
		t.Errorf("Apply = %v", err)
	}
	if after := ask(t, owner, verifier+"'"+strings.Trim(user(t, node), `"`)+"'"); after != before {
		t.Error("the password has changed")
	}
}

// roleAllOrNothing: a role that can't be made fit leaves the schema as it is too.
func roleAllOrNothing(t *testing.T, owner, node string) {
	do(t, owner, "ALTER DEFAULT PRIVILEGES GRANT DELETE ON TABLES TO PUBLIC")
	if _, err := migrations.Apply(t.Context(), owner, node); !errors.Is(err, grants.ErrUnfit) || !strings.Contains(err.Error(), "DELETE on prices via PUBLIC") {
		t.Fatalf("Apply = %v", err)
	}
	if n := ask(t, owner, "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'"); n != "0" {
		t.Errorf("%s tables were made", n)
	}
}

// works tries what a node does: it logs in, adds a row of a fresh id, and reads it.
func works(t *testing.T, node string) error {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), node)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(t.Context()) }()
	var id string
	return conn.QueryRow(t.Context(), newRow("gen_random_uuid()")+" RETURNING id").Scan(&id)
}

// roleLocksOut has a broken-in node lock out all others that log in by its role; the next migration mends it. Each case
// is what the role runs, and the statements of the migration, where %s is the role, %g a harmless one that it is a
// member of, and %d the database.
func roleLocksOut(t *testing.T, owner, node string) {
	migrate(t, owner, node)
	group := user(t, renamed(t, node, func(name string) string { return name + "_group" }))
	place := strings.NewReplacer("%s", user(t, node), "%g", group, "%d", ask(t, owner, "SELECT current_database()"))
	do(t, owner, place.Replace("CREATE ROLE %g; GRANT %g TO %s"))
	for attack, want := range map[string][]string{
		"ALTER ROLE %s PASSWORD 'stolen'":                               {"ALTER ROLE %s PASSWORD '(hidden)'"},
		"ALTER ROLE %s SET default_transaction_read_only = on":          {"ALTER ROLE %s RESET default_transaction_read_only"},
		"ALTER ROLE %s SET role = %g":                                   {"ALTER ROLE %s RESET role"},
		"ALTER ROLE %s SET search_path = nowhere":                       {"ALTER ROLE %s RESET search_path"},
		"ALTER ROLE %s IN DATABASE %d SET search_path = nowhere, apart": {"ALTER ROLE %s IN DATABASE %d RESET search_path"},
		"ALTER ROLE %s SET statement_timeout = 1; ALTER ROLE %s SET search_path = ''; ALTER ROLE %s IN DATABASE %d SET search_path = ''": {
			"ALTER ROLE %s IN DATABASE %d RESET search_path", "ALTER ROLE %s RESET search_path", "ALTER ROLE %s RESET statement_timeout",
		},
		"ALTER ROLE %s SET local_preload_libraries = nothing": { // no login, for whatever reason, is mended by the password too
			"ALTER ROLE %s PASSWORD '(hidden)'", "ALTER ROLE %s RESET local_preload_libraries",
		},
	} {
		do(t, node, place.Replace(attack))
		if err := works(t, node); err == nil {
			t.Errorf("%s: locks nobody out", attack)
		}
		plan, err := migrations.Plan(t.Context(), owner, node)
		if err != nil {
			t.Errorf("%s: %v", attack, err)
		}
		statements := migrate(t, owner, node)
		for i := range want {
			want[i] = place.Replace(want[i])
		}
		if !slices.Equal(statements, plan) || !slices.Equal(statements, want) {
			t.Errorf("after %s planned %q, ran %q, want %q", attack, plan, statements, want)
		}
		upToDate(t, owner, node)
		if err := works(t, node); err != nil {
			t.Errorf("after %s and a migration: %v", attack, err)
		}
	}
}

// roleSettingsStay has settings that are not the role's to make, or do no harm: the migration leaves them.
func roleSettingsStay(t *testing.T, owner, node string) {
	migrate(t, owner, node)
	place := strings.NewReplacer("%s", user(t, node), "%o", ask(t, owner, "SELECT quote_ident(current_user)"),
		"%d", ask(t, owner, "SELECT current_database()"))
	do(t, owner, place.Replace(`CREATE SCHEMA apart; ALTER SCHEMA apart OWNER TO %o;
		ALTER ROLE %s SET log_statement = 'all';
		ALTER ROLE %s SET "some.thing" = 'x=y';
		ALTER ROLE %s IN DATABASE postgres SET search_path = elsewhere;
		ALTER ROLE %o IN DATABASE %d SET search_path = apart, public;
		ALTER ROLE %s IN DATABASE %d SET search_path = apart, public`))
	migrate(t, owner, node) // makes the tables of the schema apart
	upToDate(t, owner, node)
	if err := works(t, node); err != nil {
		t.Error(err)
	}
	settings := "SELECT count(*) FROM pg_db_role_setting, unnest(setconfig) WHERE setrole = '" + user(t, node) + "'::regrole"
	if n := ask(t, owner, settings); n != "4" {
		t.Errorf("%s of 4 settings are left", n)
	}
}

// unfitRoles are ways to give a role too much, with what the error must tell. %s is the role, %q another one, %d the
// database.
func unfitRoles() map[string][2]string {
	return map[string][2]string{
		"superuser":         {"ALTER ROLE %s SUPERUSER", "superuser"},
		"CREATEROLE":        {"ALTER ROLE %s CREATEROLE", "CREATEROLE"},
		"becomes superuser": {"CREATE ROLE %q SUPERUSER; ALTER ROLE %s NOINHERIT; GRANT %q TO %s", "superuser via role "},
		"becomes owner":     {"CREATE ROLE %q; ALTER TABLE prices OWNER TO %q; GRANT %q TO %s", "owner of the tables via role "},
		"owns a table":      {"ALTER TABLE price_store OWNER TO %s", "owner of the tables"},
		"owns the schema":   {"ALTER SCHEMA public OWNER TO %s", "owner of the schema"},
		"writes all data":   {"GRANT pg_write_all_data TO %s", "DELETE on prices via role pg_write_all_data"},
		"runs programs":     {"GRANT pg_execute_server_program TO %s", "membership in pg_execute_server_program"},
		"creator by another": {
			"CREATE ROLE %q; GRANT CREATE ON DATABASE %d TO %q WITH GRANT OPTION; SET ROLE %q; GRANT CREATE ON DATABASE %d TO %s; RESET ROLE",
			"excess privileges: CREATE on the database;",
		},
		"everybody": {"GRANT UPDATE (price) ON prices TO PUBLIC", "UPDATE on prices via PUBLIC"},
		"member":    {"CREATE ROLE %q; GRANT TRUNCATE ON prices TO %q; GRANT %q TO %s", "TRUNCATE on prices via role "},
		"no login":  {"ALTER ROLE %s NOLOGIN", "still missing privileges: LOGIN"},
		"given by another": {
			"CREATE ROLE %q; GRANT DELETE ON prices TO %q WITH GRANT OPTION; SET ROLE %q; GRANT DELETE ON prices TO %s; RESET ROLE",
			"DELETE on prices",
		},
	}
}

// rolesRefused tries each with a role of its own, and mends the database behind it.
func rolesRefused(t *testing.T, owner, node string) {
	database := ask(t, owner, "SELECT current_database()")
	mend := `ALTER TABLE prices OWNER TO CURRENT_USER; ALTER TABLE price_store OWNER TO CURRENT_USER;
		ALTER SCHEMA public OWNER TO CURRENT_USER; REVOKE ALL ON prices FROM PUBLIC; REVOKE CREATE ON DATABASE ` + database + ` FROM PUBLIC`
	number := 0
	for name, c := range unfitRoles() {
		number++
		address := renamed(t, node, func(name string) string { return name + strconv.Itoa(number) })
		migrate(t, owner, address)
		role := user(t, address)
		second := strings.TrimSuffix(role, `"`) + `_b"`
		do(t, owner, strings.NewReplacer("%s", role, "%q", second, "%d", database).Replace(c[0]))
		statements, err := migrations.Apply(t.Context(), owner, address)
		if !errors.Is(err, grants.ErrUnfit) || !strings.Contains(err.Error(), c[1]) || len(statements) > 0 {
			t.Errorf("%s: Apply = %q, %v; want %s", name, statements, err, c[1])
		}
		do(t, owner, mend)
	}
}

// roleNames has names that would break out of a statement or of its quotes.
func roleNames(t *testing.T, owner, node string) {
	for i, prefix := range []string{
		`"; DROP TABLE prices; --`, `'; DROP TABLE prices; --`, `Upper %s $1 \`, "ünïcödé 😀\n", strings.Repeat("n", 46),
	} {
		address := renamed(t, node, func(name string) string { return prefix + name })
		migrate(t, owner, address)
		if again := migrate(t, owner, address); len(again) > 0 {
			t.Errorf("%s: then ran %q", prefix, again)
		}
		if rows := ask(t, address, "SELECT count(*) FROM prices"); rows != strconv.Itoa(i) {
			t.Errorf("%s: sees %s rows, want %d", prefix, rows, i)
		}
		do(t, address, newRow("current_user"))
		do(t, owner, "GRANT ALL ON prices TO "+user(t, address))
		migrate(t, owner, address)
		if _, err := try(t, address, "DELETE FROM prices"); err == nil {
			t.Errorf("%s: the role deletes", prefix)
		}
	}
}

// TestPgBouncer migrates, and works as a node does, through PgBouncer in transaction mode.
func TestPgBouncer(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	owner, node := server.NodeDatabase(t)
	bouncer := server.Bouncer(t, node)
	through := func(address string) string { return bouncer.Through(t, address) }
	migrate(t, through(owner), through(node))
	upToDate(t, through(owner), through(node))
	prices, err := store.Open(t.Context(), through(node))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	network := storetest.NewNetwork(t, "pool", 1, 1)
	for i := range 3 { // prepared statements would collide
		row := network.Certify(t, consensus.Round(1_763_800_200+i), 1).Row("pool", "ETH-USD")
		_, checkErr := prices.Check(t.Context())
		done, insertErr := prices.Insert(t.Context(), []consensus.Row{row})
		found, readErr := prices.Read(t.Context(), []consensus.Row{row}, nil)
		excess, missing, rightsErr := prices.Rights(t.Context())
		err := errors.Join(checkErr, insertErr, readErr, rightsErr)
		if err != nil || len(done.New) != 1 || len(found) != 1 || len(excess)+len(missing) > 0 {
			t.Errorf("%v, %v, rights %q %q, %v", done, found, excess, missing, err)
		}
	}
}

// renamed returns the URL with another user.
func renamed(t *testing.T, address string, rename func(name string) string) string {
	t.Helper()
	u, _, password := parse(t, address)
	u.User = url.UserPassword(rename(u.User.Username()), password)
	return u.String()
}
