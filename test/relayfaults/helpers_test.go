//go:build slow

package relayfaults_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// longestWait is the timeout for every condition. Only a failing test waits this long.
const longestWait = 4 * time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inBackground runs a function in a goroutine, and cancels its context when the test ends.
func inBackground(t *testing.T, run func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { run(t.Context()) })
	t.Cleanup(running.Wait)
}

func freePort(t *testing.T) int { return cluster.FreePortIn(t, 22000, 22499) }

// startProgram runs gossip-price until the test ends, and returns the path of its log file.
func startProgram(t *testing.T, program string, environment []string, arguments ...string) string {
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	must(t, err)
	defer output.Close()
	process := exec.CommandContext(t.Context(), program, arguments...)
	process.Env = append([]string{"GOMAXPROCS=2"}, environment...)
	process.Stdout = output
	process.Stderr = output
	process.Cancel = func() error { return process.Process.Signal(syscall.SIGTERM) }
	process.WaitDelay = 10 * time.Second
	must(t, process.Start())
	t.Cleanup(func() {
		_ = process.Wait()
		if t.Failed() {
			t.Logf("last output of %s:\n%s", arguments[0], tail(output.Name()))
		}
	})
	return output.Name()
}

func tail(file string) []byte {
	const limit = 3000
	content, _ := os.ReadFile(file)
	return content[max(0, len(content)-limit):]
}
