//go:build slow

package migrations_test

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// oddDefault is a name for the default partition that needs quoting and looks like a format verb.
const oddDefault = `"it's ""100%s"""`

// createGaps creates a partitioned table in which two past months have a row in the default partition, and a future
// month has neither rows nor a partition. Its names need quoting, look like format verbs, or equal those in the query
// for gaps.
func createGaps(t *testing.T, owner string) {
	t.Helper()
	do(t, owner, `CREATE SCHEMA "Odd"; ALTER ROLE postgres SET search_path = "Odd"`)
	partitionByMonth(t, owner, "")
	do(t, owner, `ALTER TABLE prices_default RENAME TO `+oddDefault+`;
		ALTER TABLE prices ADD "My %d" int, ADD low numeric, ADD high numeric;
		DROP TABLE `+monthName(2))
	insertRoundAt(t, owner, "2025-05-05")
	insertRoundAt(t, owner, "2024-12-31 23:59:59+00")
	do(t, owner, `UPDATE prices SET "My %d" = 1, low = 2, high = 3`)
}

// insertRoundAt inserts a row without adding its partition. The row's ID is its round_time.
func insertRoundAt(t *testing.T, owner, roundTime string) {
	t.Helper()
	quoted := "'" + roundTime + "'"
	do(t, owner, strings.Replace(newRow(quoted), "now()", quoted, 1))
}

// repair runs migrate --partition on a table that is already partitioned.
func repair(t *testing.T, owner string) {
	t.Helper()
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, Partition: true}); err != nil {
		t.Fatal(err)
	}
}

func TestRepairMovesRowsToTheirMonths(t *testing.T) {
	t.Parallel()
	owner := postgrestest.Start(t).Database(t)
	createGaps(t, owner)
	const rows = "SELECT string_agg(p::text, E'\n' ORDER BY id) FROM prices p"
	before := queryValue(t, owner, rows)

	repair(t, owner)

	if after := queryValue(t, owner, rows); after != before {
		t.Errorf("the rows changed from\n%s\nto\n%s", before, after)
	}
	// Past months without rows get no partition.
	partitions := []string{oddDefault, "prices_2024_12", "prices_2025_05", monthName(0), monthName(1), monthName(2)}
	if got, want := partitionNames(t, owner), strings.Join(partitions, " "); got != want {
		t.Errorf("the partitions are %s, want %s", got, want)
	}
	// Each partition covers exactly its month, and the default partition still takes the rest.
	for _, roundTime := range []string{"2024-11-30 23:59:59+00", "2024-12-01 00:00+00", "2025-01-01 00:00+00"} {
		insertRoundAt(t, owner, roundTime)
	}
	got := queryValue(t, owner, "SELECT string_agg(tableoid::regclass::text, ' ' ORDER BY round_time) FROM prices")
	if want := oddDefault + " prices_2024_12 prices_2024_12 " + oddDefault + " prices_2025_05"; got != want {
		t.Errorf("the rows are in %s, want %s", got, want)
	}
}

// A subscriber already has the rows that move. It would stop at a second insert, and lose a row at a delete.
func TestRepairHidesMovedRowsFromSubscribers(t *testing.T) {
	t.Parallel()
	// A slot returns only the changes that are flushed to disk.
	owner := postgrestest.Start(t, "-c", "wal_level=logical", "-c", "synchronous_commit=on").Database(t)
	createGaps(t, owner)
	do(t, owner, `CREATE PUBLICATION everything FOR ALL TABLES;
		CREATE PUBLICATION parent FOR TABLE prices;
		CREATE PUBLICATION silent FOR TABLE prices WITH (publish = '');
		CREATE PUBLICATION "Only ""some""" FOR TABLE `+oddDefault+` WITH (publish = 'truncate, delete, insert');
		CREATE PUBLICATION unrelated FOR TABLE price_store`)
	do(t, owner, "SELECT pg_create_logical_replication_slot('subscriber', 'pgoutput')")
	const settings = "SELECT string_agg(p::text, E'\n' ORDER BY pubname) FROM pg_publication p"
	settingsBefore, unrelatedBefore := queryValue(t, owner, settings), publicationVersion(t, owner, "unrelated")

	repair(t, owner)

	insertRoundAt(t, owner, "2023-01-01") // goes to the default partition, and shows that publishing has resumed
	for publication, want := range map[string]string{"everything": "I", "parent": "I", `"Only ""some"""`: "I", "silent": ""} {
		if got := publishedChanges(t, owner, publication); got != want {
			t.Errorf("publication %s sent the changes %q, want %q", publication, got, want)
		}
	}
	if after := queryValue(t, owner, settings); after != settingsBefore {
		t.Errorf("the publications changed from\n%s\nto\n%s", settingsBefore, after)
	}
	if publicationVersion(t, owner, "unrelated") != unrelatedBefore {
		t.Error("the publication of another table was altered, want it left alone")
	}
}

func TestRepairWithoutStrayRowsOnlyAddsPartitions(t *testing.T) {
	t.Parallel()
	owner := postgrestest.Start(t).Database(t)
	partitionByMonth(t, owner, "")
	complete := partitionNames(t, owner)
	do(t, owner, "CREATE PUBLICATION feed FOR TABLE prices; DROP TABLE "+monthName(1))
	const attachedBy = "SELECT xmin FROM pg_inherits WHERE inhrelid = 'prices_default'::regclass"
	attachedBefore, feedBefore := queryValue(t, owner, attachedBy), publicationVersion(t, owner, "feed")

	repair(t, owner)

	if got := partitionNames(t, owner); got != complete {
		t.Errorf("the partitions are %s, want %s", got, complete)
	}
	if queryValue(t, owner, attachedBy) != attachedBefore {
		t.Error("the default partition was detached and attached again, want it left alone")
	}
	if publicationVersion(t, owner, "feed") != feedBefore {
		t.Error("the publication was altered, want it left alone")
	}
}

// publicationVersion returns the ID of the last transaction that altered a publication, even if it restored the settings.
func publicationVersion(t *testing.T, owner, name string) string {
	t.Helper()
	return queryValue(t, owner, "SELECT xmin FROM pg_publication WHERE pubname = '"+name+"'")
}

// publishedChanges returns a letter for each change that a subscriber to the publication would receive: I for an
// insert, U for an update, D for a delete and T for a truncation. Those are the first bytes of the protocol's messages.
func publishedChanges(t *testing.T, owner, publication string) string {
	t.Helper()
	return queryValue(t, owner, `SELECT string_agg(kind, '')
		FROM pg_logical_slot_peek_binary_changes('subscriber', NULL, NULL,
			'proto_version', '1', 'publication_names', '`+publication+`'), chr(get_byte(data, 0)) kind
		WHERE kind IN ('I', 'U', 'D', 'T')`)
}
