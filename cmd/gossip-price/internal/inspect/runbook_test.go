//go:build slow

package inspect_test

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/crises"
	"github.com/gossip-price/gossip-price/test/simulation"
	"github.com/gossip-price/gossip-price/test/skip"
)

// incident is a fault in a network of four members, named node0 to node3, with the default timing.
type incident struct {
	name   string
	alerts []string      // these must fire; others may
	lasts  time.Duration // from a minute into a healthy round
	// start causes the fault, and returns a regular expression for its cause.
	start func(n *network) (cause string)
}

func incidents() []incident {
	return []incident{
		{"database down", []string{"DatabaseDown", "PricesNotStored"}, 40 * time.Minute, stopDatabase},
		{"members offline", []string{"QuorumLost", "NoQuorum"}, 33 * time.Minute, stopTwoMembers},
		{"members disagree", []string{"QuorumLost", "NoQuorum"}, 33 * time.Minute, splitPrices},
		{"sources down", []string{"NoPrices"}, 21 * time.Minute, stopSources},
		{"duplicate key", []string{"DuplicateKey"}, 3 * time.Minute, cloneMember},
		{"missed roster change", []string{"PricesNotStored"}, 75 * time.Minute, missRosterChange}, // an hour of grace
		{"invalid row", []string{"FalseRows"}, 5 * time.Minute, insertInvalidRow},
		{"journal fault", []string{"NodeNotReady", "CheckFailing"}, 17 * time.Minute, breakJournal},
	}
}

// outOfScope lists the critical alerts that are about scraping, relays or watchers instead of prices, quorum or storage.
func outOfScope() []string {
	return []string{
		"NodeDown", "TargetsLost", "NoTargets",
		"RelayNotReady", "RelayNodesSilent", "RelayPairPaused", "RelayFeedOld", "RelayBudgetRunningOut",
		"FeedFailing", "ChainStalled", "ContractChanged", "WatcherBlind",
	}
}

func TestEveryCriticalAlertHasAnIncident(t *testing.T) {
	t.Parallel()
	for name := range readRunbook(t) {
		if !slices.ContainsFunc(incidents(), func(i incident) bool { return slices.Contains(i.alerts, name) }) {
			t.Errorf("no incident fires the critical alert %s: add one, or list the alert in outOfScope", name)
		}
	}
}

// For as long as a critical alert's fault lasts, the first command in its action must show the cause. That includes
// the alerts that are only consequences, because not every operator uses Alertmanager's inhibition.
func TestFirstCommandOfRunbookShowsTheCause(t *testing.T) { //nolint:paralleltest // see simulation.Run
	if _, err := exec.LookPath("promtool"); err != nil {
		skip.Unavailablef(t, "promtool is missing")
	}
	runbook := readRunbook(t)
	for _, incident := range incidents() { //nolint:paralleltest // as above
		t.Run(incident.name, func(t *testing.T) {
			m := &monitor{runbook: runbook}
			var cause *regexp.Regexp
			simulation.Run(t, 4, func(simulated *simulation.Network) {
				n := startNetwork(simulated)
				cause = regexp.MustCompile(incident.start(n))
				m.watch(n.Network, incident.lasts)
				n.repair()
			})
			fired := m.alerts(t)
			for _, name := range incident.alerts {
				if !slices.ContainsFunc(fired, func(a alert) bool { return a.name == name }) {
					t.Errorf("%s didn't fire within %v; got %v", name, incident.lasts, fired)
				}
			}
			for _, a := range fired {
				wantCause(t, m, a, cause)
			}
		})
	}
}

func wantCause(t *testing.T, m *monitor, a alert, cause *regexp.Regexp) {
	t.Helper()
	action := m.runbook[a.name]
	t.Logf("%v: %s", a, action.command)
	// The operator arrives a scrape later. FalseRows fires at once, and the checks are debounced for a few seconds.
	arrival := int(a.after/scrapeInterval) + 1
	if arrival >= len(m.scrapes) {
		t.Errorf("%v, too late to run its command; make the incident last longer", a)
	}
	for i := arrival; i < len(m.scrapes); i++ {
		instances := action.instances(a, m.scrapes[i])
		if len(instances) == 0 {
			t.Fatalf("%v: the action names no instance", a)
		}
		for _, instance := range instances {
			if out := m.scrapes[i][instance].outputs[action.command]; !cause.MatchString(out) {
				t.Errorf("%v: after %v, %q on %s has no match for %q:\n%s",
					a, time.Duration(i)*scrapeInterval, action.command, instance, cause, out)
				return
			}
		}
	}
}

// network is a simulated network whose nodes fetch their prices from simulated exchanges.
type network struct {
	*simulation.Network
	sourcesDown, split atomic.Bool
	repair             func() // undoes a fault that would fail the simulation's audit
}

