//go:build slow && unix

package main

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// startProgram runs the program as a process, and kills it at the end of the test.
func startProgram(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	c := exec.CommandContext(t.Context(), os.Args[0], args...)
	c.Env = []string{asProgram + "=1", "HOME=" + t.TempDir()}
	c.Stderr = t.Output()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() })
	return c
}

func waitUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for !done() {
		if !global.Wait(ctx, 100*time.Millisecond) {
			t.Fatal("timed out waiting until " + what)
		}
	}
}

func unusedAddr(t *testing.T) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	return listener.Addr().String()
}

// httpGet returns the status and the body, or 0 if the request fails.
func httpGet(t *testing.T, url string) (status int, body string) {
	t.Helper()
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, ""
	}
	defer func() { _ = response.Body.Close() }()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

// runSQL runs statements and returns the first value of the last result.
func runSQL(t *testing.T, url, statements string) string {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	results, err := conn.PgConn().Exec(t.Context(), statements).ReadAll()
	if err != nil {
		t.Fatalf("%s: %v", statements, err)
	}
	if rows := results[len(results)-1].Rows; len(rows) > 0 {
		return string(rows[0][0])
	}
	return ""
}

func migrateWithRole(t *testing.T, owner, node string, flags ...string) {
	t.Helper()
	c := exec.CommandContext(t.Context(), os.Args[0], append([]string{"migrate"}, flags...)...)
	c.Env = []string{asProgram + "=1", "HOME=" + t.TempDir(), "GP_DATABASEURL=" + owner, "GP_NODEDATABASEURL=" + node}
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("migrate: %v\n%s", err, out)
	}
}

// pastRows returns signed rows for the given number of rounds, 50 pairs each, oldest first.
func pastRows(t *testing.T, network *storetest.Network, from time.Time, step time.Duration, rounds int) (rows []consensus.Row) {
	t.Helper()
	network.Pairs = storetest.Pairs(50)
	for i := range rounds {
		round := consensus.Round(from.Add(time.Duration(i) * step).Unix())
		rows = append(rows, storetest.Rows(network.Certify(t, round, 3000+i), "acme")...)
	}
	return rows
}

func TestMirrorSurvivesKills(t *testing.T) {
	t.Parallel()
	rows := pastRows(t, storetest.NewNetwork(t, "acme", 1, 1), first().AddDate(0, -6, 0), 16*time.Hour, 200)
	original := storeOf(t, rows)
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	migrateWithRole(t, owner, node, "--partition")
	for name, target := range map[string]string{"SQLite": newSQLite(t), "Postgres": node} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(42, 42))
			args := mirrorArgs(rows[0].FirstSigner, target, sourceOf(t, original, 500, nil), sourceOf(t, original, 333, nil))
			copied, stored, interrupted := openStore(t, target), 0, 0
			for stored < len(rows)-3*store.MaxInsert && interrupted < 5 {
				// Wait for progress first, so that the kills land inside the copy on any machine.
				mirror, before := startProgram(t, args...), stored
				waitUntil(t, "more rows are stored", func() bool { return len(rowsIn(t, copied)) > before })
				global.Wait(t.Context(), time.Duration(random.IntN(100))*time.Millisecond)
				_, _ = mirror.Process.Kill(), mirror.Wait()
				// The server may still be finishing a statement of the killed process.
				global.Wait(t.Context(), 200*time.Millisecond)
				if stored = len(rowsIn(t, copied)); stored < len(rows) {
					interrupted++
				}
			}
			t.Logf("killed %d times before the copy was complete", interrupted)
			if interrupted < 2 {
				t.Errorf("%d kills interrupted the copy, want at least 2", interrupted)
			}
			expect(t, 0, fmt.Sprint(len(rows), " read"), "", "", args...)
			expectRows(t, target, rows)
		})
	}
}

