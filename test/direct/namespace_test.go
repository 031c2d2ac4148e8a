//go:build linux && slow

package direct_test

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/gossip-price/gossip-price/test/skip"
)

// isolated returns a command that runs this test binary in new network and mount namespaces.
func isolated(t *testing.T, arguments ...string) *exec.Cmd {
	command := exec.CommandContext(t.Context(), os.Args[0], arguments...)
	command.SysProcAttr = &syscall.SysProcAttr{
		Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, // Go also makes the mounts private
		Pdeathsig:    syscall.SIGKILL,
	}
	return command
}

// requireNamespaces skips the test if it can't create namespaces.
func requireNamespaces(t *testing.T) {
	t.Helper()
	err := isolated(t, "-test.list=^$").Run()
	if errors.Is(err, os.ErrPermission) {
		skip.Unavailablef(t, "creating network and mount namespaces requires root: %v", err)
	}
	check(t, err)
}

// setUpNamespace enables loopback, and makes the hosts resolve to it. It ends the test unless every interface is down,
// as in a new namespace, so a node can never reach a real exchange.
func setUpNamespace(t *testing.T, hosts []string) {
	t.Helper()
	interfaces, err := net.Interfaces()
	check(t, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			t.Fatalf("interface %s is up, so this is not a new network namespace; unset %s", i.Name, scenarioVariable)
		}
	}

	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	check(t, err)
	defer unix.Close(socket)
	loopback, err := unix.NewIfreq("lo")
	check(t, err)
	loopback.SetUint16(unix.IFF_UP)
	check(t, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback))

	file := filepath.Join(t.TempDir(), "hosts")
	check(t, os.WriteFile(file, []byte("127.0.0.1 localhost "+strings.Join(hosts, " ")+"\n"), 0o600))
	check(t, unix.Mount(file, "/etc/hosts", "", unix.MS_BIND, ""))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
