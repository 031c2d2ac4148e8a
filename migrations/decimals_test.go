//go:build slow

package migrations_test

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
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

// These cases convert the price columns from 18 fixed decimals to the decimals that were signed.
func TestDecimalsConversionPreservesDataAndObjects(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, test := range map[string]func(*testing.T, string){
		"fixed decimals are kept":    decimalsFixedKept,
		"same as a new table":        decimalsSameAsNew,
		"manually altered column":    decimalsAlteredManually,
		"ineffective digits check":   decimalsIneffectiveCheck,
		"copied rows":                decimalsCopied,
		"rows still verify":          decimalsRowsStillVerify,
		"digit limits":               decimalsDigitLimits,
		"views are preserved":        decimalsViews,
		"view edited while waiting":  decimalsEditedView,
		"reader of nested views":     decimalsNestedReader,
		"regranted privilege":        decimalsRegrantedPrivilege,
		"user objects are preserved": decimalsUserObjects,
		"blocking dependents":        decimalsBlockingDependents,
		"partitions":                 decimalsPartitions,
		"under live writes":          decimalsUnderLiveWrites,
		"concurrent migrations":      decimalsConcurrent,
		"interrupted":                decimalsInterrupted,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.Database(t))
		})
	}
}

// createFixed creates tables with 18 fixed decimals, and without comments, vacuum settings or the index for candles.
func createFixed(t *testing.T, address string) {
	t.Helper()
	statements, err := os.ReadFile("testdata/fixed_decimals.sql")
	if err != nil {
		t.Fatal(err)
	}
	do(t, address, string(statements))
}

const (
	fixedColumns = "ALTER price TYPE numeric(38,18), ALTER lowest TYPE numeric(38,18), " +
		"ALTER highest TYPE numeric(38,18)"
	// fixDecimals gives an existing table 18 fixed decimals.
	fixDecimals = "ALTER TABLE prices DROP CONSTRAINT IF EXISTS prices_digits, " + fixedColumns
)

// wantOnlyDecimalsChanged compares the descriptions of a schema before and after a conversion.
func wantOnlyDecimalsChanged(t *testing.T, before, after string) {
	t.Helper()
	want := strings.ReplaceAll(before, "numeric(38,18)", "numeric")
	if got := regexp.MustCompile(`prices_digitsCHECK.*\n`).ReplaceAllString(after, ""); got != want {
		t.Errorf("apart from prices_digits, the schema is\n%s\nwant\n%s", got, want)
	}
}

// convertDecimals runs --decimals signed. It checks that the plan matches what runs and changes nothing itself, and
// that another run does nothing.
func convertDecimals(t *testing.T, address string) []string {
	t.Helper()
	before := describeSchema(t, address)
	o := migrations.Options{DatabaseURL: address, Decimals: "signed", PlanOnly: true}
	plan, err := migrations.Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if after := describeSchema(t, address); after != before {
		t.Errorf("planning changed the schema from\n%s\nto\n%s", before, after)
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
		t.Errorf("a second run executed %q, %v; want nothing", again, err)
	}
	if again := apply(t, address); len(again) > 0 {
		t.Errorf("a run without --decimals executed %q, want nothing", again)
	}
	return statements
}

// prices returns the prices of the only row, as psql prints them.
func prices(t *testing.T, address string) string {
	t.Helper()
	return queryValue(t, address, "SELECT concat_ws(' ', price, lowest, highest) FROM prices")
}

