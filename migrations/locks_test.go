//go:build slow

package migrations_test

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// A backup holds the table until a node has inserted a row, which it can do only if migrate steps aside.
func TestNodesDoNotQueueBehindAWaitingMigration(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, o := range map[string]migrations.Options{"column": {}, "partition": {Partition: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o.DatabaseURL = server.Database(t)
			apply(t, o.DatabaseURL)
			backup, err := pgx.Connect(t.Context(), o.DatabaseURL)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := backup.Exec(t.Context(), "BEGIN; SELECT FROM prices"); err != nil {
				t.Fatal(err)
			}
			added := "row_security {}"
			if !o.Partition {
				added += spread
			}
			var waits, warnings int
			o.Progress = func(statement string, _ time.Duration) { waits += strings.Count(statement, "waiting") }
			o.OnNote = func(text string) { warnings += strings.Count(text, "row_security") }
			done := make(chan error, 1)
			go func() {
				_, err := migrations.RunSchema(t.Context(), o, withColumn(added))
				done <- err
			}()
			awaitEvent(t, o.DatabaseURL, "relation", done)
			do(t, o.DatabaseURL, "SET lock_timeout = '20s'; "+newRow("'during'"))
			_ = backup.Close(t.Context())
			if err := <-done; err != nil || waits == 0 || warnings != 1 {
				t.Errorf("got %v, %d reports of waiting and %d warnings; want success, a report and one warning", err, waits, warnings)
			}
		})
	}
}

func TestMigrationNeedsNoSessionLock(t *testing.T) {
	t.Parallel()
	admin := postgrestest.Start(t).Database(t)
	do(t, admin, `CREATE ROLE own LOGIN PASSWORD 'password'; GRANT CREATE ON SCHEMA public TO own;
		REVOKE EXECUTE ON FUNCTION pg_advisory_lock(bigint), pg_try_advisory_lock(bigint) FROM PUBLIC`)
	owner := strings.Replace(admin, "postgres@", "own:password@", 1)
	apply(t, owner)
	do(t, owner, "DROP INDEX prices_candles")
	apply(t, owner)
	wantSettled(t, owner, migrations.Schema())

	do(t, owner, "DROP INDEX prices_candles; INSERT INTO prices ("+filled+") SELECT n, 'n', 'A-B', 1, repeat('s', 1800), "+
		"'[]', '[]', 1, 3, 4, now(), now(), now() FROM generate_series(1, 20000) n")
	for _, statement := range skippedIndexAdvice(t, owner, migrations.Schema()) {
		do(t, owner, statement)
	}
	wantSettled(t, owner, migrations.Schema())
}
