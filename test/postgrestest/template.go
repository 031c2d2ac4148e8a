package postgrestest

import (
	"context"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
)

// templates holds a tar archive of a new data directory for each directory of binaries, because unpacking one takes a
// tenth of the CPU time of initdb. The files are unlinked, so they vanish however the process ends.
var templates = struct {
	sync.Mutex

	archives map[string]*os.File
}{archives: map[string]*os.File{}}

// createData creates the data directory dir/data for the server in bin, as the given user.
func createData(t testing.TB, bin, dir string, as *syscall.SysProcAttr) {
	t.Helper()
	archive := template(t, bin, as)
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	unpack := exec.CommandContext(ctx, "tar", "-xf", "-", "-C", dir)
	unpack.Stdin = io.NewSectionReader(archive, 0, math.MaxInt64) // each reader needs its own offset
	runAs(t, as, unpack)
}

// template returns the archive for the server in bin. The first call runs initdb.
func template(t testing.TB, bin string, as *syscall.SysProcAttr) *os.File {
	t.Helper()
	templates.Lock()
	defer templates.Unlock()
	if archive, exists := templates.archives[bin]; exists {
		return archive
	}
	dir := socketDir(t)
	unprivileged(t, dir)
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	runAs(t, as, exec.CommandContext(ctx, filepath.Join(bin, "initdb"), "--pgdata", filepath.Join(dir, "data"),
		"--username", "postgres", "--auth", "trust", "--encoding", "UTF8", "--no-locale", "--no-sync"))
	path := filepath.Join(dir, "data.tar")
	runAs(t, as, exec.CommandContext(ctx, "tar", "-cf", path, "-C", dir, "data"))
	archive, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	templates.archives[bin] = archive
	return archive
}

// runAs runs a command that must succeed.
func runAs(t testing.TB, as *syscall.SysProcAttr, command *exec.Cmd) {
	t.Helper()
	command.SysProcAttr = as
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
}
