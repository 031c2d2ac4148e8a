//go:build slow

package faults_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// These tests compare the safety margin with what happens when a member really stops.

const (
	timeToShow  = 10 * healthRound // for a fault
	drillRounds = 4                // how long each member is stopped
)

// drill is a network with faults, whose members are stopped one by one. The simulation's last node is a former
// member that never runs, and the one before it has replaced it.
type drill struct {
	*simulation.Network
	quotes    *quotes
	members   []*simulation.Node
	cloned    *simulation.Node // the member that runs twice, if any
	oldRoster string
	down      map[int]bool
	cuts      map[[2]int]bool // by the numbers of the two nodes, in either order
}

// marginFault gives a member a fault before the network starts.
type marginFault struct {
	name  string
	apply func(d *drill, target *simulation.Node)
}

func marginFaults() []marginFault {
	return []marginFault{
		{"stopped", func(d *drill, target *simulation.Node) { d.down[target.Number] = true }},
		{"partitioned", func(d *drill, target *simulation.Node) { d.cutExcept(target, -1) }},
		{"one peer", func(d *drill, target *simulation.Node) { d.cutExcept(target, (target.Number+1)%len(d.members)) }},
		{"only hub", (*drill).makeHub},
		{"one link down", func(d *drill, target *simulation.Node) {
			d.cuts[[2]int{target.Number, (target.Number + 1) % len(d.members)}] = true
		}},
		{"missed roster", func(d *drill, target *simulation.Node) { target.CopyRoster(d.oldRoster) }},
		{"runs twice", func(d *drill, target *simulation.Node) { d.cloned = target }},
		{"database down", func(_ *drill, target *simulation.Node) { target.DatabaseDown.Store(true) }},
		{"slow source", func(_ *drill, target *simulation.Node) { target.Late.Store(true) }},
		{"flaky source", (*drill).failEveryThirdRound},
		{"no price", quote(0)},
		{"outlier", quote(3150)},
		{"slightly high", quote(3027)},
		{"slightly low", quote(2973)},
		{"clock 4s ahead", offsetClock(4 * time.Second)},
		{"clock 4s behind", offsetClock(-4 * time.Second)},
		{"clock 8s ahead", offsetClock(8 * time.Second)},
		{"clock 8s behind", offsetClock(-8 * time.Second)},
		{"longer interval", configure(func(c *config.Config) { c.FetchPriceInterval = 30 * time.Second })},
		{"fewer pairs", configure(func(c *config.Config) { c.Pairs = c.Pairs[:1] })},
		{"narrow deviation", configure(func(c *config.Config) { c.MaxDeviation = 1_000 })},
		{"wide tolerance", configure(func(c *config.Config) { c.QuorumTolerance = 200_000 })},
		{"small skew", configure(func(c *config.Config) { c.ClockSkew = time.Second })},
		{"threshold", configure(func(c *config.Config) { c.DeviationThreshold = 5_000 })},
		{"longer flush", configure(func(c *config.Config) { c.FlushInterval = time.Minute })},
	}
}

func quote(eth int64) func(*drill, *simulation.Node) {
	return func(d *drill, target *simulation.Node) { d.quotes[target.Number][1].Store(eth) }
}

func offsetClock(ahead time.Duration) func(*drill, *simulation.Node) {
	return func(_ *drill, target *simulation.Node) { target.Ahead.Store(int64(ahead)) }
}

func configure(edit func(*config.Config)) func(*drill, *simulation.Node) {
	return func(_ *drill, target *simulation.Node) { target.Overrides = append(target.Overrides, edit) }
}

func (d *drill) cutExcept(target *simulation.Node, peer int) {
	for other := range d.members {
		if other != peer {
			d.cuts[[2]int{target.Number, other}] = true
		}
	}
}

// isCut reports whether the link between two nodes is down. A clone has the same links as its original. Otherwise, a
// partitioned member would still reach the others through the clone.
func (d *drill) isCut(from, to int) bool {
	from, to = d.originalOf(from), d.originalOf(to)
	return d.cuts[[2]int{from, to}] || d.cuts[[2]int{to, from}]
}

// originalOf maps the clone's number to its original's, and any other number to itself.
func (d *drill) originalOf(number int) int {
	if d.cloned != nil && number == len(d.Nodes) {
		return d.cloned.Number
	}
	return number
}