// startNetwork returns a minute into a healthy round. It has more pairs than why shows in full.
func startNetwork(simulated *simulation.Network) *network {
	n := &network{Network: simulated, repair: func() {}}
	n.Log = slog.LevelError + 1
	n.Settings.Pairs = []price.Pair{"BTC-USD", "ETH-USD", "LINK-USD", "SOL-USD"}
	n.SetRoster(n.roster())
	for _, member := range n.Nodes {
		n.Exchanges = n.exchangesOf(member)
		member.CopyRoster(n.roster())
		member.Start()
	}
	simulation.Pass(time.Minute + 7*time.Second) // so that no scrape coincides with the start of an attempt
	return n
}

func (n *network) exchangesOf(member *simulation.Node) *crises.Exchanges {
	return &crises.Exchanges{
		Coins:   []string{"BTC", "ETH", "LINK", "SOL"},
		Latency: func(string) time.Duration { return 50 * time.Millisecond },
		Book: func(string) crises.Book {
			switch {
			case n.sourcesDown.Load():
				return crises.Book{}
			case n.split.Load() && member.Number >= 2:
				return crises.Book{Price: 3300}
			}
			return crises.Book{Price: 3000}
		},
	}
}

func (n *network) roster() string {
	text := "quorum=3\n"
	for _, member := range n.Nodes {
		text += fmt.Sprintf("%s # node%d\n", member.Signer(), member.Number)
	}
	return text
}

func stopDatabase(n *network) string {
	setDown := func(down bool) {
		for _, member := range n.Nodes {
			member.DatabaseDown.Store(down)
		}
	}
	setDown(true)
	n.repair = func() { setDown(false) }
	return `database error: .*simulated outage`
}

func stopTwoMembers(n *network) string {
	n.Nodes[2].Stop()
	n.Nodes[3].Stop()
	return `(?s)node2[^\n]*offline.*node3[^\n]*offline|node3[^\n]*offline.*node2[^\n]*offline`
}

func splitPrices(n *network) string {
	n.split.Store(true)
	return `only 2 of .* agree(?s:.*)(3300 from node[23] and node[23]|node[23] +observed .*BTC-USD 3300)`
}

func stopSources(n *network) string {
	n.sourcesDown.Store(true)
	return `coinbase.*status 503`
}

func cloneMember(n *network) string {
	clone := n.Nodes[3].Clone()
	clone.CopyRoster(n.roster())
	clone.Start()
	n.repair = clone.Stop
	return `node3 is running twice|another node .*same key`
}

// missRosterChange raises the quorum on all nodes but one, which has its own database.
func missRosterChange(n *network) string {
	late := n.Nodes[3]
	late.Stop()
	late.UseOwnDatabase()
	late.Start()
	changed := n.roster() + "quorum=4 from=" + time.Now().Add(time.Minute).UTC().Format(time.RFC3339) + "\n"
	n.SetRoster(changed)
	for _, member := range n.Nodes[:3] {
		member.CopyRoster(changed)
	}
	return `node3 \(this node\) is missing the roster change`
}

// insertInvalidRow takes the ID of a price that is signed, but not stored yet.
func insertInvalidRow(n *network) string {
	round := n.NextRound()
	simulation.Pass(7 * time.Second)
	certificate := n.Nodes[0].Certificates(round)[0]
	row := certificate.Row(n.Settings.Network, certificate.Pairs[0])
	row.SignData = row.SignData[:1]
	prices, err := store.Open(n.T.Context(), n.Settings.DatabaseURL)
	must(n.T, err)
	_, err = prices.Insert(n.T.Context(), []consensus.Row{row})
	must(n.T, errors.Join(err, prices.Close()))
	path := strings.TrimPrefix(n.Settings.DatabaseURL, "sqlite:")
	n.repair = func() { execute(n.T, path, "DELETE FROM prices WHERE id = ?", row.ID.String()) }
	return `invalid rows: .*` + row.ID.String()
}

func breakJournal(n *network) string {
	member := n.Nodes[3]
	member.Stop()
	journals, err := filepath.Glob(filepath.Join(member.Folder(), "*.db"))
	must(n.T, err)
	execute(n.T, journals[0],
		"CREATE TRIGGER fault BEFORE INSERT ON reports BEGIN SELECT RAISE(FAIL, 'simulated I/O error'); END")
	member.Start()
	return `can't write to the journal: .*simulated I/O error`
}

func execute(t *testing.T, path, statement string, args ...any) {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	must(t, err)
	_, err = db.ExecContext(t.Context(), statement, args...)
	must(t, errors.Join(err, db.Close()))
}
