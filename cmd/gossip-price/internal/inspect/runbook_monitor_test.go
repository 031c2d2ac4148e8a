//go:build slow

package inspect_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/gossip-price/gossip-price/test/simulation"
)

const (
	rulesFile      = "../../../../deploy/prometheus/alerts.yml"
	scrapeInterval = 15 * time.Second // as in prometheus.yml
)

// action is the first command in an alert's action.
type action struct {
	command string // its arguments, up to --url
	// checks matches the series of the health checks by which the action selects an instance. It is nil if the action
	// uses the alert's own instance.
	checks *regexp.Regexp
}

// readRunbook returns the actions of the critical alerts that are in scope.
func readRunbook(t *testing.T) map[string]action {
	t.Helper()
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert               string
				Labels, Annotations map[string]string
			}
		}
	}
	text, err := os.ReadFile(rulesFile)
	must(t, err)
	must(t, yaml.Unmarshal(text, &file))
	firstCommand := regexp.MustCompile("^[^`]*`gossip-price ([^`]+) --url http://" +
		`{{ (?:\$labels.instance|range printf "topk\(1, gossip_price_check{[^}]*name=~'([\w|]+)')`)
	runbook := map[string]action{}
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			if rule.Labels["severity"] != "critical" || slices.Contains(outOfScope(), rule.Alert) {
				continue
			}
			match := firstCommand.FindStringSubmatch(rule.Annotations["action"])
			if match == nil {
				t.Fatalf("the action of %s must start with a command for a node, or the alert must be in outOfScope: %s",
					rule.Alert, rule.Annotations["action"])
			}
			a := action{command: match[1]}
			if match[2] != "" {
				a.checks = regexp.MustCompile(`^gossip_price_check{.*name="(` + match[2] + `)"`)
			}
			runbook[rule.Alert] = a
		}
	}
	if len(runbook) == 0 {
		t.Fatalf("found no critical alerts in %s", rulesFile)
	}
	return runbook
}

// instances returns each instance that the action may name, because topk breaks ties arbitrarily.
func (a action) instances(fired alert, s scrape) []string {
	if a.checks == nil {
		return []string{fired.instance}
	}
	byState, worst := map[float64][]string{}, 0.0
	for instance, target := range s {
		for series, state := range target.metrics {
			if a.checks.MatchString(series) {
				byState[state], worst = append(byState[state], instance), max(worst, state)
			}
		}
	}
	return byState[worst]
}

// monitor records the nodes' metrics, and what the runbook's commands print at the same moments. promtool can then
// tell when each alert fired, although Prometheus can't run in virtual time.
type monitor struct {
	runbook map[string]action
	scrapes []scrape
}

// scrape holds the running nodes by instance.
type scrape map[string]target

type target struct {
	metrics map[string]float64 // by series
	outputs map[string]string  // by command
}

func (m *monitor) watch(n *simulation.Network, duration time.Duration) {
	began := time.Now()
	for ; time.Since(began) <= duration; simulation.Pass(scrapeInterval) {
		s := scrape{}
		for _, member := range n.Nodes {
			if instance := fmt.Sprint("node", member.Number); member.Running() {
				s[instance] = target{gather(n.T, member, instance, began), m.runCommands(n.T, member)}
			}
		}
		m.scrapes = append(m.scrapes, s)
	}
}

// gather returns a node's gauges, which are all that the critical alerts use. Timestamps are relative to began,
// because promtool's clock starts at zero.
func gather(t *testing.T, member *simulation.Node, instance string, began time.Time) map[string]float64 {
	families, err := member.Metrics.Gather()
	must(t, err)
	values := map[string]float64{}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			if metric.GetGauge() == nil {
				continue
			}
			series := fmt.Sprintf(`%s{job="gossip-price",instance=%q`, family.GetName(), instance)
			for _, label := range metric.GetLabel() {
				series += fmt.Sprintf(",%s=%q", label.GetName(), label.GetValue())
			}
			value := metric.GetGauge().GetValue()
			if strings.HasSuffix(family.GetName(), "_timestamp_seconds") {
				value -= float64(began.Unix())
			}
			values[series+"}"] = value
		}
	}
	return values
}

func (m *monitor) runCommands(t *testing.T, member *simulation.Node) map[string]string {
	outputs := map[string]string{}
	withAPI(t, member.Node, func(url string) {
		for _, a := range m.runbook {
			if _, done := outputs[a.command]; !done {
				outputs[a.command] = runCommand(t.Context(), a.command+" --url "+url)
			}
		}
	})
	return outputs
}

// alert is an alert that fired. instance is empty if it is about the whole network.
type alert struct {
	name, instance string
	after          time.Duration
}

func (a alert) String() string {
	return fmt.Sprintf("%s{%s} fired after %v", a.name, a.instance, a.after)
}

// alerts returns the runbook's alerts that fire on the recorded metrics. promtool prints the result of a query only
// if it is unexpected, so its test expects nothing.
func (m *monitor) alerts(t *testing.T) (fired []alert) {
	type object = map[string]any
	rules, err := filepath.Abs(rulesFile)
	must(t, err)
	test, err := json.Marshal(object{
		"rule_files":          []string{rules},
		"evaluation_interval": scrapeInterval.String(),
		"tests": []object{{
			"interval":     scrapeInterval.String(),
			"input_series": m.inputSeries(),
			"promql_expr_test": []object{{
				"expr": fmt.Sprintf(`min by (alertname, instance) (
					min_over_time(timestamp(ALERTS{alertstate="firing"})[3h:%v]))`, scrapeInterval),
				"eval_time": (time.Duration(len(m.scrapes)-1) * scrapeInterval).String(),
			}},
		}},
	})
	must(t, err)
	path := filepath.Join(t.TempDir(), "test.yml")
	must(t, os.WriteFile(path, test, 0o600))
	out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", path).CombinedOutput()
	samples := regexp.MustCompile(`{alertname="(\w+)"(?:, instance="(\w+)")?} ([\d.E+]+)`).FindAllSubmatch(out, -1)
	if err != nil && len(samples) == 0 {
		t.Fatalf("promtool: %v\n%s", err, out)
	}
	for _, sample := range samples {
		seconds, err := strconv.ParseFloat(string(sample[3]), 64)
		must(t, err)
		a := alert{string(sample[1]), string(sample[2]), time.Duration(seconds) * time.Second}
		if _, inScope := m.runbook[a.name]; inScope {
			fired = append(fired, a)
		}
	}
	return fired
}

// inputSeries formats the metrics for promtool. Like Prometheus, it marks a missing value as stale.
func (m *monitor) inputSeries() (input []map[string]string) {
	values := map[string][]string{}
	for i, s := range m.scrapes {
		for _, target := range s {
			for series, value := range target.metrics {
				if values[series] == nil {
					values[series] = slices.Repeat([]string{"stale"}, len(m.scrapes))
				}
				values[series][i] = strconv.FormatFloat(value, 'f', -1, 64)
			}
		}
	}
	for series := range values {
		input = append(input, map[string]string{"series": series, "values": strings.Join(values[series], " ")})
	}
	return input
}
