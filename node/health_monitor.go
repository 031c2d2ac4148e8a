package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api/metrics"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/margin"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// monitor surveys the network and runs the health checks. The checks, the log, the metrics, the API and the status
// page all get their view of the network from it. It is safe for concurrent use.
type monitor struct {
	environment
	link     *link
	members  *members.Members
	verdicts func(now time.Time) [][]agreement.Verdict // nil on a bootstrap node
	disk     *diskProbe
	board    *health.Board

	mu     sync.Mutex // guards the fields below; held during a survey
	faults margin.Tracker
	latest survey
}

// survey is a node's view of the network, based on status heartbeats, connections and observations. Its readers
// share it, and must not modify it.
type survey struct {
	network     members.Network // without the members' participation, which is expensive with many pairs
	ownOutliers []price.Pair    // the pairs for which this node is repeatedly an outlier
	finished    time.Time
}

// shareTime is how long a survey is reused, so that a scrape or a page needs only one.
const shareTime = 100 * time.Millisecond

// startChecks creates the health checks and logs any warnings about the settings. complete adds the rest of the
// node's state to each snapshot. registerer may be nil.
func (m *monitor) startChecks(complete func(*health.Snapshot), registerer prometheus.Registerer) *health.Board {
	m.disk = newDiskProbe(m.cfg)
	m.board = health.NewBoard(func() health.Snapshot {
		surveyed := m.survey(shareTime)
		s := health.Snapshot{
			Now:       m.now(),
			Policy:    m.policy,
			Self:      m.Address(),
			Network:   surveyed.network,
			RosterErr: m.rosterErr(),
			Machine:   m.disk.lastResult(),
		}
		complete(&s)
		s.Own.Far = surveyed.ownOutliers
		return s
	}, m.now, m.cfg.Bootstrap)
	m.board.Look()
	if registerer != nil {
		registerer.MustRegister(metrics.CheckCollector(m.board))
	}
	for _, check := range health.FromSettingsAt(m.now(), m.policy, m.Address(), m.cfg.Bootstrap) {
		if check.State != health.OK {
			m.log.Warn("configuration warning", "check", check.Name, "detail", check.Detail, "remedy", check.Remedy)
		}
	}
	return m.board
}

// Run evaluates the checks periodically until ctx is canceled, even if there are no requests, and logs what changes.
// It passes the failing checks to report each time.
func (m *monitor) Run(ctx context.Context, report func(failing []health.Check)) {
	m.disk.start(ctx)
	readiness, problems := readinessLog{log: m.log, lastReady: time.Now()}, problemLog{log: m.log}
	var problemsDue time.Time // once per status interval, so that a flapping problem can't flood the log
	for global.Wait(ctx, global.UntilTick(health.Period)) {
		failing := m.board.Ready()
		report(failing)
		readiness.logChanges(failing)
		if time.Now().After(problemsDue) {
			problems.logChanges(m.survey(health.Period).network.Problems)
			problemsDue = time.Now().Add(m.members.Interval() - health.Period/2)
		}
	}
}

// survey returns the latest survey if it is younger than maxAge, and otherwise takes a new one.
func (m *monitor) survey(maxAge time.Duration) survey {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.latest.finished) < maxAge {
		return m.latest
	}
	m.members.SetForeign(m.foreignPeers())
	network := m.members.Network(m.now(), m.link.connected())
	var ownOutliers []price.Pair
	if m.verdicts != nil {
		network.Verdicts = m.verdicts(network.Time.Time)
		ownOutliers = m.faults.AddProblems(&network)
		network.Margin = margin.Weakest(&network, margin.Current(&network))
	}
	m.latest = survey{network: network, ownOutliers: ownOutliers, finished: time.Now()}
	return m.latest
}

// network returns a copy of a survey's network, with the members' participation.
func (m *monitor) network(maxAge time.Duration) members.Network {
	network := m.survey(maxAge).network
	network.Members, network.Problems = slices.Clone(network.Members), slices.Clone(network.Problems)
	margin.Summarize(&network)
	return network
}

// foreignPeers returns the peers with a different protocol version or network name that are worth reporting.
func (m *monitor) foreignPeers() (foreign []members.Foreign) {
	for _, err := range m.link.network.Foreign() {
		if m.policy.Open() && err.OtherNetwork() {
			continue // anyone can connect to an open network, even by mistake
		}
		address := m.link.AddressOf(err.Peer)
		foreign = append(foreign, members.Foreign{
			Address:      address,
			Protocol:     err.Version,
			OtherNetwork: err.OtherNetwork(),
			Text:         err.About(m.policy.Members().Names().Label(address)),
		})
	}
	return foreign
}
