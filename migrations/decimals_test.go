//go:build slow

package migrations_test

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// TestDecimals changes how a table shows prices, in both directions.
func TestDecimals(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, test := range map[string]func(*testing.T, string){
		"table of a version before": decimalsStay,
		"there and back":            decimalsThereAndBack,
		"changed by hand":           decimalsByHand,
		"by an old message":         decimalsByOldMessage,
		"copied rows":               decimalsCopied,
		"same rows":                 decimalsSameRows,
		"length":                    decimalsLength,
		"views":                     decimalsViews,
		"view edited in the wait":   decimalsEditedView,
		"reader of nested views":    decimalsNestedReader,
		"right that was passed on":  decimalsPassedRight,
		"users' things":             decimalsUsersThings,
		"refused":                   decimalsRefused,
		"partitions":                decimalsPartitions,
		"nodes write":               decimalsBesideNodes,
		"at once":                   decimalsAtOnce,
		"interrupted":               decimalsInterrupted,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.Database(t))
		})
	}
}

// released makes the tables as the first released version did.
func released(t *testing.T, address string) {
	t.Helper()
	statements, err := os.ReadFile("testdata/released.sql")
	if err != nil {
		t.Fatal(err)
	}
	do(t, address, string(statements))
}

// show changes how the table shows prices, after a plan that must be the same and change nothing.
func show(t *testing.T, address, decimals string) []string {
	t.Helper()
	before := everything(t, address)
	o := migrations.Options{DatabaseURL: address, Decimals: decimals, PlanOnly: true}
	plan, err := migrations.Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if after := everything(t, address); after != before {
		t.Errorf("the plan changed\n%s\nto\n%s", before, after)
	}
	o.PlanOnly = false
	statements, err := migrations.Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(plan, statements) {
		t.Errorf("planned %q, ran %q", plan, statements)
	}
	if again, err := migrations.Run(t.Context(), o); err != nil || len(again) > 0 {
		t.Errorf("then ran %q, %v", again, err)
	}
	if again := apply(t, address); len(again) > 0 {
		t.Errorf("then, without the option, ran %q", again)
	}
	return statements
}

// prices returns the prices of a row as psql shows them.
func prices(t *testing.T, address string) string {
	t.Helper()
	return ask(t, address, "SELECT concat_ws(' ', price, lowest, highest) FROM prices")
}

// everything describes what a database has, but for rows.
func everything(t *testing.T, address string) string {
	t.Helper()
	return ask(t, address, `SELECT
		(SELECT string_agg(concat_ws(' ', attrelid::regclass, attname, format_type(atttypid, atttypmod), attnotnull, attacl,
				col_description(attrelid, attnum)), E'\n' ORDER BY attrelid::regclass::text, attnum)
			FROM pg_attribute JOIN pg_class ON pg_class.oid = attrelid WHERE relnamespace = 'public'::regnamespace AND attnum > 0)
		|| (SELECT string_agg(concat_ws(' ', relname, relkind, relowner::regrole, relacl, reloptions, obj_description(oid, 'pg_class')),
				E'\n' ORDER BY relname) FROM pg_class WHERE relnamespace = 'public'::regnamespace)
		|| (SELECT string_agg(indexdef, E'\n' ORDER BY indexdef) FROM pg_indexes WHERE schemaname = 'public')
		|| (SELECT coalesce(string_agg(definition, E'\n' ORDER BY viewname), '') FROM pg_views WHERE schemaname = 'public')
		|| (SELECT coalesce(string_agg(pg_get_triggerdef(oid), E'\n' ORDER BY oid), '') FROM pg_trigger)
		|| (SELECT string_agg(conname || pg_get_constraintdef(oid), E'\n' ORDER BY conname) FROM pg_constraint
			WHERE connamespace = 'public'::regnamespace)`)
}

// insertPrice inserts a row with a price that is no whole number.
func insertPrice(t *testing.T, address string) {
	t.Helper()
	const number = "3192.43"
	do(t, address, strings.NewReplacer("'A-B', 1,", "'A-B', "+number+",", "1, 1, 4", number+", "+number+", 4").Replace(newRow("'1'")))
}

func decimalsStay(t *testing.T, address string) {
	released(t, address)
	before := everything(t, address)
	if statements := apply(t, address); len(statements) > 0 {
		t.Errorf("ran %q", statements)
	}
	if after := everything(t, address); after != before {
		t.Errorf("changed from\n%s\nto\n%s", before, after)
	}
	later(t, address, spread)
	if kind := ask(t, address, "SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'prices'::regclass AND attname = 'price'"); kind != "numeric(38,18)" {
		t.Errorf("a new column changed price to %s", kind)
	}
}

