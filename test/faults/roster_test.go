//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// change describes a roster change. Nodes are identified by their numbers.
type change struct {
	name          string
	members       int // the number of members before the change, starting with node 0
	quorum, after int
	joins, leaves bool // whether the next node joins, and whether the last member leaves
}

func changes() []change {
	return []change{
		{name: "added", members: 4, quorum: 3, after: 4, joins: true},
		{name: "removed", members: 5, quorum: 4, after: 3, leaves: true},
		{name: "replaced", members: 4, quorum: 3, after: 3, joins: true, leaves: true},
		{name: "quorum raised", members: 5, quorum: 3, after: 4},
		{name: "quorum lowered", members: 5, quorum: 4, after: 3},
	}
}

// roster returns the roster file with the change at the given time, or without the change if the time is zero.
func (c change) roster(n *simulation.Network, at time.Time) string {
	lines := []string{fmt.Sprint("quorum=", c.quorum)}
	for _, member := range n.Nodes[:c.members] {
		lines = append(lines, member.Signer().String())
	}
	if !at.IsZero() {
		date := at.UTC().Format(time.RFC3339)
		if c.leaves {
			lines[c.members] += " until=" + date
		}
		if c.joins {
			lines = append(lines, fmt.Sprintf("%s from=%s", n.Nodes[c.members].Signer(), date))
		}
		lines = append(lines, fmt.Sprintf("quorum=%d from=%s", c.after, date))
	}
	return strings.Join(lines, "\n") + "\n"
}

// start runs the network with the original roster until all nodes have exchanged heartbeats. Rows are written more
// often than heartbeats are sent, which is the hard case. The nodes in withList get a signer list instead of a file.
func (c change) start(n *simulation.Network, withList ...*simulation.Node) {
	n.Log = slog.LevelWarn
	n.Discovery = true
	n.SetPairs(5)
	n.Settings.FetchPriceInterval = 15 * time.Second
	n.Settings.SettlePeriod = time.Second
	n.Settings.FlushInterval = 3 * time.Second
	before := c.roster(n, time.Time{})
	n.SetRoster(before)
	for _, member := range n.Nodes[:c.members] {
		if !slices.Contains(withList, member) {
			member.CopyRoster(before)
		}
		member.Start()
	}
	simulation.Pass(time.Minute)
}

// announce gives the changed roster to all nodes except the given ones, and starts the joining node. The change's
// date falls in the middle of a round.
func (c change) announce(n *simulation.Network, except ...*simulation.Node) (file string) {
	file = c.roster(n, time.Now().Add(70*time.Second))
	n.SetRoster(file)
	for _, node := range n.Nodes {
		if !slices.Contains(except, node) {
			node.CopyRoster(file)
		}
	}
	simulation.Pass(11 * time.Second)
	if c.joins {
		n.Nodes[c.members].Start()
	}
	simulation.Pass(20 * time.Second)
	return file
}

// No round may be lost, and the only warnings must be about the injected fault. The audit finds duplicate rows, and
// rows that are invalid under the final roster.
func TestRosterChangeLosesNoRound(t *testing.T) { //nolint:paralleltest // see simulation.Run
	faults := map[string]func(*simulation.Network, change){
		"no fault": changeWithoutFault,
		"one down": changeWithOneDown,
		"one late": changeWithOneLate,
	}
	for _, c := range changesToTry() { //nolint:paralleltest // as above
		for name, run := range faults {
			t.Run(c.name+", "+name, func(t *testing.T) {
				simulation.Run(t, 5, func(n *simulation.Network) {
					c.start(n)
					first := n.NextRound()
					run(n, c)
					wantAllRounds(n, first)
				})
			})
		}
	}
}

func changeWithoutFault(n *simulation.Network, c change) {
	c.announce(n)
	wantUninformed(n, nil, nil)
	wantAlarms(n, n.Nodes, 3*time.Minute, "", nil)
	wantMargin(n, len(n.Nodes[0].Network().Members)-c.after)
	if c.leaves {
		wantDisconnected(n, n.Nodes[c.members-1])
	}
}

// wantDisconnected checks that no node accepts a former member, although it keeps dialing. It looks at the other
// nodes, because a rejected connection appears open to the dialer until the rejection arrives.
func wantDisconnected(n *simulation.Network, former *simulation.Node) {
	n.T.Helper()
	const step = 20 * time.Millisecond
	for range time.Minute / step {
		simulation.Pass(step)
		for _, node := range n.Nodes {
			if slices.Contains(node.Host().Network().Peers(), former.Host().ID()) {
				n.T.Fatalf("node %d is connected to the former member, want it rejected", node.Number)
			}
		}
	}
}

