//go:build slow

package migrations_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// editedSchema returns schema.hcl with additions that Postgres spells differently. A semicolon stands for a newline.
func editedSchema() string {
	const inPrices = `
		index "eth" {;columns = [column.round_time];where = "pair = 'ETH-USD'";comment = "Ether's rounds";}
		index "base" {;on {;expr = "split_part(pair, '-', 1)";ops = text_pattern_ops;};}
		index "bare" {;on {;expr = "pair";desc = true;nulls_last = true;};on {;expr = "id COLLATE \"C\"";};}
		index "ordered" {;on {;column = column.pair;nulls_first = true;ops = text_ops;};}
		index "ranges" {;type = BRIN;columns = [column.round_time];page_per_range = 16;}
		index "signers" {;type = GIN;on {;column = column.sign_data;ops = jsonb_path_ops;};}
		index "a_name_that_is_longer_than_the_sixty_three_bytes_that_postgres_keeps" {;columns = [column.pair];}
		index "one" {;unique = true;columns = [column.id, column.round_time];where = "kind in ('a', 'b')";}
		unique "once" {;columns = [column.round_time, column.id];}
		check "few" {;expr = "observers between 0 and 99 and kind in ('a', 'b') and price < 1e19";}
		check {;expr = "network != ''";}
		column "expires" {;type = timestamptz;default = sql("now() + interval '1 hour'");}
		column "token" {;type = text;default = sql("md5(random()::text)");}
		column "extra" {;type = json;default = sql("json_build_object('a',1)");}
		column "labels" {;type = jsonb;default = "{\"a\":1}";}
		column "kind" {;type = varchar(8);default = "a";}
		column "wait" {;type = interval;default = "90 minutes";}
		column "weight" {;type = decimal(5);default = -1;}
		column "ratio" {;type = float(10);default = 1.5;}
		column "counts" {;type = sql("int4[][]");null = true;default = sql("NULL");}
		column "code" {;type = sql("nchar(3)");null = true;}
		column "twice" {;type = int8;as = "observers*2";}`
	const ownTable = `table "Notes" {
		schema = schema.public
		column "n" {;type = sql("serial8");}
		column "m" {;type = int;identity {;generated = BY_DEFAULT;};}
		column "store" {;type = bool;null = true;}
		column "Size" {;type = int;as = "m+1";comment = "'Quoted' \\ text";}
		primary_key {;columns = [column.n, column.store];}
		foreign_key "of" {;columns = [column.store];ref_columns = [table.price_store.column.single];on_delete = CASCADE;}
		index "late" {;columns = [column.n];where = "m>5";}
	}
	table "events" {
		schema = schema.public
		column "name" {;type = text;}
		partition {;type = LIST;by {;expr = "LEFT(name,1)";};}
	}`
	lines := strings.NewReplacer(";", "\n")
	return withColumn(lines.Replace(inPrices)+spread) + lines.Replace(ownTable)
}

// runSchema runs a migration that must succeed.
func runSchema(t *testing.T, o migrations.Options, schema string) (statements, warnings []string) {
	t.Helper()
	o.OnNote = func(text string) {
		if strings.HasPrefix(text, "warning:") || strings.HasPrefix(text, "note:") {
			t.Errorf("OnNote got %q, want no prefix, because callers add their own", text)
		}
		if !strings.Contains(text, "pg_dump") { // partitioning always gives advice on backups
			warnings = append(warnings, text)
		}
	}
	statements, err := migrations.RunSchema(t.Context(), o, schema)
	if err != nil {
		t.Fatal(err)
	}
	return statements, warnings
}

// wantSettled checks that a migration has nothing to do or to warn about.
func wantSettled(t *testing.T, address, schema string) {
	t.Helper()
	if ran, warnings := runSchema(t, migrations.Options{DatabaseURL: address}, schema); len(ran)+len(warnings) > 0 {
		t.Errorf("ran %q and warned %q, want neither", ran, warnings)
	}
}

func TestMigrateAcceptsWhatItApplied(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for _, start := range []string{"empty", "fixed decimals", "large and partitioned", "pooler"} {
		t.Run(start, func(t *testing.T) {
			t.Parallel()
			address := server.Database(t)
			switch start {
			case "fixed decimals":
				createFixed(t, address)
			case "large and partitioned":
				address, _ = largeUnindexedTable(t, server, true)
			case "pooler":
				address = server.Bouncer(t).Through(t, address)
			}
			for _, o := range []migrations.Options{{}, {Decimals: "signed"}, {Partition: true}, {Decimals: "signed"}} {
				o.DatabaseURL = address
				if o.Decimals != "" || o.Partition {
					do(t, address, fixDecimals)
				}
				if _, warnings := runSchema(t, o, editedSchema()); len(warnings) > 0 {
					t.Errorf("%+v: warned %q, want no warning", o, warnings)
				}
				wantSettled(t, address, editedSchema())
			}
			const uncommented = `SELECT count(*) FROM pg_attribute WHERE attrelid = 'prices'::regclass
				AND attname = ANY ('{` + filled + `, created_time}')
				AND col_description(attrelid, attnum) || col_description(attrelid, 0) IS NULL`
			if n := queryValue(t, address, uncommented); n != "0" {
				t.Errorf("the table or %s of its columns have no comment", n)
			}
		})
	}
}

