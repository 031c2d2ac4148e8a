package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api/metrics"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// monitor collects the facts about a node, and has them judged. It is safe for concurrent use.
type monitor struct {
	environment
	*health.Board
	link    *link
	members *members.Members
	disk    *diskProbe
}

// newMonitor creates the first report, and logs any warnings about the settings. complete adds the rest of the node's
// state to each snapshot. registerer may be nil.
func newMonitor(
	env environment, l *link, heard *members.Members, complete func(*health.Snapshot), registerer prometheus.Registerer,
) *monitor {
	m := &monitor{environment: env, link: l, members: heard, disk: newDiskProbe(env.cfg)}
	m.Board = health.NewBoard(func() health.Snapshot {
		s := m.snapshot()
		complete(&s)
		return s
	})
	m.Report()
	if registerer != nil {
		registerer.MustRegister(metrics.CheckCollector(m.Board))
	}
	for _, check := range health.FromSettingsAt(m.now(), m.policy, m.Address(), m.cfg.Bootstrap) {
		if check.State != health.OK {
			m.log.Warn("configuration warning", "check", check.Name, "detail", check.Detail, "remedy", check.Remedy)
		}
	}
	return m
}

// Run has the node judged periodically until ctx is canceled, even if there are no requests, and logs what changes.
// It passes the failing checks to report each time.
func (m *monitor) Run(ctx context.Context, report func(failing []health.Check)) {
	m.disk.start(ctx)
	readiness, problems := readinessLog{log: m.log, lastReady: time.Now()}, problemLog{log: m.log}
	var problemsDue time.Time // once per status interval, so that a flapping problem can't flood the log
	for global.Wait(ctx, global.UntilTick(health.Period)) {
		r := m.Report()
		report(r.Failing())
		readiness.logChanges(r.Failing())
		if time.Now().After(problemsDue) {
			problems.logChanges(r.Network.Problems)
			problemsDue = time.Now().Add(r.Network.Interval - health.Period/2)
		}
	}
}

// Departure returns Report.Departure. Every request needs it, so a member doesn't wait for a report.
func (m *monitor) Departure() *health.Check {
	if m.policy.LeaveRound(m.Address(), m.now()) == 0 {
		return nil
	}
	return m.Report().Departure
}

// snapshot returns the facts that both kinds of node have.
func (m *monitor) snapshot() health.Snapshot {
	now := m.now()
	return health.Snapshot{
		Now:       now,
		Policy:    m.policy,
		Self:      m.Address(),
		Bootstrap: m.cfg.Bootstrap,
		Settle:    m.cfg.SettlePeriod,
		Flush:     m.cfg.FlushInterval,
		Network:   m.members.Network(now, m.link.connected(), m.foreignPeers()...),
		RosterErr: m.rosterErr(),
		Machine:   m.disk.lastResult(),
	}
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
