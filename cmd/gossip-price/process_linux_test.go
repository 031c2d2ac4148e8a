//go:build slow

package main_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gossip-price/gossip-price/test/skip"
)

// The subtests share one build of the program.
func TestBuiltProgramBehavesAsAService(t *testing.T) {
	t.Parallel()
	// Under nohup this process ignores SIGHUP, and its children would inherit that. They don't inherit a handler.
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(hangup) })
	program := filepath.Join(t.TempDir(), "gossip-price")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	for name, test := range map[string]func(*testing.T, string){
		"log": checkBlockedLog, "nohup": checkNohup, "compose": checkCompose, "timer slack": checkTimerSlack,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, program)
		})
	}
}

// process is a running node.
type process struct {
	*exec.Cmd
	url string
}

// start runs command, whose last word is the program, as a single node with one-second rounds. It waits until the API
// responds. The node logs to stderr.
func start(t *testing.T, stderr io.Writer, command ...string) process {
	t.Helper()
	var free net.ListenConfig
	listener, err := free.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	_ = listener.Close()
	p := process{exec.CommandContext(t.Context(), command[0], command[1:]...), "http://" + address}
	p.Stderr = stderr
	p.Env = []string{
		"HOME=" + t.TempDir(), "PATH=" + os.Getenv("PATH"), "GP_APIADDR=" + address, "GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/0",
		"GP_PRICEURL=http://127.0.0.1:9", "GP_FETCHPRICEINTERVAL=1s", "GP_LOGLEVEL=debug",
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Process.Kill() })
	for !p.responds(t) {
		if t.Context().Err() != nil {
			t.Fatal("the node never responded on /healthz")
		}
		time.Sleep(50 * time.Millisecond) //nolint:forbidigo // a process has no virtual time
	}
	return p
}

func (p process) responds(t *testing.T) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+"/healthz", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// stop sends a signal and expects the node to exit with code 0.
func (p process) stop(t *testing.T, sig syscall.Signal) {
	t.Helper()
	if err := p.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
	kill := time.AfterFunc(30*time.Second, func() { _ = p.Process.Kill() })
	defer kill.Stop()
	if err := p.Wait(); err != nil {
		t.Errorf("after %s the node exited with %v, want code 0", sig, err)
	}
}

// checkBlockedLog checks that a node keeps running if its log is never read or the reader exits, and that SIGHUP stops
// it like SIGTERM.
func checkBlockedLog(t *testing.T, program string) {
	t.Helper()
	const size = 4096 // bytes, the smallest pipe buffer on Linux
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := unix.FcntlInt(writer.Fd(), unix.F_SETPIPE_SZ, size); err != nil {
		t.Fatal(err)
	}
	p := start(t, writer, program)
	for waiting := 0; waiting < size-500; { // until no further line fits
		if waiting, err = unix.IoctlGetInt(int(reader.Fd()), unix.TIOCINQ); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond) //nolint:forbidigo // a process has no virtual time
	}
	if !p.responds(t) {
		t.Error("the node stopped responding while its log was blocked")
	}
	p.stop(t, syscall.SIGTERM)
	p = start(t, writer, program)
	_ = reader.Close()
	for range 20 { // the node logs each round without a price
		if !p.responds(t) {
			t.Fatal("the node stopped responding after the reader of its log exited")
		}
		time.Sleep(100 * time.Millisecond) //nolint:forbidigo // as above
	}
	p.stop(t, syscall.SIGHUP)
}

// checkNohup checks that a node started with nohup survives SIGHUP.
func checkNohup(t *testing.T, program string) {
	t.Helper()
	p := start(t, io.Discard, "nohup", program)
	if err := p.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second) //nolint:forbidigo // as above
	if !p.responds(t) {
		t.Error("the node stopped responding after SIGHUP, despite nohup")
	}
	p.stop(t, syscall.SIGINT)
}

// checkCompose checks that docker-compose reads both Compose files and passes on the caller's variables.
func checkCompose(t *testing.T, program string) {
	t.Helper()
	if _, err := exec.LookPath("docker-compose"); err != nil {
		skip.Unavailablef(t, "docker-compose is not installed")
	}
	dir := filepath.Join(t.TempDir(), "acme")
	create := exec.CommandContext(t.Context(), program, "org", "new", "acme", "--dir", dir)
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("org new: %v\n%s", err, out)
	}
	for _, file := range []string{"../../docker-compose.yaml", filepath.Join(dir, "docker-compose.yaml")} {
		command := exec.CommandContext(t.Context(), "docker-compose", "-f", file, "config")
		command.Env = append(os.Environ(), "GP_CLOCKSKEW=7s")
		out, err := command.CombinedOutput()
		if own := strings.HasPrefix(file, ".."); err != nil || own && strings.Count(string(out), "GP_CLOCKSKEW: 7s") != 5 {
			t.Errorf("%s: want a valid file, with GP_CLOCKSKEW passed 5 times in the repository's (error: %v):\n%s",
				file, err, out)
		}
	}
}

// checkTimerSlack checks that every thread has a timer slack of 1 ms, unless the operator has set another value.
func checkTimerSlack(t *testing.T, program string) {
	runtime.LockOSThread() // children inherit this thread's slack, and the thread ends with the test
	for inherited, want := range map[uintptr]string{50_000: "1000000\n", 10_000: "10000\n"} {
		if err := unix.Prctl(unix.PR_SET_TIMERSLACK, inherited, 0, 0, 0); err != nil {
			skip.Unavailablef(t, "this system has no timer slack: %v", err)
		}
		process := fmt.Sprintf("/proc/%d/", start(t, io.Discard, program).Process.Pid)
		if name, err := os.ReadFile(process + "comm"); string(name) != "gossip-price\n" {
			t.Errorf("process name = %q (error: %v), want gossip-price", name, err)
		}
		threads, err := os.ReadDir(process + "task")
		if err != nil || len(threads) < 2 {
			t.Fatalf("got %d threads (error: %v), want at least 2", len(threads), err)
		}
		for _, thread := range threads {
			slack, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
			if errors.Is(err, os.ErrPermission) {
				skip.Unavailablef(t, "reading the slack of another process needs CAP_SYS_NICE")
			}
			if string(slack) != want {
				t.Errorf("started with %d ns, a thread's slack is %q (error: %v), want %q", inherited, slack, err, want)
			}
		}
	}
}