func TestMirrorFollowsItsSourcesAndServesTheAPI(t *testing.T) {
	t.Parallel()
	network, now := storetest.NewNetwork(t, "acme", 1, 1), time.Now().Truncate(time.Minute)
	rows := pastRows(t, network, now.Add(-5*time.Minute), time.Minute, 6)
	ancient := pastRows(t, network, now.AddDate(-1, 0, 0), time.Minute, 1)
	early, late, newest := slices.Concat(rows[:50], rows[100:250]), rows[50:100], rows[250:]
	original, target, addr := storeOf(t, early), newSQLite(t), unusedAddr(t)
	faulty := sourceOf(t, original, 500, func(page []consensus.Row) []consensus.Row {
		for i := range page {
			page[i].Price = ancient[49].Price
		}
		return page[:min(1, len(page))]
	})
	args := mirrorArgs(rows[0].FirstSigner, target, sourceOf(t, original, 500, nil), faulty, "http://127.0.0.1:1")
	mirror := startProgram(t, append(args, "--follow", "--addr", addr)...)
	served := func(path string, status int, want ...string) {
		t.Helper()
		waitUntil(t, fmt.Sprintf("%s returns %d and %q", path, status, want), func() bool {
			got, body := httpGet(t, "http://"+addr+path)
			return got == status && !slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(body, text) })
		})
	}
	served("/v1/prices/latest", 200, rows[200].ID.String())
	if _, err := openStore(t, original).Insert(t.Context(), slices.Concat(late, newest, ancient)); err != nil {
		t.Fatal(err)
	}
	served("/v1/prices/latest?verify=1", 200, newest[0].ID.String(), `"ok":true`)
	served("/v1/prices/"+late[7].ID.String(), 200, `"stored":true`)
	served(fmt.Sprint("/v1/prices/latest?at=", now.Add(-time.Hour).Unix()), 200, ancient[0].ID.String())
	served("/v1/prices/latest?pair=NO-PAIR", 404)
	served("/v1/pairs", 200, string(rows[49].Pair))
	served("/v1/candles?every=1m", 200, `"twap"`)
	served("/v1/rounds", 200, `"rounds":[]`)
	served("/v1/rounds?id=0x1234abcd", 404, "query a node instead")
	served("/readyz", 200)
	served("/", 200, `"name":"sources","state":"warning"`, `"name":"rows","state":"warning"`, `"name":"store","state":"ok"`)
	served("/metrics", 200, `gossip_price_mirror_source_up{source="http://127.0.0.1:1"} 0`, `result="invalid"`,
		"gossip_price_mirror_latest_round_seconds")
	expect(t, 0, "Mirror of network acme", "", "", "status", "--url", "http://"+addr)

	// A mirror can be the source of another.
	second := newSQLite(t)
	expect(t, 0, "350 stored", "", "", mirrorArgs(rows[0].FirstSigner, second, "http://"+addr)...)
	expectRows(t, second, slices.Concat(rows, ancient))
	if err := mirror.Process.Signal(syscall.SIGTERM); err != nil || mirror.Wait() != nil {
		t.Errorf("after SIGTERM the mirror ended with %s (error: %v), want code 0", mirror.ProcessState, err)
	}

	// Without a source, it still serves what it has, but isn't ready.
	startProgram(t, append(mirrorArgs(rows[0].FirstSigner, target, "http://127.0.0.1:1"), "--follow", "--addr", addr)...)
	served("/v1/prices/latest", 200, newest[0].ID.String())
	served("/readyz", 503, "cannot reach")

	// A mirror without a valid row isn't ready either.
	addr = unusedAddr(t)
	startProgram(t, append(mirrorArgs(rows[0].FirstSigner, newSQLite(t), faulty), "--follow", "--addr", addr)...)
	served("/readyz", 503, "there is no price yet")
}

// The test also covers starting from a table in which a tenant policy shows no rows yet.
func TestMirrorReportsFailedInserts(t *testing.T) {
	t.Parallel()
	rows := pastRows(t, storetest.NewNetwork(t, "acme", 1, 1), time.Now().Add(-2*time.Minute), time.Minute, 2)
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	migrateWithRole(t, owner, node)
	runSQL(t, owner, "ALTER TABLE prices ENABLE ROW LEVEL SECURITY; CREATE POLICY tenant ON prices USING (network = 'acme')")
	current, addr := storeOf(t, rows[:50]), unusedAddr(t)
	args := mirrorArgs(rows[0].FirstSigner, node, sourceOf(t, current, 500, nil), sourceOf(t, storeOf(t, rows[:50]), 500, nil))
	startProgram(t, append(args, "--follow", "--addr", addr)...)
	responds := func(path string, want int) func() bool {
		return func() bool { status, _ := httpGet(t, "http://"+addr+path); return status == want }
	}
	waitUntil(t, "the first round is copied", responds("/v1/prices/latest", http.StatusOK))
	runSQL(t, owner, `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER fail BEFORE INSERT ON prices FOR EACH ROW EXECUTE FUNCTION fail()`)
	if _, err := openStore(t, current).Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the mirror isn't ready", responds("/readyz", http.StatusServiceUnavailable))
	for range 50 { // the other source has only duplicates, which succeed
		if global.Wait(t.Context(), 100*time.Millisecond); responds("/readyz", http.StatusOK)() {
			t.Fatal("the mirror is ready while its inserts fail")
		}
	}
	runSQL(t, owner, "DROP TRIGGER fail ON prices")
	waitUntil(t, "the second round is copied", responds("/v1/prices/"+rows[99].ID.String(), http.StatusOK))
}

