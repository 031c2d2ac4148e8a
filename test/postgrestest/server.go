// Package postgrestest runs a real Postgres server for tests and gives each test its own database.
//
// It looks for the server binaries in the directory named by TEST_POSTGRESBIN, then in PATH, then in
// /usr/lib/postgresql/*/bin (highest version first). If there are none, the test fails, or is skipped with
// -short.
package postgrestest

import (
	"context"
	"crypto/rand"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/test/skip"
)

const (
	startTimeout = 60 * time.Second      // for initdb, and again for the server to accept connections
	pollInterval = 20 * time.Millisecond // between connection attempts during startup
	socketPort   = "5432"                // only used in the socket's file name
)

// Server is a Postgres server that runs for the duration of a test and its subtests. The superuser needs no
// password; other roles do.
type Server struct {
	admin url.URL // used to create databases
	serve func()  // starts the process, and waits for it
}

// Start starts a server that runs until t and its subtests finish. To share it, call Start in a top-level test
// and Database in its parallel subtests. options are passed to postgres, for example "-c", "fsync=on". By default,
// durability is turned off for speed.
func Start(t testing.TB, options ...string) *Server {
	t.Helper()
	return start(t, socketPort, options)
}

// hbaConf is the server's pg_hba.conf. It trusts the superuser on the Unix socket. See StartTCP for the TCP
// rules.
const hbaConf = `local all postgres trust
local all all scram-sha-256
hostssl all cert_node all cert
host all all all scram-sha-256
`

func start(t testing.TB, port string, options []string) *Server {
	t.Helper()
	bin := binaries(t)
	dir := socketDir(t)
	data, rules := filepath.Join(dir, "data"), filepath.Join(dir, "access")
	writeFile(t, rules, hbaConf)
	as := unprivileged(t, dir, rules)
	createData(t, bin, dir, as)
	command := append([]string{
		filepath.Join(bin, "postgres"), "-D", data, "-k", dir, "-c", "listen_addresses=", "-c", "port=" + port,
		"-c", "fsync=off", "-c", "synchronous_commit=off", "-c", "full_page_writes=off",
		"-c", "max_connections=200", "-c", "hba_file=" + rules,
		"-c", "password_encryption=scram-sha-256", // the default since Postgres 14
	}, options...)
	s := serverAt(dir, port)
	s.serve = func() { s.await(t, serve(t, as, "INT", command)) }
	s.serve()
	return s
}

// Stop shuts down a server from Start or StartTCP, and returns a function that starts it again.
func (s *Server) Stop(t testing.TB) (restart func()) {
	t.Helper()
	dir := filepath.Join(s.dir(), "data")
	runAs(t, unprivileged(t), exec.CommandContext(t.Context(), filepath.Join(binaries(t), "pg_ctl"), "stop", "-D", dir, "-m", "fast"))
	return s.serve
}

// socketDir returns a temporary directory that is removed when the test ends. Paths from t.TempDir can exceed
// the 107-character limit for a Unix socket.
func socketDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "pg")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func serverAt(dir, port string) *Server {
	return &Server{admin: url.URL{
		Scheme: "postgres", User: url.User("postgres"), Path: "/postgres",
		RawQuery: url.Values{"host": {dir}, "port": {port}}.Encode(),
	}}
}

func (s *Server) dir() string { return s.admin.Query().Get("host") }

func (s *Server) port() string { return s.admin.Query().Get("port") }

func (s *Server) socket() string { return filepath.Join(s.dir(), ".s.PGSQL."+s.port()) }

// await waits for the server to accept connections. On a timeout, it fails the test and prints the server
// log.
func (s *Server) await(t testing.TB, log string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	if err := waitFor(ctx, s.admin.String()); err != nil {
		text, _ := os.ReadFile(log)
		t.Fatalf("the server did not accept connections: %v\n%s", err, text)
	}
}