func decimalsThereAndBack(t *testing.T, address string) {
	released(t, address)
	insertPrice(t, address)
	before := everything(t, address)
	const long = "3192.430000000000000000"
	if got := prices(t, address); got != long+" "+long+" "+long {
		t.Errorf("at first %s", got)
	}
	if statements := show(t, address, "signed"); len(statements) != 1 {
		t.Errorf("ran %q", statements)
	}
	if got := prices(t, address); got != "3192.43 3192.43 3192.43" {
		t.Errorf("signed: %s", got)
	}
	fresh := everything(t, address)
	if statements := show(t, address, "18"); len(statements) != 1 {
		t.Errorf("ran %q", statements)
	}
	if got := prices(t, address); got != long+" "+long+" "+long {
		t.Errorf("18: %s", got)
	}
	if after := everything(t, address); after != before {
		t.Errorf("came back from\n%s\nto\n%s", before, after)
	}
	do(t, address, "DROP TABLE prices, price_store")
	apply(t, address)
	if got := everything(t, address); got != fresh {
		t.Errorf("a new table is\n%s\na changed one\n%s", got, fresh)
	}
}

// decimalsByHand has an owner who changed one column without migrate: the table gets the check, and can go
// both ways.
func decimalsByHand(t *testing.T, address string) {
	released(t, address)
	insertPrice(t, address)
	do(t, address, "ALTER TABLE prices ALTER price TYPE numeric")
	if statements := apply(t, address); len(statements) != 1 || !strings.Contains(statements[0], "prices_digits") {
		t.Errorf("ran %q", statements)
	}
	show(t, address, "signed")
	if got := prices(t, address); got != "3192.43 3192.43 3192.43" {
		t.Errorf("signed: %s", got)
	}
	show(t, address, "18")
}

// decimalsByOldMessage has an owner who runs the SQL that the first release's migrate prints for a new table.
// Postgres then empties the check on digits.
func decimalsByOldMessage(t *testing.T, address string) {
	apply(t, address)
	insertPrice(t, address)
	do(t, address, `ALTER TABLE prices ALTER price TYPE numeric(38,18), ALTER lowest TYPE numeric(38,18),
		ALTER highest TYPE numeric(38,18)`)
	show(t, address, "18")
	if found := ask(t, address, "SELECT count(*) FROM pg_constraint WHERE conname = 'prices_digits'"); found != "0" {
		t.Error("the check on digits stays")
	}
	do(t, address, "ALTER TABLE prices ADD CONSTRAINT prices_digits CHECK (price = price)")
	show(t, address, "signed")
	if _, err := try(t, address, "UPDATE prices SET price = 1e30"); err == nil {
		t.Error("the table takes any number of digits")
	}
}

// decimalsCopied has rows that were copied from a table of an earlier version into a new one.
func decimalsCopied(t *testing.T, address string) {
	released(t, address)
	insertPrice(t, address)
	do(t, address, "ALTER TABLE prices RENAME TO older")
	do(t, address, "ALTER INDEX prices_pkey RENAME TO a; ALTER INDEX prices_pair RENAME TO b; "+
		"ALTER INDEX prices_round_time RENAME TO c; ALTER INDEX prices_created_time RENAME TO d")
	apply(t, address)
	do(t, address, "INSERT INTO prices SELECT * FROM older")
	show(t, address, "signed")
	if got := prices(t, address); got != "3192.43 3192.43 3192.43" {
		t.Errorf("signed: %s", got)
	}
}

