//go:build slow

package outages_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

const (
	maxNotifications = 2
	notifyDeadline   = 3 * time.Minute
	// outlierDeadline is the deadline for an outlier, which must persist for three rounds and two minutes.
	outlierDeadline = 5 * time.Minute
	// maxRecovery outlasts a root cause's keep_firing_for and a group_interval.
	maxRecovery = 8 * time.Minute
	// ownNode is appended to the name of a network in which only one node is scraped.
	ownNode = ", one node scraped"
)

// outage is a failure in a dedicated network: a bootstrap node and four members, with a quorum of three.
type outage struct {
	name       string
	begin, end func(c *cluster.Cluster)
	cause      string        // the alert that must be sent; if empty, none may be
	ownCause   string        // likewise for an operator who scrapes only the last member; not tested if empty
	database   string        // the database URL; by default, a server that stays up
	deadline   time.Duration // for the first notification; the default is notifyDeadline
}

func outages(t *testing.T, d *cluster.Database, keys []signing.Key) []outage {
	t.Helper()
	kill := func(numbers ...int) func(*cluster.Cluster) {
		return func(c *cluster.Cluster) {
			for _, number := range numbers {
				c.Nodes[number].Kill()
			}
		}
	}
	respondWith := func(name string, status int) func(*cluster.Cluster) {
		return func(c *cluster.Cluster) { c.Break(name, source.Fault{Status: status}) }
	}
	const unavailable = http.StatusServiceUnavailable
	start := (*cluster.Cluster).StartAll
	return []outage{
		{
			name: "database", cause: "DatabaseDown", ownCause: "DatabaseDown", database: d.URL(),
			begin: func(*cluster.Cluster) { d.Stop(syscall.SIGQUIT) },
			end:   func(*cluster.Cluster) { d.Start() },
		},
		{name: "bootstrap node", cause: "NodeDown", begin: kill(0), end: start},
		{name: "one member", cause: "NodeDown", ownCause: "MemberSilent", begin: kill(1), end: start},
		{name: "quorum", cause: "QuorumLost", ownCause: "QuorumLost", begin: kill(1, 2), end: start},
		{
			name: "a source", cause: "SourceDown", ownCause: "SourceDown",
			begin: respondWith("kraken", unavailable), end: respondWith("kraken", 0),
		},
		{
			name: "the first source", cause: "NoPrices", ownCause: "NoPrices",
			begin: respondWith("coinbase", unavailable), end: respondWith("coinbase", 0),
		},
		{
			name: "outlier", cause: "SafetyMarginLow", ownCause: "SafetyMarginLow", deadline: outlierDeadline,
			begin: func(c *cluster.Cluster) { makeOutlier(t, c.Nodes[1]) }, end: start,
		},
		{
			name: "duplicate key", cause: "DuplicateKey", ownCause: "DuplicateKey",
			begin: func(c *cluster.Cluster) { c.Add(keys[1]).Start() }, end: kill(len(keys)),
		},
		{name: "rolling restart", begin: func(c *cluster.Cluster) { restartEach(t, c) }, end: start},
	}
}

// makeOutlier restarts a node with sources that are all 3% too high.
func makeOutlier(t *testing.T, p *cluster.Process) {
	t.Helper()
	replay, err := source.NewReplay(source.Recorded(), []price.Pair{"ETH-USD"}, time.Minute, time.Now)
	must(t, err)
	replay.Fault = func(string) source.Fault { return source.Fault{Lie: 30_000} }
	server := httptest.NewServer(replay)
	t.Cleanup(server.Close)
	p.Stop()
	p.Set("GP_PRICEURL=" + server.URL)
	p.Start()
}

func restartEach(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for _, p := range c.Nodes {
		p.Stop()
		<-time.After(15 * time.Second) // so that a scrape fails
		p.Start()
		awaitReady(t, p)
	}
}

// Set the length of the outages with "-args -- -minutes N". All networks share one Prometheus and one Alertmanager,
// so the test also fails if an alert inhibits one in another network.
func TestEachOutagePagesPromptlyWithItsCause(t *testing.T) { //nolint:paralleltest // it needs the whole machine
	flags := flag.NewFlagSet("outages", flag.ContinueOnError)
	minutes := flags.Float64("minutes", notifyDeadline.Minutes(), "how long the outages last")
	must(t, flags.Parse(flag.Args()))
	length := time.Duration(*minutes * float64(time.Minute))

	keys := forge.Keys(t, 5)
	list := outages(t, cluster.NewDatabase(t), keys)
	networks := startNetworks(t, list, keys)
	a := startAlertmanager(t)
	nodes, bootstrapNodes := targetsOf(list, networks)
	p := startPrometheus(t, a, nodes, bootstrapNodes)
	cluster.Eventually(t, startTimeout, "all targets are scraped", func() bool {
		return len(p.query(t, "up == 1")) == countTargets(nodes)+countTargets(bootstrapNodes)
	})

	began := time.Now()
	for i, o := range list {
		o.begin(networks[i])
	}
	<-time.After(time.Until(began.Add(length)))
	for i, o := range list {
		o.end(networks[i])
	}
	<-time.After(max(min(length/2, maxRecovery), time.Until(began.Add(outlierDeadline))))

	fmt.Fprint(t.Output(), "| Outage | Alerts fired | Notifications | Time to first notification |\n|---|---|---|---|\n")
	for _, o := range list {
		deadline := cmp.Or(o.deadline, notifyDeadline)
		report(t, o.name, o.cause, began, deadline, a, p)
		if o.ownCause != "" {
			report(t, o.name+ownNode, o.ownCause, began, deadline, a, p)
		}
	}
	for _, failed := range p.query(t, `max_over_time(ALERTS{network=""}[1d])`) {
		t.Errorf("got the alert %v, want a network label on it", failed)
	}
}

