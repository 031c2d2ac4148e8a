//go:build slow

package main

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// TestAnySession: the commands show true rows whatever settings a pooler leaves them with. In an export that
// psql would write with other settings, each row is true or can't be read.
func TestAnySession(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t, "-c", "datestyle=German", "-c", "timezone=America/New_York")
	url := server.Bouncer(t).Pooler(t).Database(t)
	expect(t, 0, "CREATE TABLE", "", "", "migrate", "--database", url)
	rows, signer := signedRows(t, "acme", 3)
	prices, err := store.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	candles := "candles --pair ETH-USD --every 1h --since 2020-01-01"
	for _, command := range []string{"prices --all", candles, "pairs"} {
		expect(t, 0, "3002.5", "", "", append(strings.Fields(command), "--network", "acme", "--database", url)...)
	}
	const (
		asCSV  = "COPY prices TO STDOUT CSV HEADER"
		asJSON = "COPY (SELECT row_to_json(p) FROM prices p) TO STDOUT"
	)
	for _, style := range []string{"ISO", "SQL, DMY", "SQL, MDY", "Postgres, DMY", "Postgres, MDY", "German"} {
		for _, zone := range []string{"UTC", "America/New_York", "Asia/Kolkata", "Asia/Kathmandu", "Asia/Dubai"} {
			for _, statement := range []string{asCSV, asJSON} {
				export := copyOut(t, url, "SET datestyle = "+style+"; SET timezone = '"+zone+"'; "+statement)
				code, out, _ := gp(t, export, "verify", "--signers", signer.String(), "--quorum", "1")
				mayFail := style != "ISO" && statement == asCSV
				isUnread := strings.Count(out, "read row: ") == len(rows) && strings.Contains(out, "PGDATESTYLE=ISO")
				if code != 0 && (!mayFail || !isUnread) {
					t.Errorf("%s in %s, %s:\n%s", style, zone, statement, out)
				}
			}
		}
	}
}

// An owner who connects past the pooler can't know that a user is ROLE.PROJECT.
func TestDottedRole(t *testing.T) {
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	t.Setenv("GP_NODEDATABASEURL", strings.Replace(node, "node_", "node.", 1))
	expect(t, 0, `CREATE ROLE "node.`, "if your pooler uses ROLE.PROJECT logins", "",
		"migrate", "--database", owner)
}

// copyOut returns what statements that end with COPY write.
func copyOut(t *testing.T, url, statements string) string {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	var out strings.Builder
	if _, err := conn.CopyTo(t.Context(), &out, statements); err != nil {
		t.Fatal(err)
	}
	return out.String()
}
