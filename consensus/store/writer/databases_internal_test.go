//go:build slow

package writer

import (
	"context"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// database is a Postgres database on which a test performs operator tasks.
type database struct {
	t           *testing.T
	owner, node string // URLs
	name        string
}

func newDatabase(t *testing.T, server *postgrestest.Server) *database {
	t.Helper()
	owner, node := server.NodeDatabase(t)
	parsed, err := url.Parse(owner)
	if err != nil {
		t.Fatal(err)
	}
	d := &database{t, owner, node, strings.TrimPrefix(parsed.Path, "/")}
	d.migrate()
	return d
}

func (d *database) migrate() {
	d.t.Helper()
	if _, err := migrations.Run(d.t.Context(), migrations.Options{DatabaseURL: d.owner, NodeURL: d.node}); err != nil {
		d.t.Fatal(err)
	}
}

// run disconnects all clients from the database, then runs statements as the server's owner. %d stands for the
// database's name.
func (d *database) run(statements ...string) {
	d.t.Helper()
	ctx := context.WithoutCancel(d.t.Context()) // run is also called during cleanup
	conn, err := pgx.Connect(ctx, strings.Replace(d.owner, "/"+d.name, "/postgres", 1))
	if err != nil {
		d.t.Fatal(err)
	}
	defer func() { _ = conn.Close(ctx) }()
	for _, s := range append([]string{"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '%d'"}, statements...) {
		if _, err := conn.Exec(ctx, strings.ReplaceAll(s, "%d", d.name)); err != nil {
			d.t.Fatalf("%s: %v", s, err)
		}
	}
}

// runInside runs statements in the database as its owner.
func (d *database) runInside(statements string) {
	d.t.Helper()
	conn, err := pgx.Connect(d.t.Context(), d.owner)
	if err != nil {
		d.t.Fatal(err)
	}
	defer func() { _ = conn.Close(d.t.Context()) }()
	if _, err := conn.Exec(d.t.Context(), statements); err != nil {
		d.t.Fatal(err)
	}
}

// writer restarts w on this database.
func (d *database) writer(w *testWriter) *testWriter {
	d.t.Helper()
	prices, err := store.Open(d.t.Context(), d.node)
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { _ = prices.Close() })
	_ = w.Journal.Close()
	w.start(d.t, prices)
	return w
}

// writeRounds writes a range of rounds, one per turn.
func (w *testWriter) writeRounds(t *testing.T, from, until int) {
	t.Helper()
	for i := from; i < until; i++ {
		w.keep(t, w.network.Certify(t, writeRound+consensus.Round(i), 1))
		w.turn(t)
	}
}

// wantStored checks that the database has one row per round, and that nothing is pending.
func (w *testWriter) wantStored(t *testing.T, rounds int) {
	t.Helper()
	page, err := w.Prices.List(t.Context(), store.Query{Network: "write"})
	if err != nil || len(page.Rows) != rounds || w.State().Backlog.Waiting > 0 || w.State().Err != nil {
		t.Errorf("got %d rows, %v and state %+v; want %d rows, no error and nothing pending",
			len(page.Rows), err, w.State(), rounds)
	}
}

// After the database is restored, replaced, copied or reconfigured, the writer either recovers by itself or
// reports an error that says what to do.
func TestWriterRecoversFromDatabaseMaintenance(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	for name, test := range map[string]func(t *testing.T, d *database, w *testWriter){
		"an old backup is restored": func(t *testing.T, d *database, w *testWriter) {
			w.writeRounds(t, 0, 4)
			d.run("CREATE DATABASE %d_backup TEMPLATE %d")
			w.writeRounds(t, 4, 8)
			d.run("DROP DATABASE %d WITH (FORCE)", "ALTER DATABASE %d_backup RENAME TO %d")
			w.writeRounds(t, 8, 12) // it takes two turns to notice
			w.turn(t)
			w.wantStored(t, 12)
		},
		"a new database takes its place": func(t *testing.T, d *database, w *testWriter) {
			w.writeRounds(t, 0, 4)
			d.run("DROP DATABASE %d WITH (FORCE)", "CREATE DATABASE %d")
			w.writeRounds(t, 4, 6)
			if err := w.State().Err; err == nil || !strings.Contains(err.Error(), "run: gossip-price migrate") {
				t.Errorf("without tables: error = %v, want it to say to migrate", err)
			}
			d.migrate()
			w.writeRounds(t, 6, 9)
			w.turn(t)
			w.wantStored(t, 9)
		},
		"some nodes write to a copy": func(t *testing.T, d *database, w *testWriter) {
			w.writeRounds(t, 0, 2)
			d.run("CREATE DATABASE %d_copy TEMPLATE %d")
			t.Cleanup(func() { d.run("DROP DATABASE %d_copy WITH (FORCE)") })
			copied := *d
			copied.node = strings.Replace(d.node, d.name, d.name+"_copy", 1)
			other := copied.writer(newTestWriter(t, w.network, w.Prices))
			for i := range consensus.Round(6) { // the copy has the same ID, so the nodes trust each other's claims
				c := w.network.Certify(t, writeRound+2+i, 1)
				w.keep(t, c)
				other.keep(t, c)
				w.writes.Store(i%2 == 0)
				other.writes.Store(i%2 == 1)
				w.turn(t)
				other.turn(t)
			}
			w.writes.Store(true)
			w.turn(t)
			w.wantStored(t, 8)
			other.wantStored(t, 8)
		},
		"its settings are unusual": func(t *testing.T, d *database, w *testWriter) {
			for _, setting := range []string{
				"datestyle = 'German, DMY'", "timezone = 'Asia/Kolkata'", "standard_conforming_strings = off", "backslash_quote = off",
				"bytea_output = escape", "extra_float_digits = -5", "array_nulls = off", "transform_null_equals = on",
				"default_transaction_isolation = serializable", "idle_in_transaction_session_timeout = '1s'", "search_path = '$user', public",
			} {
				d.run("ALTER DATABASE %d SET " + setting)
			}
			d.migrate()
			w.turn(t) // the connections were cut
			w.writeRounds(t, 0, 4)
			w.wantStored(t, 4)
		},
		"a partition is missing": func(t *testing.T, d *database, w *testWriter) {
			d.runInside(`ALTER TABLE prices RENAME TO old;
				CREATE TABLE prices (LIKE old INCLUDING DEFAULTS INCLUDING CONSTRAINTS, PRIMARY KEY (id, round_time))
					PARTITION BY RANGE (round_time);
				DROP TABLE old`)
			d.migrate()
			w.writeRounds(t, 0, 3)
			wantRejection(t, "without it", w.State())
			d.runInside("CREATE TABLE rest PARTITION OF prices DEFAULT")
			w.turn(t)
			w.wantStored(t, 3)
		},
		"the role becomes read-only": func(t *testing.T, d *database, w *testWriter) {
			w.writeRounds(t, 0, 2)
			role, err := url.Parse(d.node)
			if err != nil {
				t.Fatal(err)
			}
			d.run("ALTER ROLE " + role.User.Username() + " SET default_transaction_read_only = on")
			w.writeRounds(t, 2, 4)
			if w.State().Err == nil || w.State().Backlog.Waiting != 2 {
				t.Errorf("state = %+v, want an error and 2 pending prices", w.State())
			}
			d.migrate()
			d.run() // cuts the connections
			w.turn(t)
			w.turn(t)
			w.wantStored(t, 4)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			network := writeNetwork(t)
			d := newDatabase(t, server)
			test(t, d, d.writer(newTestWriter(t, network, nil)))
		})
	}
}
