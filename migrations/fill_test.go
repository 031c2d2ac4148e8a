//go:build slow

package migrations_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// TestFill adds a column of a later version, which must not be null, to tables with rows.
func TestFill(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, test := range map[string]func(*testing.T, string){
		"old rows":      fillOldRows,
		"new table":     fillNewTable,
		"partitions":    fillPartitions,
		"nodes write":   fillBesideNodes,
		"at once":       fillAtOnce,
		"no value":      fillWithoutValue,
		"generated":     fillGenerated,
		"users' things": fillBesideUsers,
		"interrupted":   fillInterrupted,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.Database(t))
		})
	}
}

// spread is a column that nodes of a later version write.
const spread = `
  column "spread" {
    type = numeric
    null = false
    fill = sql("highest - lowest")
  }`

// later migrates to a later version.
func later(t *testing.T, address, column string) []string {
	t.Helper()
	statements, err := migrations.RunSchema(t.Context(), migrations.Options{DatabaseURL: address}, withColumn(column))
	if err != nil {
		t.Fatal(err)
	}
	return statements
}

// insertAs inserts a row as a node of today does, with an id and a highest price.
func insertAs(t *testing.T, address, id string, highest int) {
	t.Helper()
	do(t, address, strings.Replace(newRow("'"+id+"'"), "1, 1, 4", fmt.Sprintf("1, %d, 4", highest), 1))
}

// spreads returns the ids and the filled values.
func spreads(t *testing.T, address string) string {
	t.Helper()
	return ask(t, address, `SELECT coalesce(string_agg(id || '=' || trim_scale(spread), ' ' ORDER BY id), '') FROM prices`)
}

func fillOldRows(t *testing.T, address string) {
	apply(t, address)
	insertAs(t, address, "a", 3)
	insertAs(t, address, "b", 4)
	o := migrations.Options{DatabaseURL: address, PlanOnly: true}
	plan, err := migrations.RunSchema(t.Context(), o, withColumn(spread))
	if err != nil {
		t.Fatal(err)
	}
	// The plan ends with a comment about the steps that need the new column.
	if statements := later(t, address, spread); len(statements) != 4 || !slices.Equal(statements, plan[:len(plan)-1]) {
		t.Errorf("planned %q, ran %q", plan, statements)
	}
	insertAs(t, address, "c", 5) // by a node that does not know the column
	do(t, address, strings.NewReplacer("(id", "(spread, id", "('d'", "(7, 'd'").Replace(newRow("'d'")))
	if got := spreads(t, address); got != "a=2 b=3 c=4 d=7" {
		t.Errorf("the column has %s", got)
	}
	if _, err := try(t, address, "UPDATE prices SET spread = NULL"); err == nil {
		t.Error("the column can be null")
	}
	if again := later(t, address, spread); len(again) > 0 {
		t.Errorf("then ran %q", again)
	}
	if before := apply(t, address); len(before) > 0 { // a column more is a user's to the version before
		t.Errorf("the version before ran %q", before)
	}
}

func fillNewTable(t *testing.T, address string) {
	later(t, address, spread)
	insertAs(t, address, "a", 3)
	if got := spreads(t, address); got != "a=2" {
		t.Errorf("the column has %s", got)
	}
	if again := later(t, address, spread); len(again) > 0 {
		t.Errorf("then ran %q", again)
	}
}

// fillPartitions has partitions whose columns are in another order.
func fillPartitions(t *testing.T, address string) {
	partition(t, address)
	do(t, address, `CREATE TABLE other (more text, LIKE prices INCLUDING ALL);
		ALTER TABLE other DROP COLUMN more;
		ALTER TABLE prices ATTACH PARTITION other FOR VALUES FROM ('2020-01-01') TO ('2021-01-01')`)
	apply(t, address)
	insertAs(t, address, "a", 3)
	do(t, address, strings.Replace(newRow("'b'"), "now()", "'2020-06-01'", 1))
	later(t, address, spread)
	insertAs(t, address, "c", 4)
	do(t, address, strings.Replace(newRow("'d'"), "now()", "'2020-06-01'", 1))
	if got := spreads(t, address); got != "a=2 b=0 c=3 d=0" {
		t.Errorf("the column has %s", got)
	}
	if again := later(t, address, spread); len(again) > 0 {
		t.Errorf("then ran %q", again)
	}
}

func fillBesideNodes(t *testing.T, address string) {
	apply(t, address)
	rows := besideNodes(t, address, func() { later(t, address, spread) })
	want := fmt.Sprint(rows, " ", 2*manyRows)
	if got := ask(t, address, "SELECT count(spread) || ' ' || trim_scale(sum(spread)) FROM prices"); got != want {
		t.Errorf("rows and sum are %s, want %s", got, want)
	}
}

const manyRows = 20000

// manyPrices inserts rows with a price of 1, and a highest one of 3.
func manyPrices(t *testing.T, address string) {
	t.Helper()
	do(t, address, fmt.Sprintf("INSERT INTO prices (%s) SELECT 'old' || n, 'n', 'A-B', 1, 's', '[]', '[]', 1, 3, 4, now(), now(), now() "+
		"FROM generate_series(1, %d) n", filled, manyRows))
}