// A writer commits a row while prune is waiting to lock its partition.
func TestPruneExportsARowCommittedLate(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t, "-c", "default_transaction_isolation=serializable").NodeDatabase(t)
	migrateWithRole(t, owner, node, "--partition")
	rows, signer := signedRows(t, "acme", 1)
	expect(t, 0, "2 stored", "", jsonLines(t, rows...), mirrorArgs(signer, node, "-")...)
	writer := begin(t, owner, `INSERT INTO prices SELECT (jsonb_populate_record(p, '{"id": "late"}')).* FROM prices p LIMIT 1`)
	export := filepath.Join(t.TempDir(), "old.csv")
	prune := startProgram(t, "prune", "--older-than", "2026-12-01", "--export", export, "--database", owner, "--yes")
	waitUntil(t, "prune waits", func() bool { return runSQL(t, owner, "SELECT 1 FROM pg_locks WHERE NOT granted") != "" })
	if _, err := writer.Exec(t.Context(), "COMMIT"); err != nil || prune.Wait() != nil {
		t.Fatalf("prune ended with %s (commit error: %v), want code 0", prune.ProcessState, err)
	}
	if text := readFile(t, export); !strings.Contains(text, "\nlate,") {
		t.Errorf("the late row is not in the export:\n%s", text)
	}
}

// oldMonths is a partitioned table with 100 rows in each of May, June, July and August 2026.
type oldMonths struct {
	owner, node, export string
	rows                []consensus.Row
}

func newOldMonths(t *testing.T, server *postgrestest.Server) *oldMonths {
	t.Helper()
	m := &oldMonths{export: filepath.Join(t.TempDir(), "old.csv")}
	m.owner, m.node = server.NodeDatabase(t)
	m.rows = pastRows(t, storetest.NewNetwork(t, "acme", 1, 1), time.Date(2026, 5, 10, 0, 0, 0, 0, time.UTC), 15*24*time.Hour, 8)
	migrateWithRole(t, m.owner, m.node, "--partition")
	expect(t, 0, "400 stored", "", jsonLines(t, m.rows...), mirrorArgs(m.rows[0].FirstSigner, m.node, "-")...)
	return m
}

// args returns a command that prunes May to July.
func (m *oldMonths) args(database string, flags ...string) []string {
	return append([]string{"prune", "--older-than", "2026-08-01", "--yes", "--database", database}, flags...)
}

// expectPruned checks that only August is left, and that the export has each of the other rows once.
func (m *oldMonths) expectPruned(t *testing.T, extraIDs ...string) {
	t.Helper()
	expectRows(t, m.node, m.rows[300:])
	records, err := csv.NewReader(strings.NewReader(readFile(t, m.export))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, record := range records {
		got = append(got, record[0])
	}
	want := slices.Concat([]string{"id"}, extraIDs)
	for _, row := range m.rows[:300] {
		want = append(want, row.ID.String())
	}
	if got[0] != "id" || !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("the export has %d lines and starts with %q, want a header and each of %d rows once", len(got), got[0], len(want)-1)
	}
}

// begin runs statements in a transaction that stays open.
func begin(t *testing.T, url, statements string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	if _, err := conn.Exec(t.Context(), "BEGIN; "+statements); err != nil {
		t.Fatal(err)
	}
	return conn
}

const createTrades = `CREATE TABLE trades (price_id text, round_time timestamptz);
	INSERT INTO trades SELECT id, round_time FROM prices ORDER BY round_time LIMIT 1;
	ALTER TABLE trades ADD FOREIGN KEY (price_id, round_time) REFERENCES prices `

