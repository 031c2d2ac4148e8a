//go:build slow && unix

package scale_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The targets, which compare the checkout with the release. They leave a margin for noise.
const (
	baseline        = "4d813ca"
	largest         = 31
	large           = 16                     // the smallest size that maxHealthySent applies to
	maxHealthySent  = 1.2                    // times the baseline's bytes
	minDelivered    = 0.99                   // in the largest network; the percentiles omit the rest
	maxHealthyDelay = 250 * time.Millisecond // added to the baseline's 95th percentile
	maxFaultyP95    = 2 * time.Second
)

var (
	seeds   = flag.Uint64("seeds", 0, "simulations per row")
	members = flag.String("members", "4,16,31", "comma-separated network sizes")
	only    = flag.String("only", "", "run only the scenarios whose names contain this text")
)

// job asks a child process for one simulation.
type job struct {
	Scenario int // index in scenarios()
	Members  int
	Seed     uint64
	Output   string // the file for the result
}

// TestJob runs in the child processes. To profile a simulation, run it with TEST_JOB and -cpuprofile.
func TestJob(t *testing.T) { //nolint:paralleltest // see simulation.Run
	text := os.Getenv("TEST_JOB")
	if text == "" {
		t.Skip("TestNetworksKeepUpWithBaseline runs this test")
	}
	var j job
	check(t, json.Unmarshal([]byte(text), &j))
	data, err := json.Marshal(scenarios()[j.Scenario].simulate(t, j.Members, j.Seed))
	check(t, err)
	check(t, os.WriteFile(j.Output, data, 0o600))
}

// run has a build of this package do the job.
func (j job) run(t *testing.T, program string) (r result) {
	t.Helper()
	j.Output = filepath.Join(t.TempDir(), "result.json")
	text, err := json.Marshal(j)
	check(t, err)
	command := exec.CommandContext(t.Context(), program, "-test.run=^TestJob$", "-test.timeout=20m")
	command.Env = append(os.Environ(), "TEST_JOB="+string(text))
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("simulate %s with %s: %v\n%s", text, program, err, out)
	}
	data, err := os.ReadFile(j.Output)
	check(t, err)
	check(t, json.Unmarshal(data, &r))
	return r
}

// buildBaseline builds the checkout's scenarios and simulator against the baseline's product and libraries.
func buildBaseline(t *testing.T) string {
	t.Helper()
	const script = `cd ../..
source=$(scripts/checkout.sh "$1")
cp -R "$source/." "$2"
cp -R test/scale test/simulation "$2/test"
go test -C "$2" -c -vet=off -tags slow -o baseline.test ./test/scale`
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script, "build", baseline, dir).CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", baseline, err, out)
	}
	return filepath.Join(dir, "baseline.test")
}

func TestNetworksKeepUpWithBaseline(t *testing.T) { //nolint:paralleltest // it measures CPU time
	if *seeds == 0 {
		t.Skip("scripts/bench.sh members runs this test, with -seeds")
	}
	sizes := networkSizes(t)
	if !slices.ContainsFunc(scenarios(), scenario.isSelected) {
		t.Fatalf("-only %q matches no scenario; the top of scripts/bench.sh lists them", *only)
	}
	released := buildBaseline(t)
	printRow(t, "Members", "Scenario ("+baseline+" / checkout)", "KB/s per node", "Busiest node", "CPU ms/s per node",
		"Delivered", "Time to quorum, median s", "95th percentile")
	printRow(t, slices.Repeat([]string{"---"}, 8)...)
	for _, size := range sizes {
		for i, s := range scenarios() {
			if !s.isSelected() {
				continue
			}
			var before, after result
			for seed := range *seeds {
				j := job{Scenario: i, Members: size, Seed: seed}
				before.add(j.run(t, released))
				after.add(j.run(t, os.Args[0]))
			}
			printComparison(t, size, s, before, after)
			checkTargets(t, size, s, before, after)
		}
	}
}

func (s scenario) isSelected() bool { return strings.Contains(s.name, *only) }

func networkSizes(t *testing.T) (sizes []int) {
	t.Helper()
	for text := range strings.SplitSeq(*members, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < 4 || size > largest {
			t.Fatalf("invalid size %q in -members: want 4 to %d", text, largest)
		}
		sizes = append(sizes, size)
	}
	return sizes
}

func checkTargets(t *testing.T, size int, s scenario, before, after result) {
	t.Helper()
	name := fmt.Sprintf("%d members, %s", size, s.name)
	if len(after.Delays) < len(before.Delays) {
		t.Errorf("%s: %d deliveries, want at least the baseline's %d", name, len(after.Delays), len(before.Delays))
	}
	if size == largest && float64(len(after.Delays)) < minDelivered*float64(after.Due) {
		t.Errorf("%s: %d of %d deliveries, want at least %.0f%%", name, len(after.Delays), after.Due, 100*minDelivered)
	}
	ratio := after.meanSent() / before.meanSent()
	if s.name == "healthy" && size >= large && ratio > maxHealthySent {
		t.Errorf("%s: sent %.2f times the baseline's bytes, want at most %.2f", name, ratio, maxHealthySent)
	}
	limit := maxFaultyP95
	if s.fault == nil {
		limit = before.delay(95) + maxHealthyDelay
	}
	if after.delay(95) > limit {
		t.Errorf("%s: the 95th percentile is %v, want at most %v", name, after.delay(95), limit)
	}
}

func printComparison(t *testing.T, size int, s scenario, before, after result) {
	t.Helper()
	both := func(format string, value func(result) float64) string {
		return fmt.Sprintf(format+" / "+format, value(before), value(after))
	}
	cells := []string{
		strconv.Itoa(size), s.name,
		both("%.1f", func(r result) float64 { return r.meanSent() / 1000 / window.Seconds() }),
		both("%.1f", func(r result) float64 { return float64(slices.Max(r.Sent)) / 1000 / window.Seconds() }),
		both("%.1f", func(r result) float64 { return float64(r.CPU.Milliseconds()) / float64(len(r.Sent)) / window.Seconds() }),
	}
	if s.idle {
		printRow(t, append(cells, "", "", "")...)
		return
	}
	printRow(t, append(cells,
		fmt.Sprintf("%d / %d of %d", len(before.Delays), len(after.Delays), after.Due),
		both("%.2f", func(r result) float64 { return r.delay(50).Seconds() }),
		both("%.2f", func(r result) float64 { return r.delay(95).Seconds() }),
	)...)
}

func printRow(t *testing.T, cells ...string) {
	t.Helper()
	_, _ = fmt.Fprintln(t.Output(), "|", strings.Join(cells, " | "), "|")
}

func (r *result) meanSent() float64 {
	total := 0
	for _, bytes := range r.Sent {
		total += bytes
	}
	return float64(total) / float64(len(r.Sent))
}

// delay returns a percentile of the delays, or zero if nothing was delivered.
func (r *result) delay(percentile int) time.Duration {
	if len(r.Delays) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(r.Delays))[(len(r.Delays)-1)*percentile/100]
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