// decimalsSameRows has rows that members signed, with the shortest and the longest prices.
func decimalsSameRows(t *testing.T, address string) {
	released(t, address)
	prices, err := store.Open(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	network := storetest.NewNetwork(t, "n", 3, 2)
	texts := []string{"0.000000000000000001", "99999999999999999999.999999999999999999", "3192.43", "100", "0.1"}
	var signed []consensus.Row
	insert := func() {
		for _, text := range texts {
			p, err := price.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			round := consensus.Round(1_763_800_200 + len(signed))
			signed = append(signed, network.CertifyPrice(t, round, "ETH-USD", p).Row("n", "ETH-USD"))
		}
		if _, err := prices.Insert(t.Context(), signed); err != nil {
			t.Fatal(err)
		}
	}
	read := func() []consensus.Row {
		page, err := prices.List(t.Context(), store.Query{Network: "n"})
		if err != nil || page.Junk > 0 || len(page.Rows) != len(signed) {
			t.Fatalf("%d rows and %d of junk, %v; want %d", len(page.Rows), page.Junk, err, len(signed))
		}
		isMember := func(a signing.Address) bool { return slices.Contains(network.Roster, a) }
		verifier := consensus.NewVerifier(isMember, network.Quorum)
		for i := range page.Rows {
			if err := verifier.Verify(&page.Rows[i]); err != nil {
				t.Errorf("row %d: %v", i, err)
			}
		}
		return page.Rows
	}
	insert()
	before := read()
	for _, decimals := range []string{"signed", "18", "signed"} {
		show(t, address, decimals)
		if after := read(); !reflect.DeepEqual(after, before) {
			t.Errorf("%s: the rows were\n%v\nand are\n%v", decimals, before, after)
		}
		insert() // by a node that runs all the time
		before = read()
	}
}

// decimalsLength has numbers that no node writes.
func decimalsLength(t *testing.T, address string) {
	apply(t, address)
	insert(t, address)
	for _, number := range []string{
		"1e20", "'Infinity'", "1e100000", "0.1234567890123456789", "round(1, 19)", "round(1, 10000)",
	} {
		for _, column := range []string{"price", "lowest", "highest"} {
			if _, err := try(t, address, "UPDATE prices SET "+column+" = "+number); err == nil {
				t.Errorf("%s takes %s", column, number)
			}
		}
	}
	do(t, address, "UPDATE prices SET price = 99999999999999999999.999999999999999999, lowest = 1e-18, highest = round(1, 18)")
}

// decimalsViews has views as people make them, with roles that may use them.
func decimalsViews(t *testing.T, address string) {
	released(t, address)
	insertPrice(t, address)
	suffix := strings.TrimPrefix(ask(t, address, "SELECT current_database()"), "gossip_price_test_")
	do(t, address, strings.ReplaceAll(`
		CREATE ROLE "Reader %"; CREATE ROLE analyst_%; GRANT CREATE ON SCHEMA public TO analyst_%; GRANT SELECT ON prices TO analyst_%;
		CREATE SCHEMA "their own";
		CREATE VIEW latest AS SELECT DISTINCT ON (pair) pair, price, round_time FROM prices ORDER BY pair, round_time DESC;
		CREATE VIEW "their own"."In Euro" (pair, "the price") WITH (security_barrier) AS SELECT pair, price * 0.9 FROM latest;
		CREATE VIEW both_views AS SELECT l.price, e."the price", p.highest FROM latest l JOIN "their own"."In Euro" e USING (pair), prices p;
		CREATE VIEW checked AS SELECT * FROM prices WHERE price > 1 WITH LOCAL CHECK OPTION;
		CREATE VIEW times AS SELECT round_time FROM prices;
		CREATE VIEW whole AS SELECT row_to_json(p) AS row FROM prices p;
		COMMENT ON VIEW latest IS 'what''s new';
		COMMENT ON COLUMN latest.price IS 'in USD';
		ALTER VIEW latest OWNER TO analyst_%;
		GRANT SELECT ON latest TO "Reader %" WITH GRANT OPTION;
		GRANT SELECT ("the price"), UPDATE ("the price") ON "their own"."In Euro" TO "Reader %";
		GRANT SELECT ON checked TO PUBLIC;
		REVOKE DELETE ON both_views FROM CURRENT_USER;
		ALTER DEFAULT PRIVILEGES GRANT INSERT ON TABLES TO "Reader %"`, "%", suffix))
	before := everything(t, address) + ask(t, address, `SELECT relacl::text || pg_get_viewdef(oid) FROM pg_class WHERE relname = 'checked'`)
	for _, c := range [][2]string{{"signed", "3192.43 2873.187 3192.43"}, {"18", "3192.430000000000000000 2873.1870000000000000000 3192.430000000000000000"}} {
		show(t, address, c[0])
		if got := ask(t, address, "SELECT concat_ws(' ', price, \"the price\", highest) FROM both_views"); got != c[1] {
			t.Errorf("%s: the view shows %s, want %s", c[0], got, c[1])
		}
	}
	after := everything(t, address) + ask(t, address, `SELECT relacl::text || pg_get_viewdef(oid) FROM pg_class WHERE relname = 'checked'`)
	if after != before {
		t.Errorf("from\n%s\nto\n%s", before, after)
	}
}

// decimalsUsersThings has what Postgres itself carries over.
func decimalsUsersThings(t *testing.T, address string) {
	released(t, address)
	insertPrice(t, address)
	do(t, address, `
		CREATE INDEX mine ON prices (price) WHERE lowest > 1; CREATE INDEX mine_too ON prices ((price * 2)); COMMENT ON INDEX mine IS 'mine';
		CREATE STATISTICS my_statistics ON price, lowest FROM prices;
		ALTER TABLE prices ADD note text DEFAULT 'x', ADD CONSTRAINT my_check CHECK (price < 1000000);
		COMMENT ON COLUMN prices.price IS 'mine';
		CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
		CREATE TRIGGER watch BEFORE INSERT OR UPDATE ON prices FOR EACH ROW EXECUTE FUNCTION nothing();
		ALTER TABLE prices DISABLE TRIGGER watch`)
	before := everything(t, address)
	show(t, address, "signed")
	if _, err := try(t, address, "UPDATE prices SET price = 2000000"); err == nil {
		t.Error("the user's check is gone")
	}
	show(t, address, "18")
	if after := everything(t, address); after != before {
		t.Errorf("from\n%s\nto\n%s", before, after)
	}
}

// decimalsRefused has things that depend on the type and can't be carried over. Each is named, and nothing
// changes.
func decimalsRefused(t *testing.T, address string) {
	released(t, address)
	insertPrice(t, address)
	for _, c := range [][3]string{
		{"CREATE MATERIALIZED VIEW daily AS SELECT max(price) FROM prices", "materialized view daily", "DROP MATERIALIZED VIEW daily"},
		{
			"CREATE VIEW v AS SELECT price FROM prices; CREATE MATERIALIZED VIEW daily AS SELECT max(price) FROM v",
			"materialized view daily", "DROP VIEW v CASCADE",
		},
		{
			"ALTER TABLE prices ADD doubled numeric GENERATED ALWAYS AS (price * 2) STORED", "column doubled of table prices",
			"ALTER TABLE prices DROP doubled",
		},
		{"CREATE RULE r AS ON INSERT TO prices WHERE new.price > 5 DO ALSO DELETE FROM price_store WHERE false", "rule r on table prices", "DROP RULE r ON prices"},
		{"CREATE POLICY p ON prices USING (price > 1)", "policy p on table prices", "DROP POLICY p ON prices"},
		{
			`CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
				CREATE TRIGGER w AFTER INSERT ON prices FOR EACH ROW WHEN (new.price > 1) EXECUTE FUNCTION f()`,
			"trigger w on table prices", "DROP FUNCTION f CASCADE",
		},
		{
			"CREATE VIEW v AS SELECT price FROM prices; CREATE RULE r AS ON INSERT TO v DO INSTEAD NOTHING", "rule r on view v", "DROP VIEW v",
		},
		{
			"CREATE VIEW v AS SELECT price FROM prices; CREATE FUNCTION f(v) RETURNS text LANGUAGE sql AS 'SELECT NULL::text'",
			"function f(v)", "DROP VIEW v CASCADE",
		},
		{
			"CREATE VIEW v AS SELECT price FROM prices; ALTER VIEW v ALTER price SET DEFAULT 5", "column price of view v", "DROP VIEW v",
		},
	} {
		do(t, address, c[0])
		before := everything(t, address)
		for _, planOnly := range []bool{true, false} {
			o := migrations.Options{DatabaseURL: address, Decimals: "signed", PlanOnly: planOnly}
			if _, err := migrations.Run(t.Context(), o); err == nil || !strings.HasSuffix(err.Error(), ":\n  "+c[1]) {
				t.Errorf("%s: %v", c[0], err)
			}
		}
		if after := everything(t, address); after != before {
			t.Errorf("%s: changed from\n%s\nto\n%s", c[0], before, after)
		}
		do(t, address, c[2])
	}
	show(t, address, "signed")
}

func decimalsPartitions(t *testing.T, address string) {
	partition(t, address)
	apply(t, address)
	insertPrice(t, address)
	do(t, address, "CREATE VIEW part AS SELECT price FROM prices_2026")
	for decimals, want := range map[string]string{"18": "3192.430000000000000000", "signed": "3192.43"} {
		show(t, address, decimals)
		if got := ask(t, address, "SELECT price FROM part"); got != want {
			t.Errorf("%s: %s", decimals, got)
		}
	}
}

func decimalsBesideNodes(t *testing.T, address string) {
	released(t, address)
	do(t, address, "CREATE VIEW latest AS SELECT * FROM prices")
	count := besideNodes(t, address, func() {
		show(t, address, "signed")
		show(t, address, "18")
	})
	if got := ask(t, address, "SELECT count(*) FROM latest"); got != fmt.Sprint(count) {
		t.Errorf("%s rows, want %d", got, count)
	}
}

func decimalsAtOnce(t *testing.T, address string) {
	released(t, address)
	insertPrice(t, address)
	do(t, address, "CREATE VIEW latest AS SELECT * FROM prices")
	var processes sync.WaitGroup
	for i := range 8 {
		o := migrations.Options{DatabaseURL: address, Decimals: []string{"signed", "18", "", "signed"}[i%4]}
		processes.Go(func() {
			if _, err := migrations.Run(t.Context(), o); err != nil {
				t.Error(err)
			}
		})
	}
	processes.Wait()
	show(t, address, "signed")
	if got := ask(t, address, "SELECT price FROM latest"); got != "3192.43" {
		t.Errorf("the view shows %s", got)
	}
}

// decimalsEditedView has an owner who changes a view while the migration waits for it.
func decimalsEditedView(t *testing.T, address string) {
	released(t, address)
	insertPrice(t, address)
	do(t, address, "CREATE VIEW latest AS SELECT price FROM prices")
	owner, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = owner.Close(t.Context()) }()
	const edit = `BEGIN; CREATE OR REPLACE VIEW latest AS SELECT price, 'edited' AS note FROM prices; GRANT SELECT ON latest TO PUBLIC`
	if _, err := owner.Exec(t.Context(), edit); err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() {
		_, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: address, Decimals: "signed"})
		done <- err
	}()
	awaitEvent(t, address, "relation", done)
	if _, err := owner.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
	const view = "SELECT concat_ws(' ', price, note, has_table_privilege('pg_monitor', 'latest', 'SELECT')) FROM latest"
	if got := ask(t, address, view); got != "3192.43 edited t" {
		t.Errorf("the view shows %s", got)
	}
}