func TestPruneDeletesInBatchesIfDropFails(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, c := range map[string]struct{ setup, user, network, reason, kept string }{
		"foreign key": {setup: createTrades + "ON DELETE CASCADE", reason: `from table "trades"`, kept: "1"},
		"view":        {setup: "CREATE VIEW june AS TABLE prices_2026_06", reason: "view june", kept: "1"},
		"not the owner": {
			setup: "GRANT ALL ON prices, prices_2026_05 TO janitor", user: "janitor", reason: "must be owner", kept: "3",
		},
		"unreadable partitions": {setup: "GRANT ALL ON prices TO cleaner", user: "cleaner", network: "acme", kept: "3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newOldMonths(t, server)
			args := m.args(m.owner)
			if c.user != "" {
				args = m.args(m.urlOfNewRole(t, c.user))
			}
			if c.network != "" {
				args = append(args, "--network", c.network)
			}
			runSQL(t, m.owner, c.setup)
			expect(t, 0, "deleted 300 rows", c.reason, "", append(args, "--export", m.export)...)
			m.expectPruned(t)
			if got := runSQL(t, m.owner, "SELECT count(*) FROM pg_tables WHERE tablename ~ '^prices_2026_0[5-7]'"); got != c.kept {
				t.Errorf("%s old partitions are left, want %s", got, c.kept)
			}
			if name == "foreign key" { // the cascade has removed the reference, so the partition can be dropped now
				expect(t, 0, "prices_2026_05\ndeleted 0 rows", "", "", args...)
				expect(t, 0, "nothing to delete", "", "", args...)
				return
			}
			expect(t, 0, "", c.reason, "", args...) // the empty partitions don't fail the next run
		})
	}
}

func (m *oldMonths) urlOfNewRole(t *testing.T, name string) string {
	t.Helper()
	runSQL(t, m.owner, "SET password_encryption = 'scram-sha-256'; CREATE ROLE "+name+" LOGIN PASSWORD 'secret'")
	u, err := url.Parse(m.node)
	if err != nil {
		t.Fatal(err)
	}
	u.User = url.UserPassword(name, "secret")
	return u.String()
}

func TestPruneKeepsReferencedRows(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for _, option := range []string{"ON DELETE RESTRICT", "NOT DEFERRABLE", "INITIALLY DEFERRED"} {
		m := newOldMonths(t, server)
		runSQL(t, m.owner, createTrades+option)
		expect(t, exitFailure, "deleted 200 rows", "delete the referencing rows first", "", m.args(m.owner)...)
		expectRows(t, m.node, slices.Concat(m.rows[:100], m.rows[300:]))
	}
}

// A writer locks the table before prune does, and then needs the partition that prune has locked.
func TestPruneYieldsToAWriterToAvoidDeadlock(t *testing.T) {
	t.Parallel()
	m := newOldMonths(t, postgrestest.Start(t))
	writer := begin(t, m.owner, "LOCK ONLY prices IN ROW EXCLUSIVE MODE") // the first step of an INSERT
	var prune sync.WaitGroup
	defer prune.Wait()
	prune.Go(func() {
		expect(t, 0, "deleted 301 rows", "another session is waiting", "", m.args(m.owner, "--export", m.export)...)
	})
	waitUntil(t, "prune waits", func() bool { return runSQL(t, m.owner, "SELECT 1 FROM pg_locks WHERE NOT granted") != "" })
	const insert = `INSERT INTO prices SELECT (jsonb_populate_record(p, '{"id": "late"}')).* FROM prices_2026_05 p LIMIT 1; COMMIT`
	if _, err := writer.Exec(t.Context(), insert); err != nil {
		t.Fatal(err)
	}
	prune.Wait()
	m.expectPruned(t, "late")
}

// A reader keeps a transaction open, as pg_dump does. Each attempt to drop a partition delays the other sessions, so
// prune must not try every partition.
func TestPruneTriesOnlyOneDropDuringALongRead(t *testing.T) {
	t.Parallel()
	m := newOldMonths(t, postgrestest.Start(t))
	reader := begin(t, m.owner, "LOCK prices IN ACCESS SHARE MODE")
	code, stdout, stderr := gp(t, "", m.args(m.owner, "--export", m.export)...)
	if code != 0 || !strings.Contains(stdout, "deleted 300 rows") || strings.Count(stderr, "cannot drop") != 1 {
		t.Fatalf("exit code %d, want 0, 300 deleted rows and one failed drop\n%s%s", code, stdout, stderr)
	}
	m.expectPruned(t)
	if _, err := reader.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "prices_2026_07\ndeleted 0 rows", "", "", m.args(m.owner)...)
	expect(t, 0, "nothing to delete", "", "", m.args(m.owner)...)
}