func TestIgnoredEditWarnsWithItsFix(t *testing.T) {
	t.Parallel()
	o := migrations.Options{DatabaseURL: postgrestest.Start(t).Database(t)}
	schema := editedSchema()
	runSchema(t, o, schema)
	for _, edit := range []struct{ object, from, to string }{
		{"eth", "'ETH-USD'", "'BTC-USD'"},
		{"base", "'-', 1", "'-', 2"},
		{"prices_created_time", "[column.created_time, column.id]", "[column.created_time]"},
		{"once", "[column.round_time, column.id]", "[column.round_time, column.id, column.pair]"},
		{"prices_length", "16384", "32768"},
		{"expires", "now() + interval '1 hour'", "now() + interval '2 hours'"},
		{"created_time", `sql("now()")`, `sql("clock_timestamp()")`},
		{"weight", "decimal(5)", "decimal(6)"},
		{"twice", "observers*2", "observers*3"},
		{"spread", "highest - lowest", "highest - price"},
		{"Notes", "CASCADE", "RESTRICT"},
		{"prices", "[column.id]", "[column.id, column.pair]"},
	} {
		schema = strings.ReplaceAll(schema, edit.from, edit.to)
		ran, warnings := runSchema(t, o, schema)
		if len(ran) > 0 || len(warnings) != 1 || !strings.Contains(warnings[0], edit.object) {
			t.Fatalf("%+v: ran %q and warned %q, want only a warning that names the object", edit, ran, warnings)
		}
		_, fix, _ := strings.Cut(warnings[0], "\n")
		do(t, o.DatabaseURL, fix)
		runSchema(t, o, schema)
		wantSettled(t, o.DatabaseURL, schema)
	}
}

// Atlas doesn't see a check that uses no column, so the next migration would fail to add it again.
func TestUnrepeatableMigrationIsRolledBack(t *testing.T) {
	t.Parallel()
	o := migrations.Options{DatabaseURL: postgrestest.Start(t).Database(t)}
	apply(t, o.DatabaseURL)
	_, err := migrations.RunSchema(t.Context(), o, withColumn(`check "constant" { expr = "1 < 2" }`))
	n := queryValue(t, o.DatabaseURL, "SELECT count(*) FROM pg_constraint WHERE conname = 'constant'")
	if !strings.Contains(fmt.Sprint(err), "constant") || n != "0" {
		t.Errorf("got %v and %s constraints, want an error that names the check, and none", err, n)
	}
}

func TestCommentIsAddedButNeverReplaced(t *testing.T) {
	t.Parallel()
	o := migrations.Options{DatabaseURL: postgrestest.Start(t).Database(t)}
	createFixed(t, o.DatabaseURL)
	do(t, o.DatabaseURL, "ALTER TABLE prices ADD note text")
	for _, step := range []struct {
		byOperator, inSchema, want string
		warnings                   int
	}{
		{"'mine'", "", "mine", 0},
		{"", "first", "mine", 1},
		{"NULL", "first", "first", 0},
		{"", "second", "first", 1},
		{"", "second", "first", 1},
		{"'second'", "second", "second", 0},
	} {
		if step.byOperator != "" {
			do(t, o.DatabaseURL, "COMMENT ON COLUMN prices.note IS "+step.byOperator)
		}
		schema := withColumn(fmt.Sprintf("column \"note\" {\ntype = text\nnull = true\ncomment = %q\n}", step.inSchema))
		plan, _ := runSchema(t, migrations.Options{DatabaseURL: o.DatabaseURL, PlanOnly: true}, schema)
		ran, warnings := runSchema(t, o, schema)
		got := queryValue(t, o.DatabaseURL, "SELECT col_description(attrelid, attnum) FROM pg_attribute WHERE attname = 'note'")
		if got != step.want || len(warnings) != step.warnings || !slices.Equal(ran, plan) {
			t.Errorf("%+v: got comment %q and warnings %q; planned %q, ran %q", step, got, warnings, plan, ran)
		}
	}
}

// Tools such as PostGraphile keep their settings in comments.
func TestOwnersCommentsAreKeptSilently(t *testing.T) {
	t.Parallel()
	address := postgrestest.Start(t).Database(t)
	apply(t, address)
	const ours = "FROM pg_description WHERE objoid IN ('prices'::regclass, 'price_store'::regclass)"
	do(t, address, "UPDATE pg_description SET description = '@omit' WHERE ctid IN (SELECT ctid "+ours+")")
	wantSettled(t, address, migrations.Schema())
	if got := queryValue(t, address, "SELECT DISTINCT description "+ours); got != "@omit" {
		t.Errorf("the comments are %q, want @omit", got)
	}
}

func TestMissingCommentsNeverFailAMigration(t *testing.T) {
	t.Parallel()
	o := migrations.Options{DatabaseURL: postgrestest.Start(t).Database(t)}
	schema := editedSchema()
	runSchema(t, o, schema)
	do(t, o.DatabaseURL, `COMMENT ON TABLE prices IS NULL;
		CREATE ROLE deployer LOGIN PASSWORD 'password'; GRANT SELECT, INSERT ON ALL TABLES IN SCHEMA public TO deployer;
		DO $$ BEGIN EXECUTE format('REVOKE TEMP ON DATABASE %I FROM PUBLIC', current_database()); END $$`)
	wantSettled(t, strings.Replace(o.DatabaseURL, "postgres@", "deployer:password@", 1), schema)

	other, err := pgx.Connect(t.Context(), o.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close(t.Context()) }()
	for _, step := range []struct {
		holds   string
		applied bool
	}{
		{"BEGIN; LOCK prices IN SHARE UPDATE EXCLUSIVE MODE", false}, // as VACUUM does
		{"ROLLBACK; BEGIN; " + newRow("'open'"), true},
	} {
		if _, err := other.Exec(t.Context(), step.holds); err != nil {
			t.Fatal(err)
		}
		if ran, warnings := runSchema(t, o, schema); (len(ran) > 0) != step.applied || (len(warnings) == 0) != step.applied {
			t.Errorf("%+v: ran %q and warned %q", step, ran, warnings)
		}
	}
}
