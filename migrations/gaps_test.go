//go:build slow

package migrations_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// Two past months have rows in the default partition, and a future month has neither rows nor a partition. The names
// need quoting, look like format verbs, or equal those in the query for gaps.
func TestRepairMovesRowsInOrderWithPublicationsPaused(t *testing.T) {
	t.Parallel()
	owner := postgrestest.Start(t).Database(t)
	do(t, owner, `CREATE SCHEMA "Odd"; ALTER ROLE postgres SET search_path = "Odd"`)
	partitionByMonth(t, owner, "")
	do(t, owner, `ALTER TABLE prices_default RENAME TO "it's ""100%s""";
		ALTER TABLE prices ADD "My %d" int, ADD low numeric, ADD high numeric;
		CREATE PUBLICATION everything FOR TABLE prices;
		CREATE PUBLICATION silent FOR TABLE prices WITH (publish = '');
		CREATE PUBLICATION "Only ""some""" FOR TABLE "it's ""100%s""" WITH (publish = 'truncate, insert');
		CREATE PUBLICATION unrelated FOR TABLE price_store;
		DROP TABLE `+monthName(2))
	for _, day := range []string{"'2025-05-05'", "'2024-12-31 23:59:59+00'"} {
		do(t, owner, strings.Replace(newRow(day), "now()", day, 1))
	}

	const stray = `"it's ""100%s"""`
	columns := queryValue(t, owner, `SELECT string_agg(quote_ident(column_name), ', ' ORDER BY ordinal_position)
		FROM information_schema.columns WHERE table_name = 'prices'`)
	move := func(partition, from, to string) string {
		return "ALTER TABLE prices DETACH PARTITION " + partition + ";\n" +
			"WITH moved AS (DELETE FROM " + stray + " WHERE round_time >= " + from + " AND round_time < " + to + " RETURNING *)\n" +
			"INSERT INTO " + partition + " (" + columns + ") SELECT " + columns + " FROM moved;\n" +
			"ALTER TABLE prices ATTACH PARTITION " + partition + " FOR VALUES FROM (" + from + ") TO (" + to + ")"
	}
	future, _ := time.Parse("prices_2006_01", monthName(2))
	want := []string{
		`ALTER PUBLICATION "Only ""some""" SET (publish = '')`,
		`ALTER PUBLICATION everything SET (publish = '')`,
		`ALTER PUBLICATION silent SET (publish = '')`,
		"ALTER TABLE prices DETACH PARTITION " + stray,
		fmt.Sprintf(`SELECT prices_add_partitions('{"2024-12-01 00:00:00+00","2025-05-01 00:00:00+00","%s+00"}'::timestamptz[])`,
			future.Format(time.DateTime)),
		move(`"Odd".prices_2024_12`, "'2024-12-01 00:00:00+00'", "'2025-01-01 00:00:00+00'") + ";\n" +
			move(`"Odd".prices_2025_05`, "'2025-05-01 00:00:00+00'", "'2025-06-01 00:00:00+00'"),
		"ALTER TABLE prices ATTACH PARTITION " + stray + " DEFAULT",
		`ALTER PUBLICATION "Only ""some""" SET (publish = 'insert, truncate')`,
		`ALTER PUBLICATION everything SET (publish = 'insert, update, delete, truncate')`,
		`ALTER PUBLICATION silent SET (publish = '')`,
	}
	wantRepair(t, owner, want)
}

func TestRepairWithoutStrayRowsOnlyAddsPartitions(t *testing.T) {
	t.Parallel()
	owner := postgrestest.Start(t).Database(t)
	partitionByMonth(t, owner, "")
	do(t, owner, "CREATE PUBLICATION feed FOR TABLE prices; DROP TABLE "+monthName(1))
	future, _ := time.Parse("prices_2006_01", monthName(1))
	add := fmt.Sprintf(`SELECT prices_add_partitions('{"%s+00"}'::timestamptz[])`, future.Format(time.DateTime))
	wantRepair(t, owner, []string{add})
}

// wantRepair checks the statements that migrate --partition runs, apart from the vacuum settings.
func wantRepair(t *testing.T, owner string, want []string) {
	t.Helper()
	ran, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, Partition: true})
	ran = slices.DeleteFunc(ran, func(statement string) bool { return strings.Contains(statement, "autovacuum") })
	if err != nil || !slices.Equal(ran, want) {
		t.Errorf("ran (error: %v)\n%s\nwant\n%s", err, strings.Join(ran, "\n\n"), strings.Join(want, "\n\n"))
	}
}