func changeWithOneDown(n *simulation.Network, c change) {
	down := n.Nodes[1]
	down.Stop()
	simulation.Pass(30 * time.Second)
	c.announce(n)
	wantUninformed(n, nil, []signing.Address{down.Signer()})
	running := slices.Delete(slices.Clone(n.Nodes), 1, 2)
	wantAlarms(n, running, 2*time.Minute, "members_heard", down)
	down.Start()
	wantCaughtUp(n, down)
}

func changeWithOneLate(n *simulation.Network, c change) {
	late := n.Nodes[1]
	file := c.announce(n, late)
	wantUninformed(n, []signing.Address{late.Signer()}, nil)
	wantAlarms(n, n.Nodes, 30*time.Second, "roster", late) // before the change
	wantAlarms(n, n.Nodes, 3*time.Minute, "roster", late)
	late.CopyRoster(file)
	wantAlarms(n, n.Nodes, 20*time.Second, "roster", late)
	wantAlarms(n, n.Nodes, 90*time.Second, "", nil)
	wantCaughtUp(n, late)
}

// wantUninformed checks which members node 0 lists as unaware of the upcoming change, and which as offline.
func wantUninformed(n *simulation.Network, unaware, unheard []signing.Address) {
	n.T.Helper()
	next := n.Nodes[0].Network().Roster.Next
	if next == nil || !slices.Equal(next.Unaware, unaware) || !slices.Equal(next.Unheard, unheard) {
		n.T.Errorf("next change %+v, want %v unaware and %v unheard", next, unaware, unheard)
	}
}

// wantAlarms watches the checks for a while. Unless name is empty, that check must warn about the given node. All
// other checks must be ok, except disk and quorum_size, and the backlog of a node whose roster is outdated.
func wantAlarms(
	n *simulation.Network, nodes []*simulation.Node, length time.Duration, name string, about *simulation.Node,
) {
	n.T.Helper()
	warned := name == ""
	for range length / time.Second {
		simulation.Pass(time.Second)
		for _, node := range nodes {
			for _, check := range node.Checks() {
				switch {
				case check.State == health.OK, check.Name == "quorum_size", check.Name == "disk":
				case check.Name == name && strings.HasPrefix(check.Detail, about.Signer().Short()):
					warned = true
				case check.Name == "backlog" && check.State == health.Warning && name == "roster" && node == about:
				default:
					n.T.Fatalf("%v, node %d: check %s is %s, want ok: %s", time.Now(), node.Number, check.Name, check.State, check.Detail)
				}
			}
		}
	}
	if !warned {
		n.T.Errorf("no node reported a %s warning within %v, want at least one", name, length)
	}
}

// wantCaughtUp checks that a node has a certificate with a valid quorum for each row.
func wantCaughtUp(n *simulation.Network, node *simulation.Node) {
	n.T.Helper()
	rows := n.Rows()
	simulation.Pass(30 * time.Second)
	policy := n.Policy()
	hasQuorum := func(c *consensus.Certificate) bool {
		return consensus.HasQuorum(c.Attestations, policy.In(c.Round))
	}
	for _, row := range rows {
		if !slices.ContainsFunc(node.Certificates(row.Round()), hasQuorum) {
			n.T.Fatalf("node %d has no certificate with a quorum for %v, want one", node.Number, row.RoundTime)
		}
	}
}

// wantAllRounds checks that every round from first to the current one gets its rows.
func wantAllRounds(n *simulation.Network, first consensus.Round) {
	n.T.Helper()
	end := n.NextRound()
	simulation.Pass(15 * time.Second)
	rows := map[consensus.Round]int{}
	for _, row := range n.Rows() {
		rows[row.Round()]++
	}
	length := consensus.Round(n.Settings.FetchPriceInterval / time.Second)
	for round := first; round < end; round += length {
		if rows[round] != len(n.Settings.Pairs) {
			n.T.Errorf("the round of %v has %d rows, want %d", round.Start(), rows[round], len(n.Settings.Pairs))
		}
	}
	n.T.Logf("%d rounds", (end-first)/length)
}

func replacement() change { return changes()[2] }