func (d *drill) makeHub(hub *simulation.Node) {
	for _, member := range d.members {
		if member != hub {
			d.cutExcept(member, hub.Number)
		}
	}
}

func (d *drill) failEveryThirdRound(target *simulation.Node) {
	feed := d.Feed
	d.Feed = func(node int, round consensus.Round, pair price.Pair) string {
		if node == target.Number && round/15%3 == 0 {
			return ""
		}
		return feed(node, round, pair)
	}
}

// runDrill starts a network with the faults that inject adds, gives them time to show, and calls test.
func runDrill(t *testing.T, size, quorum int, inject, test func(*drill)) {
	t.Helper()
	simulation.Run(t, size+1, func(n *simulation.Network) {
		d := &drill{Network: n, quotes: newQuotes(n), members: n.Nodes[:size], down: map[int]bool{}, cuts: map[[2]int]bool{}}
		staying := change{members: size - 1, quorum: quorum}.roster(n, time.Time{})
		newest, former := n.Nodes[size-1].Signer(), n.Nodes[size].Signer()
		date := time.Now().Add(-time.Hour).UTC().Format(time.RFC3339)
		current := fmt.Sprintf("%s%s until=%s\n%s from=%s\n", staying, former, date, newest, date)
		d.oldRoster = fmt.Sprintf("%s%s\n", staying, former)
		n.SetRoster(current)
		for _, member := range d.members {
			member.CopyRoster(current)
		}
		inject(d)
		n.Links.Cut(d.isCut)
		for _, member := range d.members {
			if !d.down[member.Number] {
				member.Start()
			}
		}
		if d.cloned != nil {
			simulation.Pass(healthRound)
			clone := d.cloned.Clone()
			clone.CopyRoster(current)
			clone.Start()
			defer clone.Stop()
		}
		simulation.Pass(timeToShow + healthRound/2)
		test(d)
		for _, member := range d.members { // so that the audit finds every price stored
			member.DatabaseDown.Store(false)
			member.CopyRoster(current)
		}
	})
}

// promise watches the members for three rounds. It returns the first margin that says that any member may stop, or ""
// if there is none.
func (d *drill) promise() string {
	isHub := func(p health.Problem) bool { return p.Kind == health.Hub }
	for range 3 {
		for _, member := range d.members {
			if !member.Running() {
				continue
			}
			if network := member.Network(); network.Margin.Failures > 0 && !slices.ContainsFunc(network.Problems, isHub) {
				return fmt.Sprintf("node %d says that %s", member.Number, network.Margin.Text)
			}
		}
		simulation.Pass(healthRound)
	}
	return ""
}

// stopEachMember stops the members in turn, for as long as the margin allows it. It returns how many it stopped.
func (d *drill) stopEachMember() (stopped int) {
	for _, member := range d.members {
		promise := d.promise()
		if promise == "" {
			break
		}
		if !member.Running() {
			continue
		}
		member.Stop()
		stopped++
		var rounds []consensus.Round
		for range drillRounds {
			rounds = append(rounds, d.NextRound())
		}
		simulation.Pass(healthRound + healthRound/2)
		if lost := slices.DeleteFunc(rounds, d.isSigned); len(lost) > 0 {
			d.T.Errorf("%s, but stopping node %d cost %d of %d rounds, want none", promise, member.Number, len(lost), drillRounds)
			break
		}
		member.Start()
		simulation.Pass(timeToShow) // the restarted node has forgotten the faults
	}
	return stopped
}

// isSigned reports whether each pair has a certificate for a round.
func (d *drill) isSigned(round consensus.Round) bool {
	signed := map[price.Pair]bool{}
	for _, member := range d.members {
		for _, c := range member.Certificates(round) {
			for _, pair := range c.Pairs {
				signed[pair] = true
			}
		}
	}
	return len(signed) == len(d.Settings.Pairs)
}

