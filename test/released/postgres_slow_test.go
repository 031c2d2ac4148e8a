//go:build slow

package released_test

import (
	"bytes"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// The test restores each release's database. The current migration must leave its decimals unchanged, the current
// code must work with the roles that the release created, and the latest release must be able to read it afterwards.
func TestReleasedPostgresDatabaseStaysUsable(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r release) {
		owner, connection := r.restoreDatabase(t, "postgres.sql")
		useDatabase(t, r, owner, connection)
	})
}

// TestPartitionedTableStaysUsable restores a table that the release partitioned by month. Today's migration doesn't
// rewrite it, the rows keep their values, and a node role can insert into a month that has no partition yet.
func TestPartitionedTableStaysUsable(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		owner, connection := r.restoreDatabase(t, "partitioned/postgres.sql")
		statements, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner})
		leavesPrices := func(s string) bool { return strings.HasPrefix(s, "COMMENT ON ") || strings.Contains(s, "price_kinds") }
		statements = slices.DeleteFunc(statements, leavesPrices)
		changes := []string{"CREATE OR REPLACE FUNCTION", "autovacuum_vacuum_insert", `CREATE INDEX "prices_candles"`}
		if r.since(fifthRelease) { // it has today's function
			changes = changes[1:]
		}
		if r.since(sixthRelease) { // it has the vacuum settings and the index
			changes = nil
		}
		if err != nil || !slices.EqualFunc(statements, changes, strings.Contains) {
			t.Errorf("the migration ran %q (error: %v), want one statement with each of %q", statements, err, changes)
		}
		login := strings.Replace(owner, "postgres@", "released_node1:password@", 1)
		list := []string{"prices", "--all", "--json", "--network", cluster.Network, "--database", login}
		recorded := r.read(t, "partitioned/prices.jsonl")
		checkFields(t, recorded, []byte(mustRun(t, currentProgram(t), "", nil, list...)))
		useDatabase(t, r, owner, connection) // adds a row to the newest month

		prices, err := store.Open(t.Context(), login)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = prices.Close() }()
		var row consensus.Row
		if err := json.NewDecoder(bytes.NewReader(recorded)).Decode(&row); err != nil {
			t.Fatal(err)
		}
		row.ID[1]++
		row.RoundTime.Time = time.Date(2024, time.June, 1, 0, 0, 0, 0, time.UTC)
		if done, err := prices.Insert(t.Context(), []consensus.Row{row}); err != nil || len(done.New) != 1 {
			t.Errorf("Insert = %+v, %v, want one new row", done, err)
		}
		const (
			query = `SELECT string_agg(name || '=' || n, ' ' ORDER BY name)
				FROM (SELECT tableoid::regclass::text, count(*) FROM public.prices GROUP BY 1) counts (name, n)`
			want = "public.prices_2024_06=1 public.prices_2025_01=2 public.prices_2025_02=2 public.prices_2025_03=3"
		)
		var got string
		if err := connection.QueryRow(t.Context(), query).Scan(&got); err != nil || got != want {
			t.Errorf("rows per partition: got %q (error: %v), want %q", got, err, want)
		}
		if out := mustRun(t, releasedProgram(t), "", nil, list...); !strings.Contains(out, row.ID.String()) {
			t.Errorf("the latest release lists:\n%s\nwant it to include row %s from the new partition", out, row.ID)
		}
	})
}

// useDatabase migrates a restored database, verifies its rows, inserts one as a node, and reads them with the
// latest release.
func useDatabase(t *testing.T, r release, owner string, connection *pgx.Conn) {
	shownPrices := func() (text string) {
		const query = "SELECT string_agg(price::text, ' ' ORDER BY id) FROM public.prices"
		if err := connection.QueryRow(t.Context(), query).Scan(&text); err != nil {
			t.Fatal(err)
		}
		return text
	}
	before := shownPrices()
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner}); err != nil {
		t.Fatal(err)
	}
	statements, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner})
	if err != nil || len(statements) > 0 {
		t.Errorf("a second migration ran %q (error: %v), want no statements", statements, err)
	}
	if after := shownPrices(); after != before {
		t.Errorf("the migration changed the prices from %s to %s", before, after)
	}
	address, err := url.Parse(owner)
	if err != nil {
		t.Fatal(err)
	}
	address.User = url.UserPassword("released_node2", "password")
	prices, err := store.Open(t.Context(), address.String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	if _, err := prices.Check(t.Context()); err != nil {
		t.Error(err)
	}
	excess, missing, err := prices.Rights(t.Context())
	if err != nil || len(excess)+len(missing) > 0 {
		t.Errorf("the role has excess privileges %q and is missing %q (error: %v), want neither", excess, missing, err)
	}
	page, err := prices.List(t.Context(), store.Query{Network: cluster.Network})
	if err != nil || len(page.Rows) < 4 || page.Junk > 0 {
		t.Fatalf("got %d rows and %d malformed ones (error: %v), want at least 4 and 0", len(page.Rows), page.Junk, err)
	}
	v := verifier(t, r.nodeSettings(t))
	for i := range page.Rows {
		if err := v.Verify(&page.Rows[i]); err != nil {
			t.Error(err)
		}
	}
	added := slices.Clone(page.Rows[:1])
	added[0].ID[0]++
	if done, err := prices.Insert(t.Context(), added); err != nil || len(done.New) != 1 {
		t.Errorf("Insert = %+v, %v, want one new row", done, err)
	}
	out := mustRun(t, releasedProgram(t), "", nil,
		"prices", "--json", "--all", "--network", cluster.Network, "--database", address.String())
	if rows := strings.Count(out, "\n"); rows != len(page.Rows)+1 {
		t.Errorf("the latest release reads %d rows, want %d", rows, len(page.Rows)+1)
	}
}

// pg_dump --enable-row-security reads each partition directly, and succeeds even if that shows no rows.
func TestBackupThroughPolicyReadsEveryPartition(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		owner, connection := r.restoreDatabase(t, "partitioned/postgres.sql")
		execute := func(statements string) {
			if _, err := connection.Exec(t.Context(), statements); err != nil {
				t.Fatal(err)
			}
		}
		execute(`CREATE ROLE backup; GRANT SELECT ON ALL TABLES IN SCHEMA public TO backup;
			ALTER TABLE public.prices ENABLE ROW LEVEL SECURITY;
			CREATE POLICY select_backup ON public.prices FOR SELECT TO backup USING (true)`)
		if r == latest {
			migrate(t, releasedProgram(t), owner)
		}
		migrate(t, currentProgram(t), owner)
		if again, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner}); err != nil || len(again) > 0 {
			t.Errorf("another migration ran %q (error: %v), want no statements", again, err)
		}
		execute("SET ROLE backup; SET row_security = on")
		for _, partition := range []string{"prices_2025_01", "prices_2025_02", "prices_2025_03"} {
			copied, err := connection.PgConn().CopyTo(t.Context(), new(bytes.Buffer), "COPY public."+partition+" TO STDOUT")
			if err != nil || copied.RowsAffected() != 2 {
				t.Errorf("%s: got %s (error: %v), want 2 rows", partition, copied, err)
			}
		}
	})
}
