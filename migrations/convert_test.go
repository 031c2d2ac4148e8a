//go:build slow

package migrations_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// attachment is an object or a setting that a user can attach to the table, its indexes or its views.
type attachment struct {
	since  int    // the first Postgres version that has it
	add    string // SQL
	name   string // how the error names it; empty if every conversion must preserve it
	remove string // SQL
}

// attachments covers each catalog that can refer to a table, and each setting of ALTER TABLE, ALTER INDEX and ALTER
// VIEW. The view shown, the function nothing and the tablespace large already exist.
func attachments() []attachment {
	return []attachment{
		// Columns, constraints and indexes.
		{add: `ALTER TABLE prices ADD gone int, ADD note text COLLATE "C" DEFAULT 'none', ADD n int NOT NULL DEFAULT 1`},
		{add: "ALTER TABLE prices ADD memo text[]; CREATE INDEX by_tags ON prices (memo); ALTER TABLE prices RENAME memo TO tags"},
		{add: "ALTER TABLE prices DROP gone, ADD twice int GENERATED ALWAYS AS (2 * observers) STORED"},
		{since: 18, add: "ALTER TABLE prices ADD half int GENERATED ALWAYS AS (observers / 2) VIRTUAL"},
		{add: "ALTER TABLE prices ALTER sign_data SET STORAGE EXTERNAL, ADD CONSTRAINT few CHECK (observers < 100)"},
		{since: 14, add: "ALTER TABLE prices ALTER proof SET COMPRESSION pglz"},
		{add: "ALTER TABLE prices ADD CONSTRAINT once UNIQUE (network, pair, round_time)"},
		{add: "CREATE TABLE pairs (pair text PRIMARY KEY); INSERT INTO pairs VALUES ('A-B')"},
		{add: "ALTER TABLE prices ADD FOREIGN KEY (pair) REFERENCES pairs ON DELETE CASCADE DEFERRABLE"},
		{add: "CREATE INDEX by_price ON prices (price DESC) INCLUDE (pair) WITH (fillfactor = 80) WHERE price > 1"},
		{add: "CREATE INDEX by_signer ON prices USING hash (lower(first_signer)) TABLESPACE large"},
		{add: "ALTER TABLE prices SET TABLESPACE large; ALTER INDEX prices_pkey SET TABLESPACE large"},
		{add: "CREATE STATISTICS spread ON lowest, highest FROM prices; ALTER STATISTICS spread OWNER TO postgres"},
		{0, "ALTER TABLE prices ADD i int GENERATED ALWAYS AS IDENTITY", "sequence prices_i_seq", "ALTER TABLE prices DROP i"},
		{0, "ALTER TABLE prices ADD s serial", "sequence prices_s_seq", "ALTER TABLE prices DROP s"},
		{0, "CREATE UNIQUE INDEX single ON prices (proof)", "index single", "DROP INDEX single"},
		{0, "ALTER TABLE prices ADD CONSTRAINT apart EXCLUDE (note WITH =)", "apart", "ALTER TABLE prices DROP CONSTRAINT apart"},
		{
			0, "ALTER TABLE prices ADD CONSTRAINT here CHECK (n > 0) NO INHERIT",
			"constraint here", "ALTER TABLE prices DROP CONSTRAINT here",
		},
		// Settings.
		{add: "ALTER TABLE prices SET (autovacuum_vacuum_scale_factor = 0.01), ALTER pair SET STATISTICS 500"},
		{0, "ALTER TABLE prices SET (toast.vacuum_truncate = off)", "vacuum_truncate=off", "ALTER TABLE prices RESET (toast.vacuum_truncate)"},
		{0, "ALTER INDEX prices_pkey SET (fillfactor = 50)", "on index prices_pkey", "ALTER INDEX prices_pkey RESET (fillfactor)"},
		{0, "ALTER TABLE prices REPLICA IDENTITY FULL", "REPLICA IDENTITY", "ALTER TABLE prices REPLICA IDENTITY DEFAULT"},
		{0, "ALTER TABLE prices CLUSTER ON prices_pair", "CLUSTER ON", "ALTER TABLE prices SET WITHOUT CLUSTER"},
		{0, "ALTER TABLE prices ALTER pair SET (n_distinct = 7)", "n_distinct=7", "ALTER TABLE prices ALTER pair RESET (n_distinct)"},
		{0, "ALTER STATISTICS spread SET STATISTICS 300", "on statistics object spread", "ALTER STATISTICS spread SET STATISTICS -1"},
		{
			0, "CREATE INDEX doubled ON prices ((2 * price)); ALTER INDEX doubled ALTER 1 SET STATISTICS 400",
			"STATISTICS = 400", "DROP INDEX doubled",
		},
		{0, "ALTER TABLE prices ALTER price SET STORAGE EXTERNAL", "on column price of table prices", "ALTER TABLE prices ALTER price SET STORAGE MAIN"},
		{
			15, "CREATE ACCESS METHOD other TYPE TABLE HANDLER heap_tableam_handler; ALTER TABLE prices SET ACCESS METHOD other",
			"access method other", "ALTER TABLE prices SET ACCESS METHOD heap",
		},
		{ // no label provider ships with Postgres, except for SELinux
			0, "INSERT INTO pg_seclabel VALUES ('prices'::regclass, 'pg_class'::regclass, 2, 'anon', 'MASKED')",
			"MASKED", "DELETE FROM pg_seclabel",
		},
		{0, "ALTER EXTENSION plpgsql ADD VIEW shown", "extension plpgsql requires it", "ALTER EXTENSION plpgsql DROP VIEW shown"},
		{0, "ALTER INDEX by_price DEPENDS ON EXTENSION plpgsql", "on index by_price", "ALTER INDEX by_price NO DEPENDS ON EXTENSION plpgsql"},
		{0, "CREATE TABLE base (); ALTER TABLE prices INHERIT base", "table base", "ALTER TABLE prices NO INHERIT base"},
		{
			0, "CREATE INDEX failed ON prices (note); UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'failed'::regclass",
			"index failed", "DROP INDEX failed",
		},
		// Triggers, rules, policies, privileges and comments.
		{add: "CREATE TRIGGER watch BEFORE UPDATE OF note ON prices FOR EACH ROW WHEN (new.n > 0) EXECUTE FUNCTION nothing()"},
		{add: "CREATE TRIGGER batch AFTER INSERT ON prices REFERENCING NEW TABLE added EXECUTE FUNCTION nothing()"},
		{add: "CREATE CONSTRAINT TRIGGER late AFTER DELETE ON prices INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION nothing()"},
		{add: "ALTER TABLE prices DISABLE TRIGGER batch, ENABLE ALWAYS TRIGGER watch"},
		{0, "CREATE RULE keep AS ON DELETE TO prices DO INSTEAD NOTHING", "rule keep", "DROP RULE keep ON prices"},
		{add: "CREATE POLICY tenant ON prices AS RESTRICTIVE TO pg_monitor USING (network = 'n') WITH CHECK (n > 0)"},
		{add: "CREATE POLICY everyone ON prices USING (true); ALTER TABLE prices ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY"},
		{add: "GRANT SELECT, UPDATE (note) ON prices TO pg_monitor WITH GRANT OPTION; GRANT SELECT (pair) ON shown TO PUBLIC"},
		{add: "ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO pg_signal_backend"},
		{
			0, "SET ROLE pg_monitor; GRANT SELECT ON prices TO PUBLIC",
			"privileges granted by pg_monitor", "SET ROLE pg_monitor; REVOKE SELECT ON prices FROM PUBLIC",
		},
		{0, "REVOKE USAGE ON TYPE prices FROM PUBLIC", "on type prices", "UPDATE pg_type SET typacl = NULL WHERE typname = 'prices'"},
		{add: `COMMENT ON TABLE prices IS 'a'; COMMENT ON COLUMN prices.note IS 'b'; COMMENT ON INDEX by_price IS 'c';
			COMMENT ON CONSTRAINT once ON prices IS 'd'; COMMENT ON CONSTRAINT few ON prices IS 'e';
			COMMENT ON TRIGGER watch ON prices IS 'f'; COMMENT ON POLICY tenant ON prices IS 'g';
			COMMENT ON STATISTICS spread IS 'h'; COMMENT ON VIEW shown IS 'i'; COMMENT ON COLUMN shown.pair IS 'j'`},
		// Views.
		{add: "CREATE TRIGGER hide INSTEAD OF DELETE ON shown FOR EACH ROW EXECUTE FUNCTION nothing()"},
		{add: "CREATE VIEW large WITH (security_barrier) AS SELECT id, price FROM prices WHERE price > 9 WITH LOCAL CHECK OPTION"},
		{add: "CREATE VIEW grouped AS SELECT pair, array_agg(p) FROM prices p GROUP BY pair"},
		{add: "CREATE SCHEMA apart; CREATE VIEW apart.shown AS TABLE shown; ALTER VIEW apart.shown OWNER TO pg_monitor"},
		{0, "ALTER VIEW shown ALTER pair SET DEFAULT 'A-B'", "column pair of view shown", "ALTER VIEW shown ALTER pair DROP DEFAULT"},
		{0, "CREATE RULE skip AS ON INSERT TO shown DO INSTEAD NOTHING", "rule skip", "DROP RULE skip ON shown"},
		{0, "CREATE MATERIALIZED VIEW daily AS TABLE shown", "materialized view daily", "DROP MATERIALIZED VIEW daily"},
		// Objects that use the table.
		{0, "CREATE TABLE trades (id text REFERENCES prices)", "trades_id_fkey", "DROP TABLE trades"},
		{0, "CREATE TABLE chunk () INHERITS (prices)", "table chunk", "DROP TABLE chunk"},
		{0, "CREATE TABLE batches (list shown[])", "column list of table batches", "DROP TABLE batches"},
		{0, "CREATE FUNCTION list() RETURNS SETOF prices LANGUAGE sql AS 'TABLE prices'", "function list()", "DROP FUNCTION list"},
		{14, "CREATE FUNCTION top() RETURNS numeric RETURN (SELECT max(price) FROM prices)", "function top()", "DROP FUNCTION top"},
		{0, "CREATE POLICY priced ON pairs USING (pair IN (SELECT pair FROM prices))", "policy priced", "DROP POLICY priced ON pairs"},
		// Logical replication.
		{add: "CREATE PUBLICATION feed FOR TABLE prices WITH (publish = 'insert', publish_via_partition_root)"},
		{0, "CREATE PUBLICATION whole FOR ALL TABLES", "PUBLICATION whole", "ALTER PUBLICATION whole SET (publish_via_partition_root)"},
		{
			15, "CREATE PUBLICATION part FOR TABLE prices (id, pair) WHERE (pair = 'A-B') WITH (publish_via_partition_root)",
			"publication part", "ALTER PUBLICATION part DROP TABLE prices",
		},
		{ // subscribing for real would need a publisher
			0, `CREATE SUBSCRIPTION upstream CONNECTION 'dbname=none' PUBLICATION feed WITH (connect = false, slot_name = NONE);
				INSERT INTO pg_subscription_rel SELECT oid, 'prices'::regclass, 'r' FROM pg_subscription`,
			"subscription upstream", "DROP SUBSCRIPTION upstream",
		},
	}
}

