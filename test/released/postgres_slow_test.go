//go:build slow

package released_test

import (
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/released"
)

// TestDatabase restores a database of the first release. Today's migration leaves its decimals as they are,
// nodes with the roles of then use it, and the first release goes on with it afterwards.
func TestDatabase(t *testing.T) {
	t.Parallel()
	old := released.Build(t)
	owner := postgrestest.Start(t).Database(t)
	connection, err := pgx.Connect(t.Context(), owner)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = connection.Close(t.Context()) }()
	const roles = "CREATE ROLE released_node1 LOGIN PASSWORD 'password';" +
		"CREATE ROLE released_node2 LOGIN PASSWORD 'password';"
	dump := string(read(t, "postgres.sql"))
	if _, err := connection.PgConn().Exec(t.Context(), roles+dump).ReadAll(); err != nil {
		t.Fatal(err)
	}
	if _, err := migrations.Apply(t.Context(), owner, ""); err != nil {
		t.Fatal(err)
	}
	statements, err := migrations.Apply(t.Context(), owner, "")
	if err != nil || len(statements) > 0 {
		t.Errorf("a second migration ran %q, %v", statements, err)
	}
	var decimals int
	err = connection.QueryRow(t.Context(), "SELECT min(scale(price)) FROM public.prices").Scan(&decimals)
	if err != nil || decimals != 18 {
		t.Errorf("prices have %d decimals, %v", decimals, err)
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
	v := verifier(t, environment(t, folderOf(t, "stopped"), "node.env"))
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
	command := exec.CommandContext(t.Context(), old, "prices", "--json", "--all",
		"--network", cluster.Network, "--database", address.String())
	command.Env = []string{"HOME=" + t.TempDir()}
	out, err := command.Output()
	if rows := strings.Count(string(out), "\n"); err != nil || rows != len(page.Rows)+1 {
		t.Errorf("the first release reads %d rows, %v; want %d", rows, err, len(page.Rows)+1)
	}
}
