//go:build slow

package main

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// screen collects a program's output, and is safe for concurrent use.
type screen struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *screen) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(line)
}

func (s *screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// newProgram returns a program with its own home directory. Its preferred ports start at first, which differs
// between tests.
func newProgram(t *testing.T, first int) program {
	home := t.TempDir()
	return program{
		out:       new(screen),
		home:      func() (string, error) { return home, nil },
		preferred: ports{chain: first, node: first + 10, relay: first + 11},
	}
}

// call runs a program to completion, and returns its output.
func call(t *testing.T, p program, arguments ...string) (string, error) {
	out := new(screen)
	p.out = out
	err := p.run(t.Context(), arguments)
	return out.String(), err
}

func writeFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "prices.csv")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// occupy listens on a port until the test ends.
func occupy(t *testing.T, port int) net.Listener {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", hostPort(port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

func TestHelpShowsFlagsAndDefaultPort(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--help", "-h"} {
		out, err := call(t, newProgram(t, 22600), flag)
		if err != nil || !strings.Contains(out, "--prices FILE ") || !strings.Contains(out, "22600") {
			t.Errorf("%s: error = %v, want help that mentions --prices FILE and port 22600:\n%s", flag, err, out)
		}
	}
}

func TestInvalidArgumentsAreUsageErrors(t *testing.T) {
	t.Parallel()
	missing := filepath.Join(t.TempDir(), "missing.csv")
	noPrices := writeFile(t, "time,close\n2025-11-04T23:00:00Z,much\n")
	for want, arguments := range map[string][]string{
		"unknown flag: --price": {"--price", missing},
		"needs an argument":     {"--prices"},
		"at most one pair":      {"ETH-USD", "BTC-USD"},
		"cannot be combined":    {"ETH-USD", "--prices", missing},
		"--rpc requires a pair": {"--rpc", urlOf(22620), "--prices", missing},
		"--rpc: ":               {"ETH-USD", "--rpc", "ftp://" + hostPort(22620)},
		`pair "?"`:              {"?"},
		missing + ": no such":   {"--prices", missing},
		"--prices " + noPrices:  {"--prices", noPrices},
	} {
		_, err := call(t, newProgram(t, 22620), arguments...)
		if !errors.Is(err, global.ErrUsage) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want a usage error with %q", arguments, err, want)
		}
	}
}

func TestReadFailsWhenNoDemoIsRunning(t *testing.T) {
	t.Parallel()
	port := cluster.FreePortIn(t, 22640, 22659)
	_, err := call(t, newProgram(t, port), pair)
	if !errors.Is(err, errNoDemo) || !strings.Contains(err.Error(), urlOf(port)) {
		t.Errorf("error = %v, want errNoDemo with the URL %s", err, urlOf(port))
	}
}

func TestReservationSkipsPortsInUse(t *testing.T) {
	t.Parallel()
	preferred := newProgram(t, 22660).preferred
	expect := func(r *reservation, when string, want ports) {
		got, err := r.reserveAll(t.Context(), preferred)
		if got != want || err != nil {
			t.Errorf("%s: ports = %v, %v, want %v", when, got, err, want)
		}
	}
	var first, second reservation
	expect(&first, "all are free", preferred)
	expect(&second, "another demo is starting", ports{chain: 22661, node: 22673, relay: 22672})
	first.release()
	second.release()

	occupy(t, preferred.node)
	expect(&first, "a devnet runs", ports{chain: 22660, node: 22672, relay: 22671})
	first.release()
}

func TestNoFreePortErrorNamesRange(t *testing.T) {
	t.Parallel()
	p := newProgram(t, 22700)
	for i := range portsToTry {
		occupy(t, p.preferred.chain+i)
	}
	_, err := call(t, p, "--prices", writeFile(t, ""))
	if err == nil || !strings.Contains(err.Error(), "22700 to 22749") {
		t.Errorf("got %v, want the ports that were tried", err)
	}
}