// The owner attaches everything at once, and removes only what an error names, until the conversion succeeds.
// pg_dump independently confirms that the rest survives, and that a failed conversion changes nothing.
func TestConversionPreservesOrNamesEveryAttachment(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]migrations.Options{
		"partition": {Partition: true}, "decimals": {Decimals: "signed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			admin, node := postgrestest.Start(t).NodeDatabase(t)
			o.DatabaseURL = admin
			owner := ordinaryOwner(t, admin, node)
			apply(t, owner)
			if o.Decimals != "" {
				do(t, owner, fixDecimals)
			}
			remaining := attachEverything(t, admin, owner)
			for {
				before := dumpedLines(t, admin)
				_, err := migrations.Run(t.Context(), o)
				after := dumpedLines(t, admin)
				if err == nil {
					checkSurvived(t, before, after)
					break
				}
				t.Log(err)
				if !slices.Equal(before, after) {
					t.Fatal("the failed conversion changed the schema")
				}
				count := len(remaining)
				remaining = slices.DeleteFunc(remaining, func(a attachment) bool {
					named := a.name != "" && strings.Contains(err.Error(), a.name)
					if named {
						do(t, admin, a.remove)
					}
					return named
				})
				if len(remaining) == count {
					t.Fatalf("got %v, want an error that names one of the remaining attachments", err)
				}
			}
			const misplaced = `SELECT count(*) FROM prices p JOIN pg_class ON pg_class.oid = p.tableoid WHERE reltablespace = 0`
			if rows, moved := queryValue(t, admin, "SELECT count(*) FROM shown"), queryValue(t, admin, misplaced); rows != "1" || moved != "0" {
				t.Errorf("%s rows, of which %s left the tablespace; want 1 and 0", rows, moved)
			}
		})
	}
}

