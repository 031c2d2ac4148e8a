// Package monitor collects the facts about a running node, has package health judge them, and logs what changes. It may
// read the state of fetching, the engine, the link, storage and repair, but never waits for a disk or a peer while it
// takes a snapshot.
package monitor

import (
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/link"
	"github.com/gossip-price/gossip-price/node/membership"
)

// Monitor keeps a node's health report current. It is safe for concurrent use.
type Monitor struct {
	environment.Env
	*health.Board
	link    *link.Link
	members *membership.Members
	disk    *diskProbe
	started time.Time
}

// New creates the first report, and logs any warnings about the settings. complete adds the rest of the node's state
// to each snapshot.
func New(env environment.Env, l *link.Link, heard *membership.Members, complete func(*health.Snapshot)) *Monitor {
	m := &Monitor{Env: env, link: l, members: heard, disk: newDiskProbe(env.Config), started: env.Now()}
	m.Board = health.NewBoard(func() health.Snapshot {
		s := m.snapshot()
		complete(&s)
		return s
	})
	m.Report()
	for _, check := range health.FromSettingsAt(m.Now(), m.Policy, m.Address(), m.Config.Bootstrap) {
		if check.State != health.OK {
			m.Log.Warn("configuration warning", "check", check.Name, "detail", check.Detail, "remedy", check.Remedy)
		}
	}
	return m
}

// Run has the node judged periodically until ctx is canceled, even if there are no requests, and logs what changes.
// It passes the failing checks to report each time.
func (m *Monitor) Run(ctx context.Context, report func(failing []health.Check)) {
	m.disk.start(ctx)
	readiness, problems := readinessLog{log: m.Log, lastReady: time.Now()}, problemLog{log: m.Log}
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
func (m *Monitor) Departure() *health.Check {
	if m.Policy.LeaveRound(m.Address(), m.Now()) == 0 {
		return nil
	}
	return m.Report().Departure
}

// signingChecks are the checks that fail because of the node's own inability to sign.
var signingChecks = []string{health.SignerCheck, health.ClockCheck, health.PriceCheck, health.JournalCheck}

// BlockedBy returns the name of the check that keeps a node from signing, given its failing checks, or "".
func BlockedBy(failing []health.Check, hasTestedSources bool) string {
	for _, check := range failing {
		if slices.Contains(signingChecks, check.Name) {
			return check.Name
		}
	}
	if !hasTestedSources { // a restart may have broken only some pairs, which leaves the node ready
		return health.PriceCheck
	}
	return ""
}
