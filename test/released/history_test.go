//go:build slow || record

package released_test

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver for queryText

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// restoreDatabase loads a recorded dump into a new server. It returns the owner's URL and connection.
func (r release) restoreDatabase(t *testing.T, file string) (string, *pgx.Conn) {
	t.Helper()
	owner := postgrestest.Start(t).Database(t)
	connection, err := pgx.Connect(t.Context(), owner)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = connection.Close(context.WithoutCancel(t.Context())) })
	const roles = "CREATE ROLE released_node1 LOGIN PASSWORD 'password';" +
		"CREATE ROLE released_node2 LOGIN PASSWORD 'password';"
	dump := string(r.read(t, file))
	if _, err := connection.PgConn().Exec(t.Context(), roles+dump).ReadAll(); err != nil {
		t.Fatal(err)
	}
	return owner, connection
}

// databaseFiles names the recorded database of each kind.
var databaseFiles = map[string]string{
	"sqlite": "prices.db", "postgres": "postgres.sql", "partitioned": "partitioned/postgres.sql",
}

// openCopy returns the URL of a copy of a recorded SQLite file or Postgres dump.
func (r release) openCopy(t *testing.T, file string) string {
	t.Helper()
	if filepath.Ext(file) == ".db" {
		return "sqlite:" + filepath.Join(r.copyOf(t, filepath.Dir(file)), filepath.Base(file))
	}
	owner, _ := r.restoreDatabase(t, file)
	return owner
}

// queryText returns the only value that a query selects from a SQLite or Postgres database.
func queryText(t *testing.T, database, query string) (text string) {
	t.Helper()
	driver := "pgx"
	if file, ok := strings.CutPrefix(database, "sqlite:"); ok {
		driver, database = "sqlite", file
	}
	db, err := sql.Open(driver, database)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	if err := db.QueryRowContext(t.Context(), query).Scan(&text); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return text
}

// candlesOf returns the candles that a program reads from a database, as JSON lines.
func candlesOf(t *testing.T, program, database string) []byte {
	t.Helper()
	return []byte(mustRun(t, program, "", nil,
		"candles", "--all", "--every", "1d", "--json", "--network", cluster.Network, "--database", database))
}

// mirrorArguments returns the arguments that copy the recorded network's prices from a source into a database.
func (r release) mirrorArguments(t *testing.T, source, database string) []string {
	t.Helper()
	signers := setting(t, r.nodeSettings(t), "GP_SIGNERS")
	return []string{"mirror", "--from", source, "--database", database, "--network", cluster.Network, "--signers", signers}
}

// follow runs a following mirror until it has copied the source's history and done returns true.
func (r release) follow(t *testing.T, program, source, database, dataDir string, done func() bool) {
	t.Helper()
	log, err := os.Create(filepath.Join(dataDir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	command := exec.CommandContext(t.Context(), program, append(r.mirrorArguments(t, source, database), "--follow")...)
	command.Env, command.Stderr = []string{"GP_DATADIR=" + dataDir, "GP_APIADDR=127.0.0.1:0"}, log
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = command.Process.Signal(syscall.SIGTERM)
		if err := command.Wait(); err != nil || t.Failed() {
			t.Errorf("the mirror exited with error %v; its log:\n%s", err, readFile(t, dataDir, "log"))
		}
	}()
	cluster.Eventually(t, time.Minute, "the mirror copies the history, and rescans it from its bookmark", func() bool {
		return strings.Contains(readFile(t, dataDir, "log"), "history copied") && done()
	})
}

// bookmarkPath returns where the releases keep a source's bookmark. The name depends on URLs that differ in each
// run, so it can't be recorded. The recorder checks this function against the release instead.
func bookmarkPath(t *testing.T, source, database, dataDir string) string {
	t.Helper()
	id, dir := queryText(t, database, "SELECT id FROM price_store"), filepath.Join(dataDir, "mirror")
	if file, ok := strings.CutPrefix(database, "sqlite:"); ok {
		dir = file + "-mirror"
	} else {
		id += " " + strings.Replace(database, ":password@", ":xxxxx@", 1)
	}
	key := sha256.Sum256(fmt.Appendln(nil, id, cluster.Network, source))
	return filepath.Join(dir, fmt.Sprintf("%x.json", key[:16]))
}

// rescanOf returns the position of the rescan in a released bookmark, or the zero time.
func rescanOf(bookmark []byte) time.Time {
	var state struct{ Rescan time.Time }
	_ = json.Unmarshal(bookmark, &state)
	return state.Rescan
}

// skippedRow is the index of the row in bookmarks/source.json that the release's mirror received with a wrong ID.
const skippedRow = 3

// serveRows serves rows, newest first, as one page of /v1/prices, and returns the server's URL. It passes the end of
// each requested range and the indexes of the rows in that range to observe.
func serveRows(t *testing.T, rows []consensus.Row, observe func(until time.Time, indexes []int)) string {
	t.Helper()
	routes := http.NewServeMux()
	routes.HandleFunc("/v1/prices", func(w http.ResponseWriter, request *http.Request) {
		since, _ := time.Parse(time.RFC3339, request.FormValue("since"))
		until, _ := time.Parse(time.RFC3339, request.FormValue("until"))
		page, indexes := []consensus.Row{}, []int{}
		for i, row := range rows {
			if !row.RoundTime.Before(since) && (until.IsZero() || row.RoundTime.Before(until)) {
				page, indexes = append(page, row), append(indexes, i)
			}
		}
		observe(until, indexes)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"prices": page})
	})
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	return server.URL
}

// gapFile is the name of the gap file in a node's data directory.
const gapFile = cluster.Network + ".gaps.json"

// gapsOf returns the start and end of each gap in a released gap file.
func gapsOf(file []byte) (bounds []string) {
	var gaps []struct{ After, Before consensus.Round }
	_ = json.Unmarshal(file, &gaps)
	for _, gap := range gaps {
		bounds = append(bounds, global.RFC3339(gap.After.Start()), global.RFC3339(gap.Before.Start()))
	}
	return bounds
}