// pg_upgrade keeps the oids of tables but renumbers their constraints, so the same number can identify both.
func TestConversionToleratesEqualOIDs(t *testing.T) {
	t.Parallel()
	owner := postgrestest.Start(t).Database(t)
	apply(t, owner)
	do(t, owner, `UPDATE pg_depend SET objid = 'price_store'::regclass WHERE classid = 'pg_constraint'::regclass
			AND objid = (SELECT oid FROM pg_constraint WHERE conname = 'prices_proof_array');
		UPDATE pg_constraint SET oid = 'price_store'::regclass WHERE conname = 'prices_proof_array'`)
	partitionByMonth(t, owner, "")
}

// Some servers stamp each column with an option that changes with it. The update imitates that on the others.
func TestConversionIgnoresColumnStamps(t *testing.T) {
	t.Parallel()
	owner := postgrestest.Start(t).Database(t)
	apply(t, owner)
	do(t, owner, "UPDATE pg_attribute SET attoptions = '{pg_attver=1}' WHERE attrelid = 'prices'::regclass AND attname = 'price'")
	partitionByMonth(t, owner, "")
}

// Changing the decimals rebuilds an index on price, and Postgres names its parts after their partitions.
func TestDecimalsLeavePartitionsAlone(t *testing.T) {
	t.Parallel()
	owner := postgrestest.Start(t).Database(t)
	partitionByMonth(t, owner, "")
	do(t, owner, fixDecimals+"; CREATE INDEX ON prices (price); ALTER TABLE "+monthName(0)+" RENAME TO recent; "+
		"GRANT SELECT, DELETE ON ALL TABLES IN SCHEMA public TO pg_monitor")
	convertDecimals(t, owner)
	if queryValue(t, owner, "SELECT has_table_privilege('pg_monitor', 'recent', 'DELETE')") != "t" {
		t.Error("a privilege that the parent table also grants was revoked")
	}
	do(t, owner, fixDecimals+"; ALTER INDEX recent_price_idx RENAME TO mine; ALTER TABLE recent CLUSTER ON mine")
	_, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, Decimals: "signed"})
	if want := "CLUSTER ON = true on index mine"; !strings.HasSuffix(fmt.Sprint(err), ":\n  "+want) {
		t.Errorf("got %v, want an error that names only %s", err, want)
	}
}

