//go:build slow

package members_test

import (
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"
)

const (
	interval  = 15 * time.Second // the length of a round
	pairCount = 100

	// notice is the minimum time between writing a roster and its change. Nodes need 10 s to read the file, and may
	// wait 15 s for a heartbeat. The rest is a margin for a busy machine.
	notice = 45 * time.Second
	// shortestRun keeps a fast network running while the others finish, because some alarms take a minute to fire.
	shortestRun = 4 * time.Minute
	// waitTimeout bounds each wait for a condition.
	waitTimeout = 2 * time.Minute
)

// fault is the failure that node1 has throughout a network's changes.
type fault string

const (
	noFault fault = "no fault"
	oneDown fault = "one down"
	oneLate fault = "one late"
)

// scenario is a network and a sequence of changes to it.
type scenario struct {
	name    string
	members int // before the first change
	changes []change
}

// change is one call of 'org change'.
type change struct {
	flags           string
	quorum, members int // after the change
}

func scenarios() []scenario {
	return []scenario{{
		name:    "added, quorum lowered, quorum raised",
		members: 4,
		changes: []change{
			{flags: "--add node5", quorum: 4, members: 5},
			{flags: "--quorum 3", quorum: 3, members: 5},
			{flags: "--quorum 4", quorum: 4, members: 5},
		},
	}, {
		name:    "removed, replaced",
		members: 5,
		changes: []change{
			{flags: "--remove node5", quorum: 3, members: 4},
			{flags: "--remove node4 --add node6", quorum: 3, members: 4},
		},
	}}
}

// Each scenario runs with each fault. Every round must have exactly one valid row per pair, and only the fault may
// cause a warning.
func TestRosterChangesNeedNoRestartAndLoseNoRound(t *testing.T) {
	t.Parallel()
	shared := startServices(t)
	// The networks mostly wait. With t.Parallel, only one per core would run at a time.
	var running sync.WaitGroup
	for _, s := range scenarios() { //nolint:paralleltest // see above
		for _, f := range []fault{noFault, oneDown, oneLate} {
			running.Go(func() {
				t.Run(fmt.Sprintf("%s, %s", s.name, f), func(t *testing.T) {
					newNetwork(t, shared, s.members, f).run(s.changes)
				})
			})
		}
	}
	running.Wait()
}

func (n *network) run(changes []change) {
	n.start(n.bootstrap())
	awaitNextRound()
	n.start(n.members()...)
	first := nextRound()
	n.awaitRound(first) // history for the joining nodes to fetch
	n.awaitMesh()
	n.awaitNoAlarms()
	n.watch(n.nodes...)
	if n.fault == oneDown {
		n.kill(n.faulty())
		n.awaitWarning("members_heard", "last seen") // its heartbeat has expired
	}
	for _, c := range changes {
		n.apply(c)
	}
	<-time.After(time.Until(first.Add(shortestRun)))
	if n.fault == oneDown {
		awaitNextRound()
		n.start(n.faulty())
		n.watch(n.faulty())
	}
	n.awaitNoAlarms()
	n.audit(first, nextRound())
}

// apply does what 'org change' tells an operator to do. A former member keeps running, to show that it is
// harmless.
func (n *network) apply(c change) {
	outcome := n.org.change(c.flags, time.Now().Add(notice))
	n.t.Logf("%s from %s", c.flags, outcome.FirstRound.Format(time.TimeOnly))
	n.deliverRoster(n.upToDate()...)
	for _, added := range outcome.Added {
		joining := n.add(added.Name)
		n.start(joining)
		n.watch(joining)
	}
	n.awaitAnnouncement(c, outcome.FirstRound)
	var leaving []*node
	for _, removed := range outcome.Removed {
		leaving = append(leaving, n.named(removed.Name))
	}
	n.awaitConnected(leaving)

	n.awaitRound(outcome.FirstRound)
	for _, former := range leaving {
		former.left = true
	}
	if n.fault == oneLate {
		n.awaitRound(outcome.FirstRound.Add(interval))
		n.awaitWarning("roster", "")
		n.deliverRoster(n.faulty())
		n.awaitNoAlarms()
	}
	n.awaitDisconnected(leaving)
}

// awaitAnnouncement waits until 'status' and the page show the change, and which members don't have it. They show
// this only before the change takes effect.
func (n *network) awaitAnnouncement(c change, date time.Time) {
	what := fmt.Sprintf(`%s.* %d of %d\b`, date.Format(time.RFC3339), c.quorum, c.members)
	who := map[fault]string{
		noFault: `All members have`,
		oneDown: `Not heard from: ` + n.faulty().name + `\.`,
		oneLate: `Missing[^.:]*: ` + n.faulty().name + `\.`,
	}[n.fault]
	announces := func(text string) bool {
		return regexp.MustCompile(what).MatchString(text) && regexp.MustCompile(who).MatchString(text)
	}
	n.await(fmt.Sprintf("the page and 'status' match %q and %q", what, who), func() bool {
		page, _ := n.witness().Get("/")
		return announces(page) && announces(n.status(n.witness()))
	})
	n.t.Logf("%v before the date: %s", time.Until(date).Round(time.Second), who)
}

// awaitConnected checks that leaving members stay connected after the nodes have read the new roster.
func (n *network) awaitConnected(leaving []*node) {
	for _, member := range leaving {
		n.await(member.name+" is connected before its last round", func() bool {
			return member.ConnectedTo(n.bootstrap().Process) && member.ConnectedTo(n.witness().Process)
		})
	}
}

func (n *network) awaitDisconnected(left []*node) {
	for _, former := range left {
		n.await(former.name+" is disconnected from all nodes, including the bootstrap node", func() bool {
			return !slices.ContainsFunc(n.cluster.Nodes, former.ConnectedTo)
		})
	}
}

// awaitNextRound gives a starting member a whole round to connect. If it missed two of its first three rounds,
// own_prices would warn.
func awaitNextRound() { <-time.After(time.Until(nextRound())) }

func nextRound() time.Time { return time.Now().UTC().Truncate(interval).Add(interval) }