// One partition ends 30 minutes after the cutoff. Outside the ISO date style, Postgres prints Irish summer time as IST,
// and can parse that as Israel's time, which is an hour ahead.
func TestPruneReadsPartitionBoundsInAnyDateStyle(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t, "-c", "datestyle=SQL", "-c", "timezone=Europe/Dublin", "-c", "enable_nestloop=off")
	m := newOldMonths(t, server)
	runSQL(t, m.owner, `CREATE TABLE "Prices 2019_b" PARTITION OF prices FOR VALUES FROM (MINVALUE) TO ('2019-07-15 00:30Z');
		CREATE TABLE other (name text) PARTITION BY RANGE (name);
		CREATE TABLE other_a PARTITION OF other FOR VALUES FROM ('a') TO ('b')`)
	pooled := server.Pooler(t).Through(t, m.owner) // discards the date style that the driver requests
	expect(t, 0, "nothing to delete", "", "", "prune", "--older-than", "2019-07-15", "--database", pooled, "--yes")
	expect(t, 0, "drop: \"Prices 2019_b\"\n", "", "", "prune", "--older-than", "2019-07-16", "--database", pooled, "--yes")
	expect(t, 0, "nothing to delete", "", "", "prune", "--older-than", "2019-07-16", "--database", pooled)
}

func TestPruneLiftsTransactionTimeout(t *testing.T) {
	t.Parallel()
	m := newOldMonths(t, postgrestest.Start(t))
	if runSQL(t, m.owner, "SELECT current_setting('transaction_timeout', true)") == "" {
		t.Skip("transaction_timeout needs Postgres 17 or later")
	}
	runSQL(t, m.owner, `CREATE VIEW june AS TABLE prices_2026_06;
		CREATE FUNCTION check_timeout() RETURNS trigger LANGUAGE plpgsql AS
			$$BEGIN ASSERT current_setting('transaction_timeout') = '0'; RETURN NULL; END$$;
		CREATE TRIGGER check_timeout BEFORE DELETE ON prices EXECUTE FUNCTION check_timeout();
		ALTER ROLE CURRENT_USER SET transaction_timeout = '1h'`)
	expect(t, 0, "deleted 300 rows", "", "", m.args(m.owner)...)
}

// liveNetwork is a devnet with one-second rounds.
type liveNetwork struct {
	url, roster string
	*exec.Cmd
}

func startDevnet(t *testing.T, dir, database string) liveNetwork {
	t.Helper()
	addr := unusedAddr(t)
	n := liveNetwork{url: "http://" + addr, roster: filepath.Join(dir, "roster.txt")}
	n.Cmd = startProgram(t, "devnet", "--nodes", "3", "--interval", "1s", "--settle", "1s", "--flush", "1s", "--data", dir,
		"--database", database, "--api", addr, "--prices", "../../global/source/eth-usd-coinbase-1m.csv")
	n.awaitRows(t, 3)
	return n
}

// awaitRows waits until the devnet has stored the given number of new rounds.
func (n liveNetwork) awaitRows(t *testing.T, rounds int) {
	t.Helper()
	path := fmt.Sprint(n.url, "/v1/prices?since=", time.Now().Unix())
	waitUntil(t, "the devnet stores prices", func() bool {
		var page struct{ Prices []json.RawMessage }
		_, body := httpGet(t, path)
		return json.Unmarshal([]byte(body), &page) == nil && len(page.Prices) >= rounds
	})
}

