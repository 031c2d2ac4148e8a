//go:build slow

package released_test

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// TestDatabase restores each release's database. Today's migration leaves its decimals as they are, today's
// code uses it with the roles that the release created, and the release can still read it afterwards.
func TestDatabase(t *testing.T) {
	t.Parallel()
	forEachRelease(t, restoreDatabase)
}

func restoreDatabase(t *testing.T, r release) {
	owner := postgrestest.Start(t).Database(t)
	connection, err := pgx.Connect(t.Context(), owner)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = connection.Close(t.Context()) }()
	const roles = "CREATE ROLE released_node1 LOGIN PASSWORD 'password';" +
		"CREATE ROLE released_node2 LOGIN PASSWORD 'password';"
	dump := string(r.read(t, "postgres.sql"))
	if _, err := connection.PgConn().Exec(t.Context(), roles+dump).ReadAll(); err != nil {
		t.Fatal(err)
	}
	shownPrices := func() (text string) {
		const query = "SELECT string_agg(price::text, ' ' ORDER BY id) FROM public.prices"
		if err := connection.QueryRow(t.Context(), query).Scan(&text); err != nil {
			t.Fatal(err)
		}
		return text
	}
	before := shownPrices()
	if _, err := migrations.Apply(t.Context(), owner, ""); err != nil {
		t.Fatal(err)
	}
	statements, err := migrations.Apply(t.Context(), owner, "")
	if err != nil || len(statements) > 0 {
		t.Errorf("a second migration ran %q, %v", statements, err)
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
		t.Errorf("the role has too much: %q, lacks %q, %v", excess, missing, err)
	}
	page, err := prices.List(t.Context(), store.Query{Network: cluster.Network})
	if err != nil || len(page.Rows) < 4 || page.Junk > 0 {
		t.Fatalf("%d rows, %d that are none, %v", len(page.Rows), page.Junk, err)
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
		t.Errorf("Insert = %+v, %v", done, err)
	}
	out := mustRun(t, r.program(t), "", nil,
		"prices", "--json", "--all", "--network", cluster.Network, "--database", address.String())
	if rows := strings.Count(out, "\n"); rows != len(page.Rows)+1 {
		t.Errorf("the release reads %d rows, want %d", rows, len(page.Rows)+1)
	}
}