// serve starts a server process and returns the path of its log. The process is stopped with signal when the
// test ends.
func serve(t testing.TB, as *syscall.SysProcAttr, signal string, command []string) (log string) {
	t.Helper()
	// The wrapper stops the server when its stdin closes, which also happens if the test process dies.
	script := `"$0" "$@" </dev/null & server=$!; cat >/dev/null; kill -` + signal + ` $server; wait $server`
	// t.Context is canceled before the cleanup runs, which would prevent a graceful shutdown.
	server := exec.CommandContext(context.WithoutCancel(t.Context()), "sh", append([]string{"-c", script}, command...)...)
	server.SysProcAttr = as
	file, err := os.Create(filepath.Join(t.TempDir(), "server.log"))
	if err != nil {
		t.Fatal(err)
	}
	server.Stdout, server.Stderr = file, file
	stop, err := server.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(); err != nil {
		t.Fatalf("start the server: %v", err)
	}
	t.Cleanup(func() {
		_, _ = stop.Close(), server.Wait()
		_ = file.Close()
	})
	return file.Name()
}

// unprivileged returns the process attributes for running a server, which won't start as root. If the test
// runs as root, it picks another user and makes that user the owner of paths.
func unprivileged(t testing.TB, paths ...string) *syscall.SysProcAttr {
	t.Helper()
	if os.Geteuid() != 0 {
		return nil
	}
	other, err := user.Lookup("postgres")
	if err != nil {
		other, err = user.Lookup("nobody")
	}
	if err != nil {
		t.Fatalf("find a non-root user: %v", err)
	}
	uid, uidErr := strconv.ParseUint(other.Uid, 10, 32)
	gid, gidErr := strconv.ParseUint(other.Gid, 10, 32)
	if uidErr != nil || gidErr != nil {
		t.Fatalf("user %s has a non-numeric UID or GID", other.Username)
	}
	for _, path := range paths {
		if err := os.Chown(path, int(uid), int(gid)); err != nil {
			t.Fatal(err)
		}
	}
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
}

// waitFor polls the server until it accepts a connection.
func waitFor(ctx context.Context, address string) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		conn, err := pgx.Connect(ctx, address)
		if err == nil {
			return conn.Close(ctx)
		}
		select {
		case <-ctx.Done():
			return err
		case <-ticker.C:
		}
	}
}

// binaries returns the directory that contains initdb and postgres. If there is none, it fails or skips the
// test.
func binaries(t testing.TB) string {
	t.Helper()
	if bin := os.Getenv("TEST_POSTGRESBIN"); bin != "" {
		return bin
	}
	if path, err := exec.LookPath("postgres"); err == nil {
		if path, err = filepath.EvalSymlinks(path); err == nil {
			return filepath.Dir(path)
		}
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin") // only fails for a bad pattern
	if len(found) > 0 {
		return slices.Max(found) // two-digit versions sort correctly as strings
	}
	if testing.Short() {
		skip.Unavailablef(t, "no Postgres binaries")
	}
	t.Fatal("no Postgres binaries found: install the Debian package postgresql, set TEST_POSTGRESBIN to the " +
		"directory with initdb and postgres, or skip these tests with -short")
	return ""
}

// DumpSchema returns the output of pg_dump --schema-only for a database.
func DumpSchema(t testing.TB, address string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), filepath.Join(binaries(t), "pg_dump"), "--schema-only", address).CombinedOutput()
	if err != nil {
		t.Fatalf("pg_dump: %v\n%s", err, out)
	}
	return string(out)
}

// Database creates an empty database and returns its URL.
func (s *Server) Database(t testing.TB) string {
	t.Helper()
	own := s.admin
	name := "gossip_price_test_" + strings.ToLower(rand.Text())
	own.Path = "/" + name
	query := own.Query()
	query.Set("connect_timeout", "60") // don't mistake a busy machine for an outage
	own.RawQuery = query.Encode()
	conn, err := pgx.Connect(t.Context(), s.admin.String())
	if err != nil {
		t.Fatalf("connect to the test server: %v", err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	if _, err := conn.Exec(t.Context(), "CREATE DATABASE "+name); err != nil {
		t.Fatal(err)
	}
	return own.String()
}

// NodeDatabase is like Database but also returns a URL, with a password, for a node role. It does not create
// the role.
func (s *Server) NodeDatabase(t testing.TB) (owner, node string) {
	t.Helper()
	owner = s.Database(t)
	address, err := url.Parse(owner)
	if err != nil {
		t.Fatal(err)
	}
	address.User = url.UserPassword("node_"+strings.ToLower(rand.Text()[:12]), rand.Text())
	return owner, address.String()
}