// These settings conflict with some of the attachments, so each gets a table of its own.
func TestPartitioningNamesRemainingSettings(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for setting, want := range map[string]string{
		"ALTER TABLE prices SET UNLOGGED":                             "relpersistence",
		"ALTER TABLE prices REPLICA IDENTITY USING INDEX prices_pkey": "REPLICA IDENTITY = true on index prices_pkey",
		`DO $$ BEGIN EXECUTE format('CREATE TYPE shape AS (%s)', (SELECT string_agg(attname || ' ' || format_type(atttypid,
			atttypmod), ', ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = 'prices'::regclass AND attnum > 0)); END $$;
			ALTER TABLE prices OF shape`: "type shape",
	} {
		owner := server.Database(t)
		apply(t, owner)
		do(t, owner, setting)
		_, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, Partition: true})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("after %s: got %v, want an error that names %s", setting, err, want)
		}
	}
}

// The owner's role has short timeouts, and a check constraint slows down the copy.
func TestConversionOutlastsRoleTimeouts(t *testing.T) {
	t.Parallel()
	owner := postgrestest.Start(t).Database(t)
	apply(t, owner)
	insertPrice(t, owner)
	do(t, owner, `ALTER TABLE prices ADD CHECK (length(pg_sleep(3)::text) = 0) NOT VALID;
		DO $$ DECLARE setting text; BEGIN
			FOR setting IN SELECT name FROM pg_settings WHERE name IN ('statement_timeout', 'transaction_timeout') LOOP
				EXECUTE format('ALTER ROLE CURRENT_USER SET %s = 2000', setting);
			END LOOP;
		END $$`)
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, Partition: true}); err != nil {
		t.Errorf("Run = %v, want nil", err)
	}
}