// besideNodes makes a change of a table with many rows, while nodes insert all the time. It returns how many
// rows there must be. Those of the nodes have the same lowest and highest price.
func besideNodes(t *testing.T, address string, change func()) int {
	t.Helper()
	manyPrices(t, address)
	stop := make(chan struct{})
	var nodes sync.WaitGroup
	counts := make([]int, 3)
	for node := range counts {
		nodes.Go(func() {
			conn, err := pgx.Connect(t.Context(), address)
			if err != nil {
				t.Error(err)
				return
			}
			defer func() { _ = conn.Close(t.Context()) }()
			for {
				select {
				case <-stop:
					return
				default:
				}
				_, err := conn.Exec(t.Context(), newRow(fmt.Sprintf("'node%d-%d'", node, counts[node])))
				if err != nil {
					t.Error(err)
					return
				}
				counts[node]++
			}
		})
	}
	<-time.After(50 * time.Millisecond)
	change()
	<-time.After(50 * time.Millisecond)
	close(stop)
	nodes.Wait()
	return manyRows + counts[0] + counts[1] + counts[2]
}

func fillAtOnce(t *testing.T, address string) {
	apply(t, address)
	insertAs(t, address, "a", 3)
	var processes sync.WaitGroup
	for range 6 {
		processes.Go(func() { later(t, address, spread) })
	}
	processes.Wait()
	if got := spreads(t, address); got != "a=2" {
		t.Errorf("the column has %s", got)
	}
}

// fillWithoutValue has a row for which the expression has no value: nothing changes.
func fillWithoutValue(t *testing.T, address string) {
	apply(t, address)
	insertAs(t, address, "a", 3)
	column := strings.Replace(spread, "highest - lowest", "nullif(highest, 3)", 1)
	_, err := migrations.RunSchema(t.Context(), migrations.Options{DatabaseURL: address}, withColumn(column))
	if err == nil || !strings.Contains(err.Error(), "contains null values") {
		t.Errorf("a row without a value: %v", err)
	}
	if again := apply(t, address); len(again) > 0 {
		t.Errorf("then ran %q", again)
	}
	if n := ask(t, address, "SELECT count(*) FROM information_schema.columns WHERE column_name = 'spread'"); n != "0" {
		t.Error("the column is there")
	}
}

// fillGenerated has a column that no node writes.
func fillGenerated(t *testing.T, address string) {
	apply(t, address)
	insertAs(t, address, "a", 3)
	column := strings.Replace(spread, `fill = sql("highest - lowest")`, `as = "highest-lowest"`, 1)
	later(t, address, column)
	if got := spreads(t, address); got != "a=2" {
		t.Errorf("the column has %s", got)
	}
	if again := later(t, address, column); len(again) > 0 {
		t.Errorf("then ran %q", again)
	}
}

// fillBesideUsers has a trigger that forbids changes of stored prices, and a view.
func fillBesideUsers(t *testing.T, address string) {
	apply(t, address)
	insertAs(t, address, "a", 3)
	do(t, address, `CREATE VIEW mine AS SELECT * FROM prices;
		CREATE FUNCTION forbid() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'stored prices stay'; END $$;
		CREATE TRIGGER forbid BEFORE UPDATE OR DELETE ON prices FOR EACH ROW EXECUTE FUNCTION forbid()`)
	later(t, address, spread)
	if got := spreads(t, address); got != "a=2" {
		t.Errorf("the column has %s", got)
	}
}

// fillInterrupted ends the migration while the table is written.
func fillInterrupted(t *testing.T, address string) {
	released(t, address)
	manyPrices(t, address)
	before := everything(t, address)
	column := strings.Replace(spread, "highest - lowest", "highest - lowest + length(pg_sleep(0.001)::text)", 1)
	interrupt(t, migrations.Options{DatabaseURL: address}, withColumn(column))
	if after := everything(t, address); after != before {
		t.Errorf("changed from\n%s\nto\n%s", before, after)
	}
	later(t, address, spread)
}

// TestFillRoles has a node that does not know the column, and whose role may not call functions.
func TestFillRoles(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	do(t, owner, "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
	migrate(t, owner, node)
	later(t, owner, spread)
	prices, err := store.Open(t.Context(), node)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	row := storetest.NewNetwork(t, "n", 3, 3).Certify(t, 1_763_800_200, 1).Row("n", "ETH-USD")
	done, err := prices.Insert(t.Context(), []consensus.Row{row})
	if err != nil || len(done.New) != 1 {
		t.Errorf("%+v, %v", done, err)
	}
	if got := ask(t, owner, "SELECT spread FROM prices"); got != "0.02" { // members see 1.00, 1.01 and 1.02
		t.Errorf("the column has %s", got)
	}
	upToDate(t, owner, node)
}

// interrupt ends a migration while it writes a table, which pg_sleep slows down.
func interrupt(t *testing.T, o migrations.Options, schema string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() {
		_, err := migrations.RunSchema(ctx, o, schema)
		done <- err
	}()
	awaitEvent(t, o.DatabaseURL, "PgSleep", done)
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("Run = %v", err)
	}
}

// awaitEvent returns when a migration waits for one of Postgres's wait events. It must not end before.
func awaitEvent(t *testing.T, address, event string, done <-chan error) {
	t.Helper()
	const waiting = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = "
	for ask(t, address, waiting+"'"+event+"'") == "0" {
		select {
		case err := <-done:
			t.Fatalf("the migration did not wait for %s: %v", event, err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}
