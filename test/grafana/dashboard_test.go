//go:build slow

// Package grafana_test evaluates the Grafana dashboard's queries with promtool. scripts/lint.sh runs it.
//
// A PromQL range can't depend on the round length, so the per-round panels choose among three: Grafana's rate
// interval for rounds under a minute, 10 minutes for rounds up to that length, and an hour for longer ones.
// A range that ends near the start of a round can count one round too many or too few. So from 60 seconds before a
// round to 90 seconds into it, the panels use the range that ended 150 seconds earlier.
// A node counts its first round before it is scraped, which no range can see. In that round, they show the counter.
package grafana_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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
	full := from // when the per-round panels' range has filled
	if round > 10*minute {
		full += 60 * minute
	} else if round >= minute {
		full += 12 * minute
	}
	var slack float64
	if round == minute {
		slack = 0.1 // every range ends near the start of a round, so one of its ten rounds is uncertain
	}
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
		{"Signed prices per round", full, to, 2 - 2*slack, 2 + 2*slack},
		{"Stored prices per round", full, to, 2 - 2*slack, 2 + 2*slack},
		{"Observations per member", full, to, 1 - slack, 1 + slack},
		{"Signatures per member", full, to, 1 - slack, 1 + slack},
		{"Fetch latency", from, to, 0.5, 1},
		{"Time to quorum", from, to, 1.5, 2.5},
		{"Time to database", from, to, 30, 45},
	}
}

func TestHealthyNetworkReadsSteadily(t *testing.T) {
	t.Parallel()
	for _, round := range []int{15, minute, 5 * minute, 10 * minute, 30 * minute, 60 * minute} {
		t.Run(fmt.Sprintf("%d-second rounds", round), func(t *testing.T) {
			t.Parallel()
			to := end
			if round > 10*minute {
				to = 130 * minute
			}
			check(t, network{round: round}, healthy(round, to))
		})
	}
}

// The nodes start in the middle of a round, so their first two rounds are less than 10 minutes apart.
func TestFirstStartDoesNotLookLikeAStop(t *testing.T) {
	t.Parallel()
	const from = launch + 3*minute
	check(t, network{round: 600}, []reading{
		{"Signed prices per round", from, fault, 2, 4},
		{"Stored prices per round", from, fault, 2, 4},
		{"Observations per member", from, fault, 1, 2},
		{"Signatures per member", from, fault, 1, 2},
	})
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
				if strings.HasPrefix(r.panel, "Nodes ready") {
					r.from = n.restart + downtime + minute
				}
				// A node that is down at the start of a round doesn't count that round.
				if n.restart%n.round == 0 && strings.Contains(r.panel, " per ") {
					r.from = n.restart + downtime + n.round + 90
				}
				want = append(want, r)
			}
			check(t, n, want)
		})
	}
}

// A company's Prometheus has its own job names, other targets and other alerts.
func TestSharedPrometheusShowsOnlyTheNodes(t *testing.T) {
	t.Parallel()
	n := network{round: 600, labels: `job="gossip-price-nodes"`, others: []string{
		`ALERTS{alertname="Watchdog",alertstate="firing"} 1`,
		`ALERTS{alertname="NodeDown",alertstate="firing",job="node"} 1`,
		`up{job="node",instance="a"} 0`,
		`up{job="gossip-price-bootstrap",instance="c"} 0`,
		`up{job="gossip-price-relay",instance="d"} 0`,
		`up{job="gossip-price-mirror",instance="e"} 0`,
		`up{job="gossip-price-nodes",instance="relay"} 1`,
		`gossip_price_check{job="gossip-price-bootstrap",instance="f",name="peers"} 2`,
	}}
	check(t, n, healthy(n.round, fault))
}

func TestFiringAlertsIncludeThoseWithoutAJob(t *testing.T) {
	t.Parallel()
	check(t, network{round: 600, others: []string{
		`ALERTS{alertname="RelayNotReady",alertstate="firing",job="gossip-price-relay"} 1`,
		`ALERTS{alertname="NoTargets",alertstate="firing"} 1`,
		`ALERTS{alertname="VersionSkew",alertstate="firing",network="main"} 1`,
		`ALERTS{alertname="DiskLow",alertstate="pending",job="gossip-price"} 1`,
	}}, []reading{{"Firing alerts", 0, minute, 3, 3}})
}

func TestRelabeledTargetReadsSteadily(t *testing.T) {
	t.Parallel()
	n := network{round: 600, relabel: fault - 3*minute}
	check(t, n, healthy(n.round, end))
	check(t, network{round: 600, relabel: launch + minute}, []reading{
		{"Signed prices per round", launch + minute, launch + 3*minute, 2, 2},
		{"Signatures per member", launch + minute, launch + 3*minute, 1, 1},
	})
}