// attachEverything adds the attachments that the server supports to the table of owner, and returns them.
func attachEverything(t *testing.T, admin, owner string) []attachment {
	t.Helper()
	insertPrice(t, owner)
	directory := queryValue(t, admin, "SHOW unix_socket_directories") + "/" + rand.Text()
	do(t, admin, "COPY (SELECT WHERE false) TO PROGRAM 'mkdir "+directory+"'")
	do(t, admin, "CREATE TABLESPACE large OWNER "+user(t, owner)+" LOCATION '"+directory+"'")
	do(t, owner, `CREATE VIEW shown AS SELECT id, pair, price FROM prices;
		CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'`)
	version, _ := strconv.Atoi(queryValue(t, admin, "SELECT current_setting('server_version_num')::int / 10000"))
	supported := slices.DeleteFunc(attachments(), func(a attachment) bool { return a.since > version })
	for _, a := range supported {
		do(t, admin, a.add)
	}
	return supported
}

// expectedChanges matches the parts of a dump that the conversions are meant to change, and its comments.
var expectedChanges = regexp.MustCompile(`(?m)ONLY |\(38,18\)|.*prices_digits.*|[),;]+$|^(--|\\).*|^SET .*`)

// dumpedLines returns the lines of a schema dump, without the expected changes.
func dumpedLines(t *testing.T, address string) []string {
	t.Helper()
	dump := strings.ReplaceAll(postgrestest.DumpSchema(t, address), "(id, round_time)", "(id)")
	return strings.Split(expectedChanges.ReplaceAllString(dump, ""), "\n")
}

func checkSurvived(t *testing.T, before, after []string) {
	t.Helper()
	for _, line := range before {
		if !slices.Contains(after, line) {
			t.Errorf("the conversion lost: %s", line)
		}
	}
	for _, line := range after {
		if strings.HasPrefix(line, "GRANT") && strings.Contains(line, " ON TABLE ") && !slices.Contains(before, line) {
			t.Errorf("the conversion added a privilege: %s", line)
		}
	}
}

// Another session has read the table and its view, and has an insert in progress. Any lock that would block readers
// or writers would have to wait for that session.
func TestPlanTakesNoBlockingLock(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	stray := strings.Replace(newRow("'stray'"), "now()", "'2025-05-05'", 1)
	for name, c := range map[string]struct {
		partitioned bool
		setup       string
		options     migrations.Options
		want        string
	}{
		"partition":  {options: migrations.Options{Partition: true}, want: "PARTITION BY"},
		"decimals":   {setup: fixDecimals, options: migrations.Options{Decimals: "signed"}, want: "trim_scale"},
		"repair":     {true, stray, migrations.Options{Partition: true}, "DETACH PARTITION"},
		"index":      {setup: "DROP INDEX prices_pair", want: "CREATE INDEX"},
		"constraint": {setup: "ALTER TABLE prices DROP CONSTRAINT prices_length", want: "ADD CONSTRAINT"},
		"column":     {setup: "ALTER TABLE prices DROP created_time", want: "ADD COLUMN"},
		"policy":     {setup: "ALTER TABLE prices ENABLE ROW LEVEL SECURITY", want: "CREATE POLICY"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner, node := server.NodeDatabase(t)
			migrate(t, owner, node)
			if c.partitioned {
				partitionByMonth(t, owner, node)
			}
			do(t, owner, c.setup+"; CREATE VIEW latest AS TABLE prices")
			other, err := pgx.Connect(t.Context(), owner)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = other.Close(t.Context()) }()
			if _, err := other.Exec(t.Context(), "BEGIN; TABLE latest; "+newRow("'new'")); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			c.options.DatabaseURL, c.options.NodeURL, c.options.PlanOnly = owner, node, true
			if plan, err := migrations.Run(ctx, c.options); err != nil || !strings.Contains(fmt.Sprint(plan), c.want) {
				t.Errorf("planned %q (error: %v), want %s", plan, err, c.want)
			}
		})
	}
}
