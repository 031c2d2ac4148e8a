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

// Autovacuum yields only to a statement that has waited for deadlock_timeout. Here it is slowed down so much that it
// would run for minutes. The owner is no superuser, so it can't lower that setting.
func TestMigrationGetsPastAutovacuumWithoutBlockingNodes(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t, "-c", "deadlock_timeout=5s", "-c", "autovacuum=on", "-c", "autovacuum_naptime=1")
	for name, c := range map[string]struct {
		added       string
		partitioned bool
	}{
		"required change": {added: spread},
		"optional change": {added: `index "mine" { columns = [column.pair] }`},
		"partition":       {added: spread, partitioned: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			admin, node := server.NodeDatabase(t)
			owner := ordinaryOwner(t, admin, node)
			runSchema(t, migrations.Options{DatabaseURL: owner, Partition: c.partitioned}, migrations.Schema())
			table := "prices"
			if c.partitioned {
				table = monthName(0)
			}
			do(t, owner, "ALTER TABLE "+table+" SET (autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1)")
			manyPrices(t, owner)
			vacuums := "SELECT count(*) FROM pg_locks WHERE relation = '" + table + "'::regclass AND mode = 'ShareUpdateExclusiveLock' " +
				"AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND granted = "
			done := make(chan error, 1)
			awaitLock := func(granted string) {
				for deadline := time.Now().Add(time.Minute); queryValue(t, admin, vacuums+granted) == "0"; {
					if len(done) > 0 || time.Now().After(deadline) {
						t.Fatalf("saw no lock with granted = %s", granted)
					}
					<-time.After(20 * time.Millisecond)
				}
			}
			awaitLock("true")
			go func() {
				o := migrations.Options{DatabaseURL: owner, OnNote: func(text string) { t.Errorf("warned %q", text) }}
				_, err := migrations.RunSchema(t.Context(), o, withColumn(c.added))
				done <- err
			}()
			awaitLock("false")
			do(t, admin, "SET lock_timeout = '2s'; "+newRow("'during'"))
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			wantSettled(t, owner, withColumn(c.added))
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
