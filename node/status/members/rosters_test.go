package members_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/membership"
)

// withFiles returns nodes that have exchanged heartbeats. Each has a roster file with all members and a quorum of 3,
// followed by its own lines. In those, {1} and {2} stand for the next two rounds.
func (n *testNetwork) withFiles(files ...string) []*judgedMembers {
	n.t.Helper()
	dates := strings.NewReplacer(
		"{1}", n.now.Add(5*time.Second).UTC().Format(time.RFC3339),
		"{2}", n.now.Add(10*time.Second).UTC().Format(time.RFC3339),
	)
	base := "quorum=3\n" + strings.ReplaceAll(strings.Trim(fmt.Sprint(n.policy.Roster), "[]"), " ", "\n")
	var nodes []*judgedMembers
	for i, lines := range files {
		dated, err := roster.Parse(strings.NewReader(base+"\n"+dates.Replace(lines)), 0)
		if err != nil {
			n.t.Fatal(err)
		}
		policy := consensus.Policy{Network: "test", Interval: 5 * time.Second, Dated: dated}
		nodes = append(nodes, newMembers(policy, n.address(i)))
	}
	for i, sender := range nodes {
		data, err := sender.Heartbeat(n.now, n.keys[i], new(n.own(i)))
		if err != nil {
			n.t.Fatal(err)
		}
		for _, receiver := range nodes {
			_ = receiver.Receive(n.now, data) // a node ignores its own heartbeat
		}
	}
	return nodes
}

// From the round of a change on, each window must have exactly one writer, which isn't outvoted. The heartbeats from
// before the change are enough to decide that.
func TestOutvotedNodeNeverWrites(t *testing.T) {
	t.Parallel()
	const (
		raised  = "quorum=4 from={1}"
		lowered = "quorum=2 from={1}"
		back    = raised + "\nquorum=3 from={2}"
		distant = "quorum=4 from=2100-01-01T00:00:00Z"
	)
	for name, test := range map[string]struct {
		files    []string
		outvoted []int
	}{
		"all know":           {[]string{back, back, back, back}, nil},
		"not begun":          {[]string{"", distant, distant, distant}, nil},
		"differ later":       {[]string{raised, raised + "\nquorum=2 from=2100-01-01T00:00:00Z", raised}, nil},
		"one late":           {[]string{"", raised, raised, raised}, []int{0}},
		"one alone knows":    {[]string{raised, "", "", ""}, []int{0}},
		"half, raised":       {[]string{"", "", raised, raised}, []int{0, 1}},
		"half, lowered":      {[]string{"", "", lowered, lowered}, []int{2, 3}},
		"missed two changes": {[]string{"", back, back, back}, []int{0}},
	} {
		n := newNetwork(t, 4, false)
		nodes := n.withFiles(test.files...)
		for second := 5; second < 45; second++ {
			now := n.now.Add(time.Duration(second) * time.Second)
			var outvoted, writers []int
			for i, node := range nodes {
				if node.Network(now, nil).Roster.Outvoted {
					outvoted = append(outvoted, i)
				}
				if node.schedule.Writes(now, "store", time.Second) {
					writers = append(writers, i)
				}
			}
			if !slices.Equal(outvoted, test.outvoted) || len(writers) != 1 || slices.Contains(outvoted, writers[0]) {
				t.Fatalf("%s, after %d s: outvoted = %v, writers = %v; want %v outvoted and one other writer",
					name, second, outvoted, writers, test.outvoted)
			}
		}
	}
}

// The last heartbeats predate two changes. A node that has only the first change is outvoted when the second takes
// effect.
func TestNodeIsOutvotedAtFirstChangeItMissed(t *testing.T) {
	t.Parallel()
	const first = "quorum=2 from={1}"
	const both = first + "\nquorum=4 from={2}"
	n := newNetwork(t, 4, false)
	late := n.withFiles(first, both, both, both)[0]
	for after, want := range map[time.Duration]bool{9 * time.Second: false, 10 * time.Second: true} {
		if got := late.Network(n.now.Add(after), nil).Roster.Outvoted; got != want {
			t.Errorf("after %v: Outvoted = %v, want %v", after, got, want)
		}
	}
}

