//go:build slow

// Package grafana_test evaluates the Grafana dashboard's queries with promtool. scripts/lint.sh runs it.
//
// A PromQL range can't depend on the round length, so the per-round panels use rate() only for rounds under a
// minute. For longer rounds, they work like this:
//   - They subtract the counter's value from 30 seconds before the round began.
//   - If the node started later than that, they subtract 0, which also drops the metric's name.
//   - They ignore a count of 0 until the round's price is due, and hold the previous count until then.
package grafana_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/skip"
)

const (
	fault = 30 * minute // the start of a round
	end   = 55 * minute
	empty = -1 // the value of a query that returns nothing
)

// reading expects every line of a panel to stay between low and high during a period.
type reading struct {
	panel     string // a title, optionally followed by a slash and one query's legend
	from, to  int
	low, high float64
}

// healthy returns what a healthy network shows from its first minutes until a given time.
func healthy(round, to int) []reading {
	const from = launch + 2*minute
	return []reading{
		{"Nodes ready/ready", launch, to, 2, 2},
		{"Nodes ready/not ready", launch, to, 0, 0},
		{"Safety margin", launch, to, 1, 1},
		{"Firing alerts", launch, to, 0, 0},
		{"Health checks", launch, to, 0, 0.5},
		{"Signing", launch, to, 0, 0},
		{"Storing", launch, to, 0, 0},
		{"Last signed round", launch, to, 0, float64(round + 15)},
		{"Last stored round", launch, to, 0, float64(round + 60)},
		{"Signed prices per round", from, to, 2, 2},
		{"Stored prices per round", from, to, 2, 2},
		{"Observations per member", from, to, 1, 1},
		{"Signatures per member", from, to, 1, 1},
		{"Fetch latency", from, to, 0.5, 1},
		{"Time to quorum", from, to, 1.5, 2.5},
		{"Time to database", from, to, 30, 45},
	}
}

func TestHealthyNetworkReadsSteadily(t *testing.T) {
	t.Parallel()
	for _, round := range []int{15, minute, 5 * minute, 10 * minute, 60 * minute} {
		t.Run(fmt.Sprintf("%d-second rounds", round), func(t *testing.T) {
			t.Parallel()
			check(t, network{round: round}, healthy(round, 75*minute))
		})
	}
}

func TestFaultsShowPromptly(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		network network
		want    []reading
	}{
		"signing stops with 15-second rounds": {network{round: 15, signingStops: fault}, []reading{
			{"Signing", fault + 45, fault + 45, 1, 1},
			{"Signing", fault + minute, fault + minute, 2, 2},
			{"Signed prices per round", fault + minute, end, 0, 0},
			{"Stored prices per round", fault + minute, end, 0, 0},
			{"Observations per member", fault + minute, end, 0, 0},
			{"Signatures per member", fault + minute, end, 0, 0},
			{"Time to quorum", fault + minute, end, empty, empty},
			{"Fetch latency", fault, end, 0.5, 1},
		}},
		"signing stops with 10-minute rounds": {network{round: 600, signingStops: fault}, []reading{
			{"Signing", fault + minute, fault + 10*minute, 1, 1},
			{"Signing", fault + 11*minute, end, 2, 3},
			{"Signed prices per round", fault + 2*minute, end, 0, 0},
			{"Stored prices per round", fault + 4*minute, end, 0, 0},
			{"Observations per member", fault + 2*minute, end, 0, 0},
			{"Signatures per member", fault + 2*minute, end, 0, 0},
			{"Time to quorum", fault + 3*minute, end, empty, empty},
			{"Fetch latency", fault, end, 0.5, 1},
		}},
		"storing stops with 15-second rounds": {network{round: 15, storingStops: fault}, []reading{
			{"Signing", fault, end, 0, 0},
			{"Storing", fault + 2*minute, fault + 2*minute, 2, 2},
			{"Stored prices per round", fault + minute, end, 0, 0},
			{"Time to database", fault + minute, end, empty, empty},
		}},
		"storing stops with 10-minute rounds": {network{round: 600, storingStops: fault}, []reading{
			{"Signing", fault, end, 0, 0},
			{"Storing", fault + 150, fault + 12*minute, 1, 1},
			{"Stored prices per round", fault + 4*minute, end, 0, 0},
			{"Time to database", fault + 3*minute, end, empty, empty},
			{"Health checks", fault, end, 0.5, 1},
		}},
		"a restart doesn't hide a stop": {network{round: 600, signingStops: fault, restart: fault + 13*minute}, []reading{
			{"Signing", fault + 11*minute, end, 2, 3},
			{"Last signed round", fault + 11*minute, end, 21 * minute, 35 * minute},
			{"Signed prices per round", fault + 2*minute, end, 0, 0},
		}},
		"signing never starts": {network{round: 600, signingStops: launch}, []reading{
			{"Signing", launch + 11*minute, end, 1, 4},
			{"Signed prices per round", 12 * minute, end, 0, 0},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, test.network, test.want)
		})
	}
}