// decimalsInterrupted ends the migration while the table is written. A check of the user's makes that slow.
func decimalsInterrupted(t *testing.T, address string) {
	released(t, address)
	do(t, address, `CREATE VIEW latest AS SELECT * FROM prices;
		ALTER TABLE prices ADD CONSTRAINT slow CHECK (price > length(pg_sleep(1)::text) - 1)`)
	for _, id := range []string{"'1'", "'2'", "'3'", "'4'"} {
		do(t, address, newRow(id))
	}
	before := everything(t, address)
	interrupt(t, migrations.Options{DatabaseURL: address, Decimals: "signed"}, migrations.Schema())
	if after := everything(t, address); after != before {
		t.Errorf("changed from\n%s\nto\n%s", before, after)
	}
	do(t, address, "ALTER TABLE prices DROP CONSTRAINT slow")
	show(t, address, "signed")
}

// decimalsNestedReader has a reader of a view of a view, who has locked the outer one and needs the inner one
// next. The migration must not hold that one while it waits: Postgres would end one of the two.
func decimalsNestedReader(t *testing.T, address string) {
	released(t, address)
	do(t, address, "CREATE VIEW below AS SELECT price FROM prices; CREATE VIEW above AS SELECT * FROM below")
	reader, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reader.Close(t.Context()) }()
	const lockOuter = "BEGIN; COMMENT ON VIEW above IS 'in use'" // LOCK would take both
	if _, err := reader.Exec(t.Context(), lockOuter); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		_, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: address, Decimals: "signed"})
		done <- err
	}()
	awaitEvent(t, address, "relation", done)
	_, err = reader.Exec(t.Context(), "SELECT FROM above; COMMIT")
	if err := errors.Join(err, <-done); err != nil {
		t.Error(err)
	}
}

// decimalsPassedRight has a right on a view that is not from its owner. Given again by the owner, it would
// outlast a REVOKE .. CASCADE of the role that passed it on.
func decimalsPassedRight(t *testing.T, address string) {
	released(t, address)
	do(t, address, `CREATE VIEW latest AS SELECT price FROM prices;
		GRANT SELECT ON latest TO pg_monitor WITH GRANT OPTION;
		SET ROLE pg_monitor;
		GRANT SELECT ON latest TO PUBLIC`)
	_, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: address, Decimals: "signed"})
	if err == nil || !strings.Contains(err.Error(), "privileges granted by pg_monitor on latest") {
		t.Errorf("Run = %v", err)
	}
}