// If a change removes a node that doesn't have it, the others disconnect, so their last heartbeats must still count.
// In all other cases, offline members must not stop a node from writing.
func TestOfflineMembersOutvoteOnlyStaleRoster(t *testing.T) {
	t.Parallel()
	const (
		raised  = "quorum=4 from={1}"
		distant = "quorum=4 from=2100-01-01T00:00:00Z"
		alone   = "quorum=1 from=2000-01-01T00:00:00Z"
	)
	for name, test := range map[string]struct {
		files  []string
		writes bool
	}{
		"late":            {[]string{"", raised, raised, raised}, false},
		"only half knew":  {[]string{"", "", raised, raised}, true},
		"not begun":       {[]string{"", distant, distant, distant}, true},
		"they were late":  {[]string{raised, "", "", ""}, true},
		"needs no others": {[]string{alone, raised, raised, raised}, true},
	} {
		n := newNetwork(t, 4, false)
		node := n.withFiles(test.files...)[0]
		if got := node.schedule.Writes(n.now.Add(time.Hour), "store", time.Second); got != test.writes {
			t.Errorf("%s: Writes = %v, want %v", name, got, test.writes)
		}
	}
}

// A node that has just started waits up to 30 seconds for the other members' heartbeats.
func TestStartingNodeWaitsForHeartbeatsBeforeWriting(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	alone := n.withFiles("")[0]
	if _, err := alone.Heartbeat(n.now, n.keys[0], &membership.Own{Started: n.now}); err != nil {
		t.Fatal(err)
	}
	for after, want := range map[time.Duration]bool{29 * time.Second: false, 30 * time.Second: true} {
		if got := alone.schedule.Writes(n.now.Add(after), "store", time.Second); got != want {
			t.Errorf("after %v: Writes = %v, want %v", after, got, want)
		}
	}
}

// Long before a change takes effect, every node must name the member that doesn't have it.
func TestNodeMissingRosterChangeIsNamed(t *testing.T) {
	t.Parallel()
	const change = "quorum=4 from=2100-01-01T00:00:00Z"
	n := newNetwork(t, 5, false)
	nodes := n.withFiles("", change, change, change)
	late := n.address(0).Short()
	for i, node := range nodes {
		node.Network(n.now, nil)
		problems := node.Network(n.now.Add(15*time.Second), nil).Problems
		if len(problems) != 1 || !strings.HasPrefix(problems[0].Text, late) ||
			!regexp.MustCompile(`missing.* 2100-01-01T00:00:00Z`).MatchString(problems[0].Text) {
			t.Errorf("node %d: problems = %+v, want one saying that %s is missing the change", i, problems, late)
		}
	}
	want := []string{`2100-01-01T00:00:00Z.* 4 of 5`, `(?i)missing\D*` + late + `\D*$`, `(?i)not heard\D*` + n.address(4).Short() + `\D*$`}
	matches := func(sentence, pattern string) bool { return regexp.MustCompile(pattern).MatchString(sentence) }
	if got := new(nodes[1].Network(n.now, nil)).RosterSentences(); !slices.EqualFunc(got, want, matches) {
		t.Errorf("Sentences = %q, want matches for %q", got, want)
	}
}

// Members and problems carry the names of the current roster, and renaming a member doesn't restart its problem.
func TestNamesFollowRoster(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 3, false)
	load := func(name string) *roster.Roster {
		text := fmt.Sprintf("%s\n%s # %s\n%s from=2100-01-01T00:00:00Z # charlie\n",
			n.address(0), n.address(1), name, n.address(2))
		parsed, err := roster.Parse(strings.NewReader(text), 1)
		if err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	source := &struct{ roster.Source }{load("old")}
	node := newMembers(consensus.Policy{Network: "test", Interval: 5 * time.Second, Dated: source}, n.address(0))
	node.Network(n.now, nil)
	source.Source = load("bravo")
	network := node.Network(n.now.Add(time.Minute), nil)
	for _, m := range network.Members {
		if (m.Name == "bravo") != (m.Address == n.address(1)) {
			t.Errorf("%s is named %q, want only %s to be named bravo", m.Address, m.Name, n.address(1))
		}
	}
	if p := network.Problems; len(p) != 1 || !strings.HasPrefix(p[0].Text, "bravo is offline") {
		t.Errorf("problems = %+v, want only that bravo is offline", p)
	}
	if got := network.RosterSentences(); !slices.ContainsFunc(got, regexp.MustCompile(`(?i)join.*charlie`).MatchString) {
		t.Errorf("RosterSentences = %q, want charlie to be joining", got)
	}
}

