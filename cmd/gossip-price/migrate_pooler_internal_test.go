//go:build slow

package main

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// A pooler can leave a session with any date style and time zone, and the commands must still print correct rows. In a
// psql export with such settings, each row must either verify or be reported as unreadable.
func TestCommandsHandleAnyDateStyleAndTimeZone(t *testing.T) {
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
				isUnreadable := strings.Count(out, "read row: ") == len(rows) && strings.Contains(out, "PGDATESTYLE=ISO")
				if code != 0 && (!mayFail || !isUnreadable) {
					t.Errorf("%s in %s, %s: got exit code %d, want 0 or, for non-ISO CSV, a hint for each row:\n%s",
						style, zone, statement, code, out)
				}
			}
		}
	}
}

// When the owner bypasses the pooler, migrate can't tell whether a user name with a dot means ROLE.PROJECT.
func TestMigrateWarnsAboutADottedRoleName(t *testing.T) {
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	t.Setenv("GP_NODEDATABASEURL", strings.Replace(node, "node_", "node.", 1))
	expect(t, 0, `CREATE ROLE "node.`, "if your pooler uses ROLE.PROJECT logins", "",
		"migrate", "--database", owner)
	if _, _, stderr := gp(t, "", "migrate", "--database", owner); strings.Contains(stderr, "ROLE.PROJECT") {
		t.Errorf("got %q, want no note about a role that already exists", stderr)
	}
}

func TestMigrateMentionsBackupsOnlyIfItAffectsDumps(t *testing.T) {
	t.Parallel()
	url := postgrestest.Start(t).Database(t)
	for _, step := range []struct {
		setup, flags string
		wantNote     bool
	}{
		{"", "", false},
		{
			fixDecimals + "CREATE VIEW highs AS SELECT max(price) OVER (PARTITION BY pair) FROM prices;",
			"--decimals signed", false,
		},
		{"", "--partition --plan", true},
		{"", "--partition", true},
		{"", "--partition", false},
		{"ALTER TABLE prices ENABLE ROW LEVEL SECURITY;", "--plan", true},
		{"", "", true},
		{"", "", false},
		{"ALTER TABLE prices DISABLE ROW LEVEL SECURITY;", "", false},
	} {
		copyOut(t, url, step.setup+"COPY (SELECT) TO STDOUT")
		code, _, stderr := gp(t, "", append([]string{"migrate", "--database", url}, strings.Fields(step.flags)...)...)
		if code != 0 || strings.Contains(stderr, "check your backups") != step.wantNote {
			t.Errorf("%+v: got exit code %d and %q", step, code, stderr)
		}
	}
}

// Compose starts no node unless migrate succeeds. Here the build fails because a table has the index's name.
func TestMigrateOnlyWarnsIfALargeIndexFails(t *testing.T) {
	t.Parallel()
	url := postgrestest.Start(t).Database(t)
	expect(t, 0, "CREATE TABLE", "", "", "migrate", "--database", url)
	copyOut(t, url, `DROP INDEX prices_candles; CREATE TABLE prices_candles ();
		INSERT INTO prices (id, network, pair, price, first_signer, sign_data, proof, lowest,
			highest, observers, round_time, observed_time, lastsigned_time)
		SELECT n, 'n', 'A-B', 1, repeat('s', 1800), '[]', '[]', 1, 3, 4, now(), now(), now() FROM generate_series(1, 20000) n;
		COPY prices_candles TO STDOUT`)
	expect(t, 0, "unfinished", "run migrate again", "", "migrate", "--database", url)
}

func TestMigrateOnlyWarnsAboutAChangedIndex(t *testing.T) {
	t.Parallel()
	url := postgrestest.Start(t).Database(t)
	expect(t, 0, "COMMENT ON TABLE", "", "", "migrate", "--database", url)
	copyOut(t, url, "DROP INDEX prices_pair; CREATE INDEX prices_pair ON prices (pair); COPY (SELECT) TO STDOUT")
	expect(t, 0, "", "warning: index prices_pair", "", "migrate", "--database", url)
}

// copyOut runs statements that end with a COPY TO STDOUT, and returns its output.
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
