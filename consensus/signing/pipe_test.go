//go:build unix

package signing_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// inherit writes content to one end of a pipe or socket pair, and returns a path for the other end.
func inherit(t *testing.T, ends [2]int, content string) string {
	t.Helper()
	t.Cleanup(func() { _ = syscall.Close(ends[0]) })
	_, err := syscall.Write(ends[1], []byte(content))
	if err = errors.Join(err, syscall.Close(ends[1])); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("/dev/fd/%d", ends[0])
}

func pipe(t *testing.T, content string) string {
	t.Helper()
	var ends [2]int
	if err := syscall.Pipe(ends[:]); err != nil {
		t.Fatal(err)
	}
	return inherit(t, ends, content)
}

func namedPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestOpenKeyReadsPipesAndSockets(t *testing.T) {
	t.Parallel()
	sockets, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0) // mode 0777 on Linux
	if err != nil {
		t.Fatal(err)
	}
	named := namedPipe(t)
	go func() { _ = os.WriteFile(named, []byte(anvilSecret), 0o600) }()
	for name, paths := range map[string][2]string{
		"pipe":       {pipe(t, anvilSecret)},
		"socket":     {inherit(t, sockets, anvilSecret)},
		"named pipe": {named},
		"two pipes":  {pipe(t, fixture(t, "ethers6.json")), pipe(t, ethersPassword)},
	} {
		before := signing.CheckKeyFile(paths[0]) // must not consume the key
		k, err := signing.OpenKey(t.Context(), paths[0], paths[1])
		err = errors.Join(before, err, signing.CheckKeyFile(paths[0]))
		if err != nil || k.Address().String() != anvilAddress {
			t.Errorf("%s: got %s, %v; want %s", name, k, err, anvilAddress)
		}
	}
}

func TestLoadKeyExplainsPipeErrors(t *testing.T) {
	t.Parallel()
	exposed := namedPipe(t)
	if err := os.Chmod(exposed, 0o644); err != nil {
		t.Fatal(err)
	}
	for want, path := range map[string]string{
		"the pipe is empty": pipe(t, "\n"),
		"too long":          pipe(t, strings.Repeat(" ", 4097)),
		"chmod 600":         exposed,
		"is a terminal":     "/dev/null",
	} {
		if _, err := signing.LoadKey(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestWaitForPipeIsCanceled(t *testing.T) {
	t.Parallel()
	path := namedPipe(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := signing.OpenKey(ctx, path, "")
		ended <- err
	}()
	silent, err := os.OpenFile(path, os.O_WRONLY, 0) // returns once OpenKey is waiting
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

// 'doctor && gossip-price' may inherit the same open file.
func TestFileOnDescriptorIsReadTwice(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("other systems always share the offset")
	}
	path := filepath.Join(t.TempDir(), "node.key")
	want, _, _ := signing.LoadOrCreateKey(path)
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	for range 2 {
		if got, err := signing.LoadKey(fmt.Sprintf("/dev/fd/%d", file.Fd())); err != nil || got.Address() != want.Address() {
			t.Fatalf("LoadKey = %s, %v; want %s", got, err, want)
		}
	}
}
