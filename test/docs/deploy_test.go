package docs_test

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	alertsFile      = "deploy/prometheus/alerts.yml"
	alertTestsFile  = "deploy/prometheus/alerts_test.yml"
	outageTestsFile = "deploy/prometheus/outages_test.yml"
	dashboardFile   = "deploy/grafana/dashboards/gossip-price.json"
)

func TestAlertsAndDashboardUseExistingMetrics(t *testing.T) {
	t.Parallel()
	documented := read(t, "docs/reference/metrics.md")
	names := regexp.MustCompile(`\bgossip_price_[a-z0-9_]+`)
	suffix := regexp.MustCompile(`_(?:bucket|sum|count)$`)
	for _, file := range []string{alertsFile, dashboardFile, alertTestsFile, outageTestsFile} {
		found := names.FindAllString(read(t, file), -1)
		if len(found) < 10 {
			t.Errorf("%s names %d metrics, want at least 10", file, len(found))
		}
		for _, name := range slices.Compact(slices.Sorted(slices.Values(found))) {
			if !strings.Contains(documented, "`"+name+"`") &&
				!strings.Contains(documented, "`"+suffix.ReplaceAllString(name, "")+"` | histogram") {
				t.Errorf("%s uses %s, which is not in docs/reference/metrics.md", file, name)
			}
		}
	}
}

// A process that can't write its log ends in a way that systemd considers clean, so the unit must restart the node
// after any exit.
func TestSystemdUnitAlwaysRestartsNode(t *testing.T) {
	t.Parallel()
	unit := read(t, "deploy/systemd/gossip-price.service")
	for _, line := range []string{"Restart=always", "StartLimitIntervalSec=0", "EnvironmentFile=/etc/gossip-price/node.env"} {
		if !strings.Contains(unit, "\n"+line+"\n") {
			t.Errorf("the unit is missing the line %s", line)
		}
	}
}

// The GitHub workflow has a job for each step of .ci/run --all.
func TestWorkflowRunsAllSteps(t *testing.T) {
	t.Parallel()
	var steps []string
	for _, list := range regexp.MustCompile(`(?:USUAL|EXTRA)=\((.*)\)`).FindAllStringSubmatch(read(t, ".ci/run"), -1) {
		steps = append(steps, strings.Fields(list[1])...)
	}
	jobs := regexp.MustCompile(`step: \[(.*)\]|run: .*\.ci/run (\w+)`) // the matrix, and jobs for one step
	var got []string
	for _, job := range jobs.FindAllStringSubmatch(read(t, ".github/workflows/ci.yml"), -1) {
		got = append(got, strings.Split(job[1]+job[2], ", ")...)
	}
	slices.Sort(got)
	if slices.Sort(steps); len(steps) == 0 || !slices.Equal(got, steps) {
		t.Errorf("the workflow runs the steps %v, want %v", got, steps)
	}
}

// A test that leaves the quick suite only to save time must still run for every commit.
func TestUsualStepsRunTheLongTests(t *testing.T) {
	t.Parallel()
	steps := regexp.MustCompile(`(?m)^(readonly LONG=[^)]*|step_upgrade|step_scenarios).*`)
	commands := strings.Join(steps.FindAllString(read(t, ".ci/run"), -1), "\n")
	patterns := regexp.MustCompile(`\./[\w/.-]+`).FindAllString(commands, -1)
	covered := testFiles(t, patterns...)
	call := regexp.MustCompile(`\tskip\.UnlessSlow\(`)
	for _, file := range testFiles(t, "./...") {
		if call.MatchString(read(t, file)) && !slices.Contains(covered, file) {
			t.Errorf("%s has a long test that no usual step runs: add its package to LONG in .ci/run", file)
		}
	}
}

// testFiles lists the test files of some packages, relative to the module's directory.
func testFiles(t *testing.T, patterns ...string) []string {
	t.Helper()
	const format = `-f={{range .TestGoFiles}}{{$.ImportPath}}/{{.}} {{end}}{{range .XTestGoFiles}}{{$.ImportPath}}/{{.}} {{end}}`
	list := exec.CommandContext(t.Context(), "go", append([]string{"list", "-find", "-buildvcs=false", "-tags=slow", format}, patterns...)...)
	list.Dir = root
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list %s: %v", patterns, err)
	}
	return strings.Fields(strings.ReplaceAll(string(out), module, ""))
}

// The unit that 'org join' writes must be sandboxed like the one in deploy.
func TestJoinedUnitIsSandboxed(t *testing.T) {
	t.Parallel()
	joined := read(t, "node/org/consortium/template/gossip-price.service")
	_, sandbox, _ := strings.Cut(read(t, "deploy/systemd/gossip-price.service"), "LimitNOFILE")
	directives := regexp.MustCompile(`(?m)^[A-Z]\w+=.*$`).FindAllString(sandbox, -1)
	if len(directives) < 20 {
		t.Fatalf("found %d directives, want at least 20", len(directives))
	}
	for _, directive := range directives {
		// The node runs as the operator, from a directory that may be in their home.
		exempt := directive == "ProtectHome=yes" || directive == "RemoveIPC=yes"
		if !exempt && !strings.Contains(joined, "\n"+directive+"\n") {
			t.Errorf("the unit that 'org join' writes is missing %s", directive)
		}
	}
}