// withDates returns node i with a roster of nodes 0 and 1, a quorum of 1, and any further lines. dates is appended to
// node 1's line.
func (n *testNetwork) withDates(i int, dates string, lines ...string) *judgedMembers {
	n.t.Helper()
	lines = append(lines, "quorum=1", n.address(0).String(), n.address(1).String()+" "+dates)
	dated, err := roster.Parse(strings.NewReader(strings.Join(lines, "\n")), 0)
	if err != nil {
		n.t.Fatal(err)
	}
	policy := n.policy
	policy.Dated = dated
	return newMembers(policy, n.address(i))
}

// deliver sends node 1's heartbeat from one node to another. The sender's clock may be ahead.
func (n *testNetwork) deliver(from, to *judgedMembers, ahead time.Duration) {
	n.t.Helper()
	data, err := from.Heartbeat(n.now.Add(ahead), n.keys[1], new(n.own(1)))
	if err == nil {
		err = to.Receive(n.now, data)
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// A member that joins in the future sends heartbeats. It gets no turn to write and no vote on the roster, and its
// claims about stored prices don't count.
func TestFutureMemberDoesNotAffectWriting(t *testing.T) {
	t.Parallel()
	const coming = "from=2100-01-01T00:00:00Z"
	for _, own := range []string{"", "quorum=2 from=2000-01-01T00:00:00Z"} {
		n := newNetwork(t, 2, false)
		node := n.withDates(0, coming)
		n.deliver(n.withDates(1, coming, own), node, 0)
		for second := range 40 {
			if !node.schedule.Writes(n.now.Add(time.Duration(second)*time.Second), "store", time.Second) {
				t.Fatalf("%q: the only member has Writes = false after %d s, want true", own, second)
			}
		}
	}
}

// Nodes with the same roster file agree, even if the change has taken effect on only one of their clocks.
func TestClockSkewAtChangeOutvotesNobody(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 2, false)
	raised := "quorum=2 from=" + n.now.UTC().Format(time.RFC3339)
	n.now = n.now.Add(-2 * time.Second)
	node := n.withDates(0, "", raised)
	n.deliver(n.withDates(1, "", raised), node, 4*time.Second)
	if node.Network(n.now, nil).Roster.Outvoted {
		t.Error("Outvoted = true with identical roster files, want false")
	}
}

// A signer list with the same quorum but different members counts as a different roster.
func TestSignerListWithOtherMembersIsReported(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 2, false)
	node := n.withDates(0, "")
	sameQuorum := func(own *membership.Own) { own.Settings["GP_MINIMUMSIGNERCOUNT"] = "1" }
	if err := node.Receive(n.now, n.heartbeat(1, 0, sameQuorum)); err != nil {
		t.Fatal(err)
	}
	node.Network(n.now, nil)
	problems := node.Network(n.now.Add(15*time.Second), nil).Problems
	if len(problems) != 1 || problems[0].Kind != health.OtherRoster {
		t.Errorf("problems = %+v, want one about a different roster", problems)
	}
}

// A former member's last heartbeat is dropped once the allowed clock skew has passed.
func TestFormerMemberIsForgotten(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 2, false)
	change := n.now
	leaves := "until=" + change.UTC().Format(time.RFC3339)
	node := n.withDates(0, leaves)
	n.deliver(n.withDates(1, leaves), node, 0)
	for forgotten, now := range []time.Time{change, change.Add(n.policy.ClockSkew)} {
		if _, err := node.Heartbeat(now, n.keys[0], new(n.own(0))); err != nil {
			t.Fatal(err)
		}
		if clocks := node.Network(now, nil).Clock.Compared; clocks != 1-forgotten {
			t.Errorf("at %v: compared %d other clocks, want %d", now, clocks, 1-forgotten)
		}
	}
}