// The lost rows are older than any journal, so only another node's database has them.
func TestMirrorRestoresALostDatabaseFromAPeer(t *testing.T) {
	t.Parallel()
	founders := storetest.NewNetwork(t, "devnet", 3, 3)
	var old []consensus.Row
	for day := range 400 {
		round := consensus.Round(time.Now().AddDate(0, 0, -3-day).Unix())
		old = append(old, storetest.Rows(founders.Certify(t, round, 3000+day), "devnet")...)
	}
	dir, peerDatabase := t.TempDir(), storeOf(t, old)
	peer := startDevnet(t, dir, peerDatabase)
	signers := strings.Fields(readFile(t, peer.roster))
	for _, member := range founders.Roster {
		signers = append(signers, member.String())
	}
	signers = slices.DeleteFunc(signers, func(word string) bool { return !strings.HasPrefix(word, "0x") })

	owner, node := postgrestest.Start(t).NodeDatabase(t)
	migrateWithRole(t, owner, node) // the replacement for the lost database
	mirror := []string{"mirror", "--from", peer.url, "--signers", strings.Join(signers, ","), "--quorum=3", "--network", "devnet"}
	expect(t, 0, " 0 invalid", "", "", append(mirror, "--database", node)...)
	yesterday := time.Now().AddDate(0, 0, -1).Format(time.DateOnly)
	export := func(database string) string {
		return expect(t, 0, "", "", "", "prices", "--database", database, "--network", "devnet", "--from", "2020-01-01", "--to", yesterday)
	}
	if got := export(node); got != export(peerDatabase) || strings.Count(got, "\n") != len(old)+1 {
		t.Errorf("the restored rows differ from the peer's:\n%.500s", got)
	}

	// Nodes accept the restored rows as their own, and add no second row for any round.
	_, _ = peer.Process.Signal(syscall.SIGTERM), peer.Wait()
	restored := startDevnet(t, dir, node)
	if _, checks := httpGet(t, restored.url+"/v1/checks"); !strings.Contains(checks, `"name":"store","state":"ok"`) {
		t.Errorf("want the store check to be ok in: %s", checks)
	}
	if got := runSQL(t, owner, "SELECT count(*) - count(DISTINCT (pair, round_time)) FROM prices"); got != "0" {
		t.Errorf("got %s duplicate rows, want 0", got)
	}
}

func TestPartitionAndPruneWorkWhileNodesWrite(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	migrateWithRole(t, owner, node)
	const cutoff = "2026-08-25"
	acme := storetest.NewNetwork(t, "acme", 1, 1)
	july := pastRows(t, acme, time.Date(2026, 7, 1, 0, 0, 0, 0, time.UTC), 72*time.Hour, 11)
	august := pastRows(t, acme, time.Date(2026, 8, 1, 0, 0, 0, 0, time.UTC), 5*time.Hour, 110) // more than one batch
	kept := pastRows(t, acme, time.Date(2026, 8, 25, 0, 0, 0, 0, time.UTC), 24*time.Hour, 15)  // until September 8
	rows, pruned := slices.Concat(july, august, kept), len(july)+len(august)
	signer := rows[0].FirstSigner
	expect(t, 0, "", "", jsonLines(t, rows...), mirrorArgs(signer, node, "-")...)
	network := startDevnet(t, t.TempDir(), node)

	migrateWithRole(t, owner, node, "--partition")
	network.awaitRows(t, 2)
	export := filepath.Join(t.TempDir(), "old.csv")
	prune := []string{"prune", "--older-than", cutoff, "--network", "acme", "--export", export, "--database"}
	expect(t, exitFailure, "", "the table's owner", "", append(prune, node)...)
	expect(t, 0, "partitions to drop: prices_2026_07\n", "", "", append(prune, owner)...)

	// A long query delays the drop, but not the nodes.
	var reader sync.WaitGroup
	reader.Go(func() { runSQL(t, owner, "BEGIN; SELECT count(*) FROM prices; SELECT pg_sleep(4); COMMIT") })
	expect(t, 0, fmt.Sprintf("deleted %d rows", pruned), "", "", append(prune, owner, "--yes")...)
	reader.Wait()
	network.awaitRows(t, 2)

	if got := runSQL(t, owner, "SELECT to_regclass('prices_2026_07')"); got != "" {
		t.Errorf("the partition %s still exists, want it dropped", got)
	}
	expectRows(t, node, rows[pruned:])
	expect(t, 0, fmt.Sprint(pruned, " ok"), "", "", "verify", "--signers", signer.String(), "--quorum", "1", export)
	expect(t, 0, fmt.Sprint(pruned, " stored"), "", "", mirrorArgs(signer, node, export)...)
	expectRows(t, node, rows)

	// Every round that the network signed in the meantime is stored exactly once.
	var signed struct {
		Rounds []struct{ Prices []struct{ ID string } }
	}
	_, body := httpGet(t, network.url+"/v1/rounds?limit=500")
	if err := json.Unmarshal([]byte(body), &signed); err != nil || len(signed.Rounds) < 7 {
		t.Fatalf("got %d rounds (error: %v), want at least 7: %s", len(signed.Rounds), err, body)
	}
	network.awaitRows(t, 2)
	for _, round := range signed.Rounds {
		if id := round.Prices[0].ID; id != "" && runSQL(t, owner, "SELECT count(*) FROM prices WHERE id = '"+id+"'") != "1" {
			t.Errorf("the signed price %s is not stored exactly once", id)
		}
	}
}