func TestRestartDoesNotLookLikeAStop(t *testing.T) {
	t.Parallel()
	for _, n := range []network{
		{round: 15, restart: fault},
		{round: 600, restart: fault - 40},
		{round: 600, restart: fault},
		{round: 600, restart: fault + 4*minute},
	} {
		t.Run(fmt.Sprintf("%d-second rounds at %d", n.round, n.restart), func(t *testing.T) {
			t.Parallel()
			want := []reading{{"Nodes ready", n.restart, n.restart + scrapeInterval, 1, 1}}
			for _, r := range healthy(n.round, end) {
				missesRounds := n.round < downtime && strings.Contains(r.panel, " per ")
				if missesRounds || strings.HasPrefix(r.panel, "Nodes ready") {
					r.from = n.restart + downtime + minute
				}
				want = append(want, r)
			}
			check(t, n, want)
		})
	}
}

func TestEveryQueryIsValid(t *testing.T) {
	t.Parallel()
	var tests []queryTest
	for _, p := range panels(t) {
		for _, query := range p.queries("") {
			tests = append(tests, queryTest{Expr: "(" + query + ") > Inf", Time: "20m"})
		}
	}
	promtool(t, network{round: 600}.scrapes(20*minute), tests)
}

// Grafana's default thresholds turn any value red at 80.
func TestColoredTilesHaveThresholds(t *testing.T) {
	t.Parallel()
	for _, p := range panels(t) {
		if p.Type == "stat" && p.Options.ColorMode != "none" && p.FieldConfig.Defaults.Thresholds == nil {
			t.Errorf("tile %q has the default colors, want thresholds or no color", p.Title)
		}
	}
}

type panel struct {
	Type        string
	Title       string
	Targets     []struct{ Expr, LegendFormat string }
	Options     struct{ ColorMode string }
	FieldConfig struct{ Defaults struct{ Thresholds any } }
}

// panels returns the dashboard's panels by title.
func panels(t *testing.T) map[string]panel {
	t.Helper()
	data, err := os.ReadFile("../../deploy/grafana/dashboards/gossip-price.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct{ Panels []panel }
	if err := json.Unmarshal(data, &dashboard); err != nil {
		t.Fatal(err)
	}
	byTitle := map[string]panel{}
	for _, p := range dashboard.Panels {
		byTitle[p.Title] = p
	}
	return byTitle
}

// queries returns the queries that Grafana sends for the default time range. An empty legend selects them all.
func (p panel) queries(legend string) []string {
	variables := strings.NewReplacer("$instance", ".*", "$__rate_interval", "1m")
	var queries []string
	for _, target := range p.Targets {
		if legend == "" || legend == target.LegendFormat {
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	return queries
}

// queryTest is a query in a promtool test file that must return nothing.
type queryTest struct {
	Expr string `json:"expr"`
	Time string `json:"eval_time"`
}

// check evaluates each reading at every scrape in its period. A failure prints the highest unexpected value.
func check(t *testing.T, n network, want []reading) {
	t.Helper()
	all := panels(t)
	var tests []queryTest
	var last int
	for _, r := range want {
		title, legend, _ := strings.Cut(r.panel, "/")
		queries := all[title].queries(legend)
		if len(queries) == 0 {
			t.Errorf("the dashboard has no query for %q", r.panel)
		}
		for _, query := range queries {
			value := fmt.Sprintf("(round((%s), 0.01) or on () vector(%d))", query, empty)
			// The extra millisecond includes the start of the period, which Prometheus 3 leaves out of a range.
			unexpected := fmt.Sprintf("# want %+v\nmax_over_time((%s unless %s >= %g <= %g)[%ds1ms:%ds])",
				r, value, value, r.low, r.high, r.to-r.from, scrapeInterval)
			tests = append(tests, queryTest{Expr: unexpected, Time: fmt.Sprintf("%ds", r.to)})
		}
		last = max(last, r.to)
	}
	promtool(t, n.scrapes(last), tests)
}

func promtool(t *testing.T, input []series, tests []queryTest) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		skip.Unavailablef(t, "promtool is missing")
	}
	interval := fmt.Sprintf("%ds", scrapeInterval)
	data, err := json.Marshal(map[string]any{
		"evaluation_interval": interval,
		"tests":               []map[string]any{{"interval": interval, "input_series": input, "promql_expr_test": tests}},
	})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
