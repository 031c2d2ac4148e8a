package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// Database is a Postgres server that a test can stop or crash. All clients connect through its proxy.
type Database struct {
	*Proxy
	t       *testing.T
	attr    *syscall.SysProcAttr
	command []string
	server  *exec.Cmd
}

// NewDatabase starts a server from the binaries in TEST_POSTGRESBIN, and stops it when the test ends.
func NewDatabase(t *testing.T) *Database {
	t.Helper()
	bin := os.Getenv("TEST_POSTGRESBIN")
	if bin == "" {
		t.Fatal("set TEST_POSTGRESBIN to the directory of initdb and postgres, as scripts/chaos.sh does")
	}
	dir, err := os.MkdirTemp("", "pg") // t.TempDir() is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	d := &Database{t: t, attr: &syscall.SysProcAttr{}}
	if os.Geteuid() == 0 { // Postgres won't run as root
		const nobody = 65534
		if err := os.Chown(dir, nobody, nobody); err != nil {
			t.Fatal(err)
		}
		d.attr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	data, port := filepath.Join(dir, "data"), FreePort(t)
	initdb := exec.CommandContext(t.Context(), filepath.Join(bin, "initdb"), "-D", data, "-U", "postgres",
		"-A", "trust", "--no-locale")
	initdb.SysProcAttr = d.attr
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	d.command = []string{
		filepath.Join(bin, "postgres"), "-D", data, "-k", dir, "-c", "listen_addresses=127.0.0.1",
		"-c", fmt.Sprint("port=", port),
	}
	d.Proxy = newProxy(t, fmt.Sprint("127.0.0.1:", port))
	d.Start()
	t.Cleanup(func() {
		d.Stop(syscall.SIGINT)
		_ = os.RemoveAll(dir)
	})
	Eventually(t, time.Minute, "the database accepts connections", func() bool {
		conn, err := pgx.Connect(t.Context(), d.URL())
		return err == nil && conn.Close(t.Context()) == nil
	})
	return d
}

// URL returns the superuser's connection URL.
func (d *Database) URL() string {
	return "postgres://postgres@" + d.Addr() + "/postgres?sslmode=disable"
}

// Start starts the server again after Stop.
func (d *Database) Start() {
	d.server = exec.CommandContext(context.WithoutCancel(d.t.Context()), d.command[0], d.command[1:]...)
	d.server.SysProcAttr = d.attr
	if err := d.server.Start(); err != nil {
		d.t.Error(err)
	}
}

// Stop signals the server and waits for it to exit. SIGINT is a clean shutdown, and SIGQUIT simulates a crash.
func (d *Database) Stop(signal syscall.Signal) {
	_ = d.server.Process.Signal(signal)
	_ = d.server.Wait()
}