// startNetworks starts a network for each outage. Rounds and flush windows are short, so that symptoms follow their
// cause as closely as possible.
func startNetworks(t *testing.T, list []outage, keys []signing.Key) (networks []*cluster.Cluster) {
	t.Helper()
	program := cluster.Build(t)
	server := postgrestest.Start(t)
	var signers []string
	for _, key := range keys[1:] {
		signers = append(signers, key.Address().String())
	}
	for _, o := range list {
		if o.database == "" {
			o.database = server.Database(t)
		}
		c := cluster.NewDirect(t, program, keys[0])
		for _, key := range keys[1:] {
			c.Add(key)
		}
		c.Settings = append(c.Settings, "GP_SIGNERS="+strings.Join(signers, ","), "GP_DATABASEURL="+o.database,
			"GP_FETCHPRICEINTERVAL=20s", "GP_SETTLEPERIOD=5s", "GP_FLUSHINTERVAL=5s")
		c.Run("migrate")
		c.StartAll()
		networks = append(networks, c)
	}
	for _, c := range networks {
		for _, p := range c.Nodes {
			awaitReady(t, p)
		}
	}
	return networks
}

func awaitReady(t *testing.T, p *cluster.Process) {
	t.Helper()
	cluster.Eventually(t, startTimeout, p.URL+" is ready", func() bool {
		_, ready := p.Get("/readyz")
		return ready
	})
}

func targetsOf(list []outage, networks []*cluster.Cluster) (nodes, bootstrapNodes []targets) {
	for i, o := range list {
		var addrs []string
		for _, p := range networks[i].Nodes {
			addrs = append(addrs, strings.TrimPrefix(p.URL, "http://"))
		}
		bootstrapNodes = append(bootstrapNodes, targets{addrs[:1], labels{"network": o.name}})
		nodes = append(nodes, targets{addrs[1:], labels{"network": o.name}})
		if o.ownCause != "" {
			nodes = append(nodes, targets{addrs[len(addrs)-1:], labels{"network": o.name + ownNode}})
		}
	}
	return nodes, bootstrapNodes
}

func countTargets(list []targets) (count int) {
	for _, entry := range list {
		count += len(entry.Targets)
	}
	return count
}

// report prints a network's row of the table, and checks its notifications.
func report(t *testing.T, network, cause string, began time.Time, deadline time.Duration, a *alertmanager, p prometheus) {
	t.Helper()
	notifications := a.notificationsFor(network)
	var notified []string
	for _, c := range notifications {
		notified = append(notified, c.GroupLabels["alertname"])
		action := c.Alerts[0].Annotations["action"]
		if !strings.Contains(action, "http://127.0.0.1:") {
			t.Errorf("%s: the action is %q, want it to name an instance", network, action)
		}
	}
	first := "-"
	if len(notifications) > 0 {
		waited := notifications[0].at.Sub(began)
		first = fmt.Sprintf("%.0f s", waited.Seconds())
		if waited < 0 || waited > deadline {
			t.Errorf("%s: the first notification came after %s, want between 0 and %s", network, first, deadline)
		}
	}
	fmt.Fprintf(t.Output(), "| %s | %s | %s | %s |\n",
		network, summary(p.fired(t, network)), summary(notified), first)
	if cause == "" && len(notifications) > 0 {
		t.Errorf("%s: got notifications %v, want none", network, notified)
	}
	if cause != "" && (len(notifications) > maxNotifications || !slices.Contains(notified, cause)) {
		t.Errorf("%s: got notifications %v, want %s and at most %d in total", network, notified, cause, maxNotifications)
	}
}

// fired returns the name of each alert that has fired in a network.
func (p prometheus) fired(t *testing.T, network string) (names []string) {
	t.Helper()
	expression := fmt.Sprintf(`max_over_time(ALERTS{alertstate="firing",network=%q}[1d])`, network)
	for _, alert := range p.query(t, expression) {
		names = append(names, alert["alertname"])
	}
	return names
}

// summary counts names: "3: NodeDown ×2, QuorumLost".
func summary(names []string) string {
	if len(names) == 0 {
		return "0"
	}
	counts := map[string]int{}
	for _, name := range names {
		counts[name]++
	}
	var words []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		words = append(words, strings.TrimSuffix(fmt.Sprintf("%s ×%d", name, counts[name]), " ×1"))
	}
	return fmt.Sprintf("%d: %s", len(names), strings.Join(words, ", "))
}
