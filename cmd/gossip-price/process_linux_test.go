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
)

// TestProcess tries the built program.
func TestProcess(t *testing.T) {
	t.Parallel()
	// Under nohup this process ignores SIGHUP, and so would those that it starts. They do not inherit a handler.
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(hangup) })
	program := filepath.Join(t.TempDir(), "gossip-price")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	for name, test := range map[string]func(*testing.T, string){
		"log": tryLog, "nohup": tryNohup, "compose": tryCompose, "timer slack": tryTimerSlack,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, program)
		})
	}
}

// process is a node that runs.
type process struct {
	*exec.Cmd
	url string
}

// start runs a node with rounds of a second that signs alone, by a command line that ends with the program, and waits
// until it answers. Its log goes to stderr.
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
	for !p.answers(t) {
		if t.Context().Err() != nil {
			t.Fatal("the node does not answer")
		}
		time.Sleep(50 * time.Millisecond) //nolint:forbidigo // a process has no virtual time
	}
	return p
}

func (p process) answers(t *testing.T) bool {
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

// stop sends a signal. The node must end by itself with code 0.
func (p process) stop(t *testing.T, sig syscall.Signal) {
	t.Helper()
	if err := p.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
	kill := time.AfterFunc(30*time.Second, func() { _ = p.Process.Kill() })
	defer kill.Stop()
	if err := p.Wait(); err != nil {
		t.Errorf("after %s the node ends with %v", sig, err)
	}
}

// A log that nobody reads, or whose reader has gone, stops no node. SIGHUP stops it as SIGTERM does.
func tryLog(t *testing.T, program string) {
	t.Helper()
	const size = 4096 // bytes, the least that Linux has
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
	if !p.answers(t) {
		t.Error("the node does not answer while nobody reads its log")
	}
	p.stop(t, syscall.SIGTERM)
	p = start(t, writer, program)
	_ = reader.Close()
	for range 20 { // rounds without a price, which it logs
		if !p.answers(t) {
			t.Fatal("the node ends with the reader of its log")
		}
		time.Sleep(100 * time.Millisecond) //nolint:forbidigo // as above
	}
	p.stop(t, syscall.SIGHUP)
}

// Under nohup a node outlives its terminal.
func tryNohup(t *testing.T, program string) {
	t.Helper()
	p := start(t, io.Discard, "nohup", program)
	if err := p.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second) //nolint:forbidigo // as above
	if !p.answers(t) {
		t.Error("SIGHUP ends the node")
	}
	p.stop(t, syscall.SIGINT)
}

// tryCompose checks that docker-compose reads both Compose files and passes on the caller's variables.
func tryCompose(t *testing.T, program string) {
	t.Helper()
	if _, err := exec.LookPath("docker-compose"); err != nil {
		t.Skip("docker-compose is not installed")
	}
	made := filepath.Join(t.TempDir(), "acme")
	create := exec.CommandContext(t.Context(), program, "org", "new", "acme", "--dir", made)
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, file := range []string{"../../docker-compose.yaml", filepath.Join(made, "docker-compose.yaml")} {
		command := exec.CommandContext(t.Context(), "docker-compose", "-f", file, "config")
		command.Env = append(os.Environ(), "GP_CLOCKSKEW=7s")
		out, err := command.CombinedOutput()
		if own := strings.HasPrefix(file, ".."); err != nil || own && strings.Count(string(out), "GP_CLOCKSKEW: 7s") != 5 {
			t.Errorf("%s: %v\n%s", file, err, out)
		}
	}
}

// Every thread of a node has a timer slack of 1 ms, unless the operator has chosen another one.
func tryTimerSlack(t *testing.T, program string) {
	runtime.LockOSThread() // children inherit this thread's slack, and the thread ends with the test
	for inherited, want := range map[uintptr]string{50_000: "1000000\n", 10_000: "10000\n"} {
		if err := unix.Prctl(unix.PR_SET_TIMERSLACK, inherited, 0, 0, 0); err != nil {
			t.Skip("this system has no timer slack:", err)
		}
		process := fmt.Sprintf("/proc/%d/", start(t, io.Discard, program).Process.Pid)
		if name, err := os.ReadFile(process + "comm"); string(name) != "gossip-price\n" {
			t.Errorf("the process is named %q, %v", name, err)
		}
		threads, err := os.ReadDir(process + "task")
		if err != nil || len(threads) < 2 {
			t.Fatalf("%d threads, %v", len(threads), err)
		}
		for _, thread := range threads {
			slack, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
			if errors.Is(err, os.ErrPermission) {
				t.Skip("reading the slack of another process needs CAP_SYS_NICE")
			}
			if string(slack) != want {
				t.Errorf("started with %d ns, a thread has %q, %v", inherited, slack, err)
			}
		}
	}
}
