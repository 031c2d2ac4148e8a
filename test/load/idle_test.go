//go:build slow

package load_test

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// The limits are multiples of what a bare libp2p host uses in the same run.
const (
	// A member's memory has three parts, and each may be as large as bare libp2p: the host itself, what the linked
	// packages allocate at startup (which a bootstrap node also pays for), and the journal, database and engine.
	maxMemoryRatio = 3.0
	maxCPURatio    = 3.0
)

// The test compares the memory and CPU time of nodes that run 10-minute rounds with the same number of bare libp2p
// hosts. Pass -duration after "-args --".
func TestIdleNodeCostStaysNearBareLibp2p(t *testing.T) { //nolint:paralleltest // other tests would skew the measurement
	flags := flag.NewFlagSet("idle", flag.ContinueOnError)
	duration := flags.Duration("duration", 3*time.Minute, "length of the measurement, and of the warm-up before it")
	check(t, flags.Parse(flag.Args()))
	build := []string{"-trimpath", "-ldflags=-s -w"}
	c := cluster.New(t, nodes, quorum, build...)
	c.Settings = append(c.Settings, "GP_DATABASEURL=sqlite:"+filepath.Join(t.TempDir(), "prices.db"))
	c.StartAll()
	pids := startBare(t, build)
	for _, p := range c.Nodes {
		cluster.Eventually(t, time.Minute, "a node is ready", func() bool { _, ready := p.Get("/readyz"); return ready })
		pids = append(pids, p.PID())
	}
	<-time.After(*duration)
	cpu, memory := make([]float64, len(pids)), make([]float64, len(pids))
	for i, pid := range pids {
		cpu[i] = -cpuTime(t, pid).Seconds()
	}
	<-time.After(*duration)
	for i, pid := range pids {
		cpu[i], memory[i] = cpu[i]+cpuTime(t, pid).Seconds(), anonymousMemory(t, pid)
	}
	fmt.Fprint(t.Output(), "\n| Process, with 4 peers | Memory | Memory relative to bare libp2p "+
		"| CPU (share of one core) | CPU relative to bare libp2p |\n|---|---|---|---|---|\n")
	groups := []int{0, nodes + 1, nodes + 2, len(pids)}
	for i, name := range []string{"bare libp2p", "bootstrap node", "gossip node"} {
		size, seconds := median(memory[groups[i]:groups[i+1]]), median(cpu[groups[i]:groups[i+1]])
		memoryRatio, cpuRatio := size/median(memory[:nodes+1]), seconds/median(cpu[:nodes+1])
		fmt.Fprintf(t.Output(), "| %s | %.1f MiB | %.1f | %.2f%% | %.1f |\n",
			name, size, memoryRatio, 100*seconds/duration.Seconds(), cpuRatio)
		if memoryRatio > maxMemoryRatio || cpuRatio > maxCPURatio {
			t.Errorf("%s: got %.2f times the memory and %.2f times the CPU of bare libp2p, want at most %g and %g",
				name, memoryRatio, cpuRatio, maxMemoryRatio, maxCPURatio)
		}
	}
}

// startBare starts one bare libp2p host per node, and connects each to all others.
func startBare(t *testing.T, build []string) (pids []int) {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "idle")
	arguments := append(append([]string{"build", "-o", binary}, build...), "../idle")
	check(t, exec.CommandContext(t.Context(), "go", arguments...).Run())
	var peers []string
	for range nodes + 1 {
		command := exec.CommandContext(t.Context(), binary, peers...)
		stdout, err := command.StdoutPipe()
		check(t, err)
		check(t, command.Start())
		t.Cleanup(func() { _ = command.Wait() }) // canceling the test's context has already killed it
		address, err := bufio.NewReader(stdout).ReadString('\n')
		check(t, err)
		peers, pids = append(peers, strings.TrimSpace(address)), append(pids, command.Process.Pid)
	}
	return pids
}

// cpuTime returns the CPU time that a process has used since it started.
func cpuTime(t *testing.T, pid int) (sum time.Duration) {
	t.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // Go keeps its threads, so none is missed
	check(t, err)
	for _, thread := range threads {
		sum += time.Duration(number(t, thread, ""))
	}
	return sum
}

// anonymousMemory returns a process's resident memory that isn't backed by a file, in MiB.
func anonymousMemory(t *testing.T, pid int) float64 {
	t.Helper()
	return number(t, fmt.Sprintf("/proc/%d/status", pid), "RssAnon:") / 1024
}

// number returns the first number after a name in a file.
func number(t *testing.T, file, name string) (n float64) {
	t.Helper()
	text, err := os.ReadFile(file)
	check(t, err)
	_, after, _ := strings.Cut(string(text), name)
	_, err = fmt.Sscan(after, &n)
	check(t, err)
	return n
}

func median(list []float64) float64 { return slices.Sorted(slices.Values(list))[len(list)/2] }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