// The networks have the same instance names, and differ either in their job or in their network label.
func TestHealthyNetworkDoesNotHideAnother(t *testing.T) {
	t.Parallel()
	for _, labels := range []string{`job="gossip-price-test"`, `job="gossip-price",network="test"`} {
		t.Run(labels, func(t *testing.T) {
			t.Parallel()
			const from, to = fault + 11*minute, fault + 12*minute
			stopped := network{round: 600, labels: labels, signingStops: fault}
			promtool(t, append(network{round: 600}.scrapes(to), stopped.scrapes(to)...), expectations(t, []reading{
				{"Nodes ready/ready", from, to, 4, 4},
				{"Signing", from, to, 2, 2},
				{"Last signed round", from, to, 21 * minute, 22 * minute},
				{"Signatures per member", from, to, 0.5, 0.5},
				{"Fetch latency", from, to, 0.5, 1},
			}))
		})
	}
}

// At the time of the queries, one target has two sets of series.
func TestEveryQueryIsValid(t *testing.T) {
	t.Parallel()
	var tests []queryTest
	for _, p := range panels(t) {
		for _, query := range p.queries("") {
			tests = append(tests, queryTest{Expr: "(" + query + ") > Inf", Time: "20m"})
		}
	}
	promtool(t, network{round: 600, relabel: 19 * minute}.scrapes(20*minute), tests)
}

// A subquery keeps all its steps for the whole time range in memory. For a week of 31 members, that is more than the
// bundled Prometheus has.
func TestNoPanelHasASubquery(t *testing.T) {
	t.Parallel()
	subquery := regexp.MustCompile(`\[[^\]]*:[^\]]*\]`)
	for _, p := range panels(t) {
		if found := subquery.FindString(strings.Join(p.queries(""), "\n")); found != "" {
			t.Errorf("panel %q has the subquery %s, want none", p.Title, found)
		}
	}
}

func TestDashboardFixesNoJobOrDataSource(t *testing.T) {
	t.Parallel()
	for _, p := range panels(t) {
		for _, query := range p.queries("") {
			if strings.Contains(query, `job="gossip-price`) {
				t.Errorf("panel %q selects a single job, want every job that starts with gossip-price", p.Title)
			}
		}
	}
	uids := regexp.MustCompile(`"uid": "(.*)"`).FindAllSubmatch(dashboard(t), -1)
	for _, uid := range uids[1:] { // the first is the dashboard's own
		if got, want := string(uid[1]), "${datasource}"; got != want {
			t.Fatalf("a data source has the uid %q, want %q", got, want)
		}
	}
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

// dashboard returns the dashboard's JSON.
func dashboard(t *testing.T) []byte {
	t.Helper()
	data, err := os.ReadFile("../../deploy/grafana/dashboards/gossip-price.json")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// panels returns the dashboard's panels by title.
func panels(t *testing.T) map[string]panel {
	t.Helper()
	var parsed struct{ Panels []panel }
	if err := json.Unmarshal(dashboard(t), &parsed); err != nil {
		t.Fatal(err)
	}
	byTitle := map[string]panel{}
	for _, p := range parsed.Panels {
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

// check compares what the dashboard shows of a network with the readings.
func check(t *testing.T, n network, want []reading) {
	t.Helper()
	var last int
	for _, r := range want {
		last = max(last, r.to)
	}
	promtool(t, n.scrapes(last), expectations(t, want))
}

// expectations evaluate each reading at every scrape in its period. A failure prints the highest unexpected value.
func expectations(t *testing.T, want []reading) []queryTest {
	t.Helper()
	all := panels(t)
	var tests []queryTest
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
	}
	return tests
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

func TestChainRowShowsAFrozenPriceInAFallingMarket(t *testing.T) {
	t.Parallel()
	const feed, relay = `{job="gossip-price-watch", instance="w", pair="ETH-USD", feed="0x01"}`, `{job="gossip-price-relay", instance="r"}`
	promtool(t, []series{
		{"gossip_price_watch_price" + feed, "3000x8"},
		{"gossip_price_watch_market_price" + feed, "2400x8"},
		{"gossip_price_watch_age_seconds" + feed, "600x8"},
		{"gossip_price_relay_balance" + relay, "12x8"},
		{"gossip_price_relay_spent" + relay, "3x8"},
	}, expectations(t, []reading{
		{"On-chain and market prices/{{pair}} on chain", 0, minute, 3000, 3000},
		{"On-chain and market prices/{{pair}} market", 0, minute, 2400, 2400},
		{"Gap to the market", 0, minute, 0.25, 0.25},
		{"On-chain price age", 0, minute, 600, 600},
		{"Relay balance", 0, minute, 12, 12},
		{"Relay spending/{{instance}}", 0, minute, 3, 3},
	}))
}