// describeSchema describes everything in a database except its rows.
func describeSchema(t *testing.T, address string) string {
	t.Helper()
	return queryValue(t, address, `SELECT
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

// insertPrice inserts a row with a fractional price.
func insertPrice(t *testing.T, address string) {
	t.Helper()
	const number = "3192.43"
	do(t, address, strings.NewReplacer("'A-B', 1,", "'A-B', "+number+",", "1, 1, 4", number+", "+number+", 4").Replace(newRow("'1'")))
}

func decimalsFixedKept(t *testing.T, address string) {
	createFixed(t, address)
	before := describeSchema(t, address)
	if statements := withoutComments(apply(t, address)); len(statements) != 3 {
		t.Errorf("ran %q, want only the table price_kinds, the vacuum settings and the index for candles", statements)
	}
	do(t, address, "DROP TABLE price_kinds; DROP INDEX prices_candles; "+
		"DELETE FROM pg_description WHERE objoid IN ('prices'::regclass, 'price_store'::regclass); "+
		"ALTER TABLE prices RESET (autovacuum_vacuum_insert_scale_factor, autovacuum_vacuum_insert_threshold)")
	if after := describeSchema(t, address); after != before {
		t.Errorf("the schema changed from\n%s\nto\n%s", before, after)
	}
	migrateWithColumn(t, address, spread)
	if kind := queryValue(t, address, "SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'prices'::regclass AND attname = 'price'"); kind != "numeric(38,18)" {
		t.Errorf("adding a column changed the type of price to %s, want numeric(38,18)", kind)
	}
}

func decimalsSameAsNew(t *testing.T, address string) {
	createFixed(t, address)
	apply(t, address)
	insertPrice(t, address)
	const long = "3192.430000000000000000"
	if got := prices(t, address); got != long+" "+long+" "+long {
		t.Errorf("prices before converting = %s, want %s three times", got, long)
	}
	if statements := convertDecimals(t, address); len(statements) != 1 {
		t.Errorf("ran %q, want 1 statement", statements)
	}
	if got := prices(t, address); got != "3192.43 3192.43 3192.43" {
		t.Errorf("prices with signed decimals = %s, want 3192.43 three times", got)
	}
	fresh := describeSchema(t, address)
	do(t, address, "DROP TABLE prices, price_store")
	apply(t, address)
	if got := describeSchema(t, address); got != fresh {
		t.Errorf("a new table is\n%s\nwant it the same as a converted one:\n%s", got, fresh)
	}
}

// decimalsAlteredManually covers an owner who changed one column's type without migrate. The table gets the digits
// check, and can be converted.
func decimalsAlteredManually(t *testing.T, address string) {
	createFixed(t, address)
	apply(t, address)
	insertPrice(t, address)
	do(t, address, "ALTER TABLE prices ALTER price TYPE numeric")
	if statements := apply(t, address); len(statements) != 1 || !strings.Contains(statements[0], "prices_digits") {
		t.Errorf("ran %q, want 1 statement that adds prices_digits", statements)
	}
	convertDecimals(t, address)
	if got := prices(t, address); got != "3192.43 3192.43 3192.43" {
		t.Errorf("prices with signed decimals = %s, want 3192.43 three times", got)
	}
}

// decimalsIneffectiveCheck covers a table with 18 fixed decimals whose digits check checks nothing. Postgres rewrites
// the check that way if the owner changes the column types with SQL.
func decimalsIneffectiveCheck(t *testing.T, address string) {
	apply(t, address)
	insertPrice(t, address)
	for _, setup := range []string{
		"ALTER TABLE prices " + fixedColumns,
		fixDecimals + ", ADD CONSTRAINT prices_digits CHECK (price = price)",
	} {
		do(t, address, setup)
		convertDecimals(t, address)
		if _, err := try(t, address, "UPDATE prices SET price = 1e30"); err == nil {
			t.Errorf("%s: the converted table accepted 1e30, want the digits check to reject it", setup)
		}
	}
}

// decimalsCopied covers rows that were copied from a table with 18 fixed decimals into a new one.
func decimalsCopied(t *testing.T, address string) {
	createFixed(t, address)
	insertPrice(t, address)
	do(t, address, "ALTER TABLE prices RENAME TO older")
	do(t, address, "ALTER INDEX prices_pkey RENAME TO a; ALTER INDEX prices_pair RENAME TO b; "+
		"ALTER INDEX prices_round_time RENAME TO c; ALTER INDEX prices_created_time RENAME TO d")
	apply(t, address)
	do(t, address, "INSERT INTO prices SELECT * FROM older")
	convertDecimals(t, address)
	if got := prices(t, address); got != "3192.43 3192.43 3192.43" {
		t.Errorf("prices with signed decimals = %s, want 3192.43 three times", got)
	}
}

// decimalsRowsStillVerify checks that signed rows with extreme prices read back unchanged after the conversion.
func decimalsRowsStillVerify(t *testing.T, address string) {
	createFixed(t, address)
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
			t.Fatalf("got %d rows and %d unreadable ones, %v; want %d and 0", len(page.Rows), page.Junk, err, len(signed))
		}
		isMember := func(a signing.Address) bool { return slices.Contains(network.Roster, a) }
		verifier := consensus.NewVerifier(isMember, network.Quorum)
		for i := range page.Rows {
			if err := verifier.Verify(&page.Rows[i]); err != nil {
				t.Errorf("row %d: Verify = %v, want nil", i, err)
			}
		}
		return page.Rows
	}
	insert()
	before := read()
	convertDecimals(t, address)
	if after := read(); !reflect.DeepEqual(after, before) {
		t.Errorf("the rows changed from\n%v\nto\n%v", before, after)
	}
	insert() // as a node that keeps running would
	read()
}

// decimalsDigitLimits checks that the columns reject numbers that no node writes.
func decimalsDigitLimits(t *testing.T, address string) {
	apply(t, address)
	insert(t, address)
	for _, number := range []string{
		"1e20", "'Infinity'", "1e100000", "0.1234567890123456789", "round(1, 19)", "round(1, 10000)",
	} {
		for _, column := range []string{"price", "lowest", "highest"} {
			if _, err := try(t, address, "UPDATE prices SET "+column+" = "+number); err == nil {
				t.Errorf("column %s accepted %s, want an error", column, number)
			}
		}
	}
	do(t, address, "UPDATE prices SET price = 99999999999999999999.999999999999999999, lowest = 1e-18, highest = round(1, 18)")
}

// decimalsViews checks that typical views survive, with their owners, privileges and comments.
func decimalsViews(t *testing.T, address string) {
	createFixed(t, address)
	apply(t, address)
	insertPrice(t, address)
	suffix := strings.TrimPrefix(queryValue(t, address, "SELECT current_database()"), "gossip_price_test_")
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
	const checked = "SELECT relacl::text || pg_get_viewdef(oid) FROM pg_class WHERE relname = 'checked'"
	before := describeSchema(t, address) + queryValue(t, address, checked)
	convertDecimals(t, address)
	const shown = `SELECT concat_ws(' ', price, "the price", highest) FROM both_views`
	if got, want := queryValue(t, address, shown), "3192.43 2873.187 3192.43"; got != want {
		t.Errorf("the view shows %s, want %s", got, want)
	}
	wantOnlyDecimalsChanged(t, before, describeSchema(t, address)+queryValue(t, address, checked))
}

// decimalsUserObjects covers the objects that Postgres carries over by itself.
func decimalsUserObjects(t *testing.T, address string) {
	createFixed(t, address)
	apply(t, address)
	insertPrice(t, address)
	do(t, address, `
		CREATE INDEX mine ON prices (price) WHERE lowest > 1; CREATE INDEX mine_too ON prices ((price * 2)); COMMENT ON INDEX mine IS 'mine';
		CREATE STATISTICS my_statistics ON price, lowest FROM prices;
		ALTER TABLE prices ADD note text DEFAULT 'x', ADD CONSTRAINT my_check CHECK (price < 1000000);
		COMMENT ON COLUMN prices.price IS 'mine';
		CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
		CREATE TRIGGER watch BEFORE INSERT OR UPDATE ON prices FOR EACH ROW EXECUTE FUNCTION nothing();
		ALTER TABLE prices DISABLE TRIGGER watch`)
	before := describeSchema(t, address)
	convertDecimals(t, address)
	if _, err := try(t, address, "UPDATE prices SET price = 2000000"); err == nil {
		t.Error("the table accepted 2000000, want the user's check to reject it")
	}
	wantOnlyDecimalsChanged(t, before, describeSchema(t, address))
}

// decimalsBlockingDependents covers objects that depend on the column type and can't be carried over. The error names
// each one, and nothing changes.
func decimalsBlockingDependents(t *testing.T, address string) {
	createFixed(t, address)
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
		before := describeSchema(t, address)
		for _, planOnly := range []bool{true, false} {
			o := migrations.Options{DatabaseURL: address, Decimals: "signed", PlanOnly: planOnly}
			if _, err := migrations.Run(t.Context(), o); err == nil || !strings.HasSuffix(err.Error(), ":\n  "+c[1]) {
				t.Errorf("%s: Run = %v, want an error that names only %s", c[0], err, c[1])
			}
		}
		if after := describeSchema(t, address); after != before {
			t.Errorf("%s: the schema changed from\n%s\nto\n%s", c[0], before, after)
		}
		do(t, address, c[2])
	}
	convertDecimals(t, address)
}

func decimalsPartitions(t *testing.T, address string) {
	partition(t, address)
	apply(t, address)
	insertPrice(t, address)
	do(t, address, fixDecimals+"; CREATE VIEW part AS SELECT price FROM prices_2026")
	convertDecimals(t, address)
	if got := queryValue(t, address, "SELECT price FROM part"); got != "3192.43" {
		t.Errorf("the view shows %s, want 3192.43", got)
	}
}

func decimalsUnderLiveWrites(t *testing.T, address string) {
	createFixed(t, address)
	do(t, address, "CREATE VIEW latest AS SELECT * FROM prices")
	count := underLiveWrites(t, address, func() { convertDecimals(t, address) })
	if got := queryValue(t, address, "SELECT count(*) FROM latest"); got != fmt.Sprint(count) {
		t.Errorf("%s rows, want %d", got, count)
	}
}

func decimalsConcurrent(t *testing.T, address string) {
	createFixed(t, address)
	insertPrice(t, address)
	do(t, address, "CREATE VIEW latest AS SELECT * FROM prices")
	var processes sync.WaitGroup
	for i := range 8 {
		o := migrations.Options{DatabaseURL: address, Decimals: []string{"signed", "signed", "", "signed"}[i%4]}
		processes.Go(func() {
			if _, err := migrations.Run(t.Context(), o); err != nil {
				t.Errorf("concurrent Run = %v, want nil", err)
			}
		})
	}
	processes.Wait()
	convertDecimals(t, address)
	if got := queryValue(t, address, "SELECT price FROM latest"); got != "3192.43" {
		t.Errorf("the view shows %s, want 3192.43", got)
	}
}

// decimalsEditedView covers an owner who changes a view while the migration waits for its lock.
func decimalsEditedView(t *testing.T, address string) {
	createFixed(t, address)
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
		t.Errorf("Run = %v, want nil", err)
	}
	const view = "SELECT concat_ws(' ', price, note, has_table_privilege('pg_monitor', 'latest', 'SELECT')) FROM latest"
	if got := queryValue(t, address, view); got != "3192.43 edited t" {
		t.Errorf("the view shows %s, want 3192.43 edited t", got)
	}
}

// decimalsInterrupted cancels the migration during the table rewrite, which a check constraint slows down.
func decimalsInterrupted(t *testing.T, address string) {
	createFixed(t, address)
	do(t, address, `CREATE VIEW latest AS SELECT * FROM prices;
		ALTER TABLE prices ADD CONSTRAINT slow CHECK (price > length(pg_sleep(1)::text) - 1)`)
	for _, id := range []string{"'1'", "'2'", "'3'", "'4'"} {
		do(t, address, newRow(id))
	}
	before := describeSchema(t, address)
	interrupt(t, migrations.Options{DatabaseURL: address, Decimals: "signed"}, migrations.Schema())
	if after := describeSchema(t, address); after != before {
		t.Errorf("the schema changed from\n%s\nto\n%s", before, after)
	}
	do(t, address, "ALTER TABLE prices DROP CONSTRAINT slow")
	convertDecimals(t, address)
}

// decimalsNestedReader covers a reader that has locked an outer view and needs the inner one next. The migration must
// not hold the inner view's lock while it waits, or the two would deadlock.
func decimalsNestedReader(t *testing.T, address string) {
	createFixed(t, address)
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
		t.Errorf("got %v, want both the reader and the migration to succeed", err)
	}
}

// decimalsRegrantedPrivilege covers a privilege on a view that its owner didn't grant. If the owner granted it again,
// it would outlast a REVOKE ... CASCADE from the original grantor.
func decimalsRegrantedPrivilege(t *testing.T, address string) {
	createFixed(t, address)
	do(t, address, `CREATE VIEW latest AS SELECT price FROM prices;
		GRANT SELECT ON latest TO pg_monitor WITH GRANT OPTION;
		SET ROLE pg_monitor;
		GRANT SELECT ON latest TO PUBLIC`)
	_, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: address, Decimals: "signed"})
	if err == nil || !strings.Contains(err.Error(), "privileges granted by pg_monitor on latest") {
		t.Errorf("Run = %v, want an error that names pg_monitor and latest", err)
	}
}
