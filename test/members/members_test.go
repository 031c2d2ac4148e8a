//go:build slow

package members_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	interval  = 15 * time.Second // of rounds
	pairCount = 100

	// notice is the least time from a new file to its date. Nodes need 10 s to read it, and may wait 15 s for
	// a heartbeat. The rest is for a busy machine.
	notice = 45 * time.Second
	// shortestRun keeps a quick network running while the others finish: some alarms need a minute to rise.
	shortestRun = 4 * time.Minute
	// patience bounds each wait for a condition.
	patience = 2 * time.Minute
)

// fault is what is wrong with node1 during all changes of a network.
type fault string

const (
	allWell fault = "all well"
	oneDown fault = "one down"
	oneLate fault = "one late"
)

// story is a network and its changes, one after the other.
type story struct {
	name    string
	members int // at first
	changes []change
}

// change is one call of 'org change'.
type change struct {
	flags           string
	quorum, members int // after it
}

func stories() []story {
	return []story{{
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

// TestChanges runs each story with each fault. No process is restarted for a change.
func TestChanges(t *testing.T) {
	t.Parallel()
	shared := startServices(t)
	// The networks mostly wait. With t.Parallel only one for each core would run at a time.
	var running sync.WaitGroup
	for _, s := range stories() { //nolint:paralleltest // see above
		for _, f := range []fault{allWell, oneDown, oneLate} {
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
	n.awaitRound(first) // a past for the nodes that join
	n.awaitMesh()
	n.awaitCalm()
	n.watch(n.nodes...)
	if n.fault == oneDown {
		n.kill(n.faulty())
		n.awaitWarning("members_heard")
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
	n.awaitCalm()
	n.audit(first, nextRound())
}

// apply does what 'org change' tells an operator to do. A former member keeps running, to show that it is
// harmless.
func (n *network) apply(c change) {
	outcome := n.org.change(c.flags, time.Now().Add(notice))
	n.t.Logf("%s from %s", c.flags, outcome.FirstRound.Format(time.TimeOnly))
	n.deliverRoster(n.punctual()...)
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
		n.awaitWarning("roster")
		n.deliverRoster(n.faulty())
		n.awaitCalm()
	}
	n.awaitDisconnected(leaving)
}

// awaitAnnouncement waits until 'status' and the page show the change, and who does not know of it. They show
// that only before its date.
func (n *network) awaitAnnouncement(c change, date time.Time) {
	what := fmt.Sprintf("From %s, the quorum is %d of %d.", date.Format(time.RFC3339), c.quorum, c.members)
	who := map[fault]string{
		allWell: "All members have this change.",
		oneDown: "Offline: " + n.faulty().name + ".",
		oneLate: "Missing this change: " + n.faulty().name + ".",
	}[n.fault]
	announces := func(text string) bool { return strings.Contains(text, what) && strings.Contains(text, who) }
	n.await(fmt.Sprintf("the page and 'status' say %q and %q", what, who), func() bool {
		page, _ := n.witness().Get("/")
		return announces(page) && announces(n.status(n.witness()))
	})
	n.t.Logf("%v before the date: %s", time.Until(date).Round(time.Second), who)
}

// awaitConnected checks that leaving members stay connected when the nodes have read the file.
func (n *network) awaitConnected(leaving []*node) {
	for _, member := range leaving {
		n.await(member.name+" is connected before its last round", func() bool {
			return member.ConnectedTo(n.bootstrap().Process) && member.ConnectedTo(n.witness().Process)
		})
	}
}

func (n *network) awaitDisconnected(left []*node) {
	for _, former := range left {
		n.await(former.name+" is connected to no node, nor to the bootstrap node", func() bool {
			return !slices.ContainsFunc(n.cluster.Nodes, former.ConnectedTo)
		})
	}
}

// awaitNextRound gives a member that starts a whole round to connect. If it missed two of its first three
// rounds, own_prices would warn.
func awaitNextRound() { <-time.After(time.Until(nextRound())) }

func nextRound() time.Time { return time.Now().UTC().Truncate(interval).Add(interval) }