// The seeds go through every fault alone, and then add a random second one.
func TestSafetyMarginKeepsItsPromise(t *testing.T) { //nolint:paralleltest // see simulation.Run
	all, stops := marginFaults(), 0
	for _, seed := range marginSeeds() { //nolint:paralleltest // as above
		random := rand.New(rand.NewPCG(uint64(seed), 5))
		size, drawn := 4, []marginFault{all[seed%len(all)]}
		if seed >= len(all) {
			size, drawn = 4+random.IntN(2), append(drawn, all[random.IntN(len(all))])
		}
		inject := func(d *drill) {
			for _, f := range drawn {
				target := d.members[random.IntN(size)]
				d.T.Logf("node %d of %d: %s", target.Number, size, f.name)
				f.apply(d, target)
			}
		}
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			runDrill(t, size, 3, inject, func(d *drill) { stops += d.stopEachMember() })
		})
	}
	t.Logf("the margin allowed %d stops", stops)
}

// None of these faults keeps a member from signing.
func TestHarmlessFaultsKeepTheFullMargin(t *testing.T) { //nolint:paralleltest // see simulation.Run
	harmless := "one link down, database down, slightly high, clock 4s behind, wide tolerance, threshold, longer flush"
	inject := func(d *drill) {
		for i, f := range marginFaults() {
			if strings.Contains(harmless, f.name) {
				f.apply(d, d.members[i%len(d.members)])
			}
		}
	}
	runDrill(t, 5, 3, inject, func(d *drill) {
		for range time.Minute / time.Second {
			wantMarginOnAll(d.Network, d.members, 2)
			simulation.Pass(time.Second)
		}
	})
}

func wantMarginOnAll(n *simulation.Network, nodes []*simulation.Node, want int) {
	n.T.Helper()
	for _, member := range nodes {
		if got := member.Network().Margin; got.Failures != want {
			n.T.Errorf("node %d has the margin %+v, want %d", member.Number, got, want)
		}
	}
}

// Node 2 has no connection to node 3, so it has to learn from the others that node 3 has stopped.
func TestMarginDropsSoonAfterAShutdown(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		newQuotes(n)
		n.Settings.FetchPriceInterval = 10 * time.Minute
		n.Links.Cut(func(from, to int) bool { return from >= 2 && to >= 2 })
		n.StartAll()
		simulation.Pass(time.Minute)
		wantMarginOnAll(n, n.Nodes, 1)
		n.Nodes[3].Stop()
		simulation.Pass(2 * time.Second)
		wantMarginOnAll(n, n.Nodes[:2], 0)
		simulation.Pass(15 * time.Second)
		wantMarginOnAll(n, n.Nodes[:3], 0)
	})
}

func TestOnlyHubIsReportedUntilThereIsASecond(t *testing.T) { //nolint:paralleltest // see simulation.Run
	runDrill(t, 4, 3, func(d *drill) { d.makeHub(d.members[1]) }, func(d *drill) {
		hub := d.members[1].Signer().Short()
		wantMargin(d.Network, 1, "unless "+hub)
		for _, member := range d.members {
			wantCheck(d.Network, member, "reception", health.Warning, "depends on "+hub)
		}
		d.Links.Cut(func(from, to int) bool { return from >= 2 && to >= 2 })
		simulation.Pass(timeToShow)
		wantAlarms(d.Network, d.members, healthRound, "", nil)
	})
}

// The replacement for node 3 isn't running yet.
func TestMarginAllowsForAnImminentRosterChange(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 5, func(n *simulation.Network) {
		newQuotes(n)
		n.Settings.FetchPriceInterval = 10 * time.Minute
		file := replacement().roster(n, time.Now().Add(20*time.Minute))
		n.SetRoster(file)
		for _, member := range n.Nodes {
			member.CopyRoster(file)
		}
		n.Nodes[1].CopyRoster(replacement().roster(n, time.Time{}))
		for _, member := range n.Nodes[:4] {
			member.Start()
		}
		simulation.Pass(9 * time.Minute)
		wantMarginOnAll(n, n.Nodes[:4], 1)
		simulation.Pass(2 * time.Minute)
		wantMarginOnAll(n, n.Nodes[:4], 0)
		if got := gauge(n, n.Nodes[0], "members_mismatched", ""); got != 1 {
			t.Errorf("got %v mismatched members, want 1", got)
		}
		n.Nodes[1].CopyRoster(file)
		simulation.Pass(time.Minute)
		wantMargin(n, 0, "roster change")
		n.Nodes[4].Start()
		simulation.Pass(time.Minute)
		wantMarginOnAll(n, n.Nodes, 1)
	})
}
