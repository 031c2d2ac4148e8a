//go:build slow

package migrations_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// largeUnindexedTable creates a table of 40 MB without prices_candles.
func largeUnindexedTable(t *testing.T, server *postgrestest.Server, partitioned bool) (owner, node string) {
	t.Helper()
	owner, node = server.NodeDatabase(t)
	migrate(t, owner, node)
	if partitioned {
		partitionByMonth(t, owner, node)
	}
	do(t, owner, "DROP INDEX prices_candles; INSERT INTO prices ("+filled+") SELECT n, 'n', 'A-B', 1, repeat('s', 1800), "+
		"'[]', '[]', 1, 3, 4, now(), now(), now() FROM generate_series(1, 20000) n")
	return owner, node
}

// wantCandleIndex checks that prices and each partition have exactly one covering index, and that it is valid.
func wantCandleIndex(t *testing.T, owner, node string) {
	t.Helper()
	const query = `SELECT coalesce(string_agg(relname, ' '), '') FROM pg_class WHERE relname ~ '^prices' AND relkind IN ('r', 'p')
		AND ARRAY(SELECT indisvalid FROM pg_index WHERE indrelid = pg_class.oid AND indnatts > indnkeyatts) <> '{t}'`
	if tables := queryValue(t, owner, query); tables != "" {
		t.Errorf("the index is missing, invalid or duplicated on: %s", tables)
	}
	upToDate(t, owner, node)
}

// An open transaction holds up the build, which is then interrupted. Two migrations compete to finish it.
func TestIndexBuildAllowsInsertsAndResumes(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for _, partitioned := range []bool{false, true} {
		t.Run(fmt.Sprint("partitioned=", partitioned), func(t *testing.T) {
			t.Parallel()
			owner, node := largeUnindexedTable(t, server, partitioned)
			other, err := pgx.Connect(t.Context(), owner)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := other.Exec(t.Context(), "BEGIN; "+newRow("'open'")); err != nil {
				t.Fatal(err)
			}
			done := make(chan error, 2)
			run := func(ctx context.Context) {
				_, err := migrations.Run(ctx, migrations.Options{DatabaseURL: owner})
				done <- err
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go run(ctx)
			awaitEvent(t, owner, "virtualxid", done)
			do(t, node, "SET lock_timeout = '1s'; "+newRow("'during'"))
			cancel()
			if err := <-done; !errors.Is(err, migrations.ErrIndexUnfinished) {
				t.Errorf("interrupted Run = %v, want advice to run it again", err)
			}
			if plan, err := migrations.Plan(t.Context(), owner, ""); !strings.Contains(fmt.Sprint(plan), "DROP INDEX CONCURRENTLY") {
				t.Errorf("planned %q (error: %v), want the invalid index dropped", plan, err)
			}

			go run(t.Context())
			go run(t.Context())
			awaitEvent(t, owner, "virtualxid", done)
			if err := errors.Join(other.Close(t.Context()), <-done, <-done); err != nil {
				t.Fatal(err)
			}
			wantCandleIndex(t, owner, node)
		})
	}
}

func TestPlanSaysWhenIndexBuildBlocksInserts(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, c := range map[string]struct {
		options        migrations.Options
		pooled, blocks bool
	}{
		"direct":    {},
		"pooler":    {pooled: true, blocks: true},
		"partition": {options: migrations.Options{Partition: true}, blocks: true},
		"decimals":  {options: migrations.Options{Decimals: "18"}, blocks: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner, node := largeUnindexedTable(t, server, false)
			c.options.DatabaseURL, c.options.PlanOnly = owner, true
			if c.pooled {
				c.options.DatabaseURL = server.Bouncer(t).Through(t, owner)
			}
			plan, err := migrations.Run(t.Context(), c.options)
			text := fmt.Sprint(plan)
			if err != nil || strings.Contains(text, "blocks inserts") != c.blocks || strings.Contains(text, "CONCURRENTLY") == c.blocks {
				t.Errorf("planned %q (error: %v), want blocking: %t", plan, err, c.blocks)
			}
			c.options.PlanOnly = false
			if ran, err := migrations.Run(t.Context(), c.options); err != nil || !slices.Equal(ran, plan) {
				t.Errorf("ran %q (error: %v), want the plan %q", ran, err, plan)
			}
			wantCandleIndex(t, owner, node)
		})
	}
}

func TestVacuumIsTunedUnlessOwnerHasTunedIt(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	partitionByMonth(t, owner, node)
	do(t, owner, "SELECT prices_add_partitions('{2025-05-05}')")
	const options = "SELECT reloptions FROM pg_class WHERE relname = 'prices_2025_05'"
	if got := queryValue(t, owner, options); !strings.Contains(got, "insert_scale_factor=0") {
		t.Errorf("a new partition has the options %q, want an insert scale factor of 0", got)
	}
	do(t, owner, "ALTER TABLE prices_2025_05 RESET (autovacuum_vacuum_insert_threshold), "+
		"SET (autovacuum_vacuum_insert_scale_factor = 0.1)")
	upToDate(t, owner, node)
}
