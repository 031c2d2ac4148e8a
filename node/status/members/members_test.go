package members_test

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/stagger"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// testNetwork holds a roster's keys and the first node's Members.
type testNetwork struct {
	t      *testing.T
	policy consensus.Policy
	keys   []signing.Key // ascending by address
	now    time.Time
	*judgedMembers
}

// judgedMembers adds what package health makes of the facts.
type judgedMembers struct {
	*membership.Members
	schedule stagger.Schedule
	policy   consensus.Policy
	foreign  []members.Foreign
	last     *health.Report
}

func newMembers(policy consensus.Policy, self signing.Address) *judgedMembers {
	m := membership.New(policy, self)
	return &judgedMembers{Members: m, schedule: stagger.Schedule{Members: m, Policy: policy, Self: self}, policy: policy}
}

func (m *judgedMembers) Network(now time.Time, connected []signing.Address) health.Network {
	facts := members.Describe(m.Survey(now, connected), m.foreign...)
	m.last = health.Judge(health.Snapshot{Now: now, Policy: m.policy, Self: facts.Self, Network: facts}, m.last)
	return m.last.Network
}

func newNetwork(t *testing.T, size int, open bool) *testNetwork {
	t.Helper()
	n := &testNetwork{t: t, now: time.Unix(1_800_000_000, 0)}
	for range size {
		key, err := signing.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		n.keys = append(n.keys, key)
	}
	slices.SortFunc(n.keys, func(a, b signing.Key) int { return a.Address().Compare(b.Address()) })
	n.policy = consensus.Policy{
		Network: "test", Pairs: []price.Pair{"ETH-USD"}, Interval: time.Minute, Quorum: 3, MaxDeviation: 10_000,
		ClockSkew: 5 * time.Second,
	}
	if !open {
		for _, k := range n.keys {
			n.policy.Roster = append(n.policy.Roster, k.Address())
		}
	}
	n.judgedMembers = newMembers(n.policy, n.keys[0].Address())
	return n
}

func (n *testNetwork) address(i int) signing.Address { return n.keys[i].Address() }

// own returns the status that node i reports when it is healthy.
func (n *testNetwork) own(i int) membership.Own {
	o := membership.Own{
		Started: n.now.Add(-time.Hour), Version: "2.0",
		Settings: map[string]string{"GP_SIGNERS": "all", "GP_FLUSHINTERVAL": "30s"},
		Rounds:   16, Received: map[signing.Address]int{}, Store: "store",
	}
	for j := range n.keys {
		o.Received[n.address(j)] = 16
		if j != i {
			o.Connected = append(o.Connected, n.address(j))
		}
	}
	return o
}

// heartbeat returns a heartbeat from node i, whose clock is off by the given amount.
func (n *testNetwork) heartbeat(i int, off time.Duration, change func(*membership.Own)) []byte {
	n.t.Helper()
	own := n.own(i)
	if change != nil {
		change(&own)
	}
	data, err := membership.New(n.policy, n.address(i)).Heartbeat(n.now.Add(off), n.keys[i], &own)
	if err != nil {
		n.t.Fatal(err)
	}
	return data
}

// beat delivers a heartbeat from every other node, and has the first node create its own. change, if not nil, edits
// each node's status.
func (n *testNetwork) beat(change func(i int, o *membership.Own)) {
	n.t.Helper()
	for i := range n.keys {
		if i == 0 {
			own := n.own(0)
			if change != nil {
				change(0, &own)
			}
			if _, err := n.Heartbeat(n.now, n.keys[0], &own); err != nil {
				n.t.Fatal(err)
			}
			continue
		}
		data := n.heartbeat(i, 0, func(o *membership.Own) {
			if change != nil {
				change(i, o)
			}
		})
		if err := n.Receive(n.now, data); err != nil {
			n.t.Fatal(err)
		}
	}
}

func (n *testNetwork) want(data []byte, want error) {
	n.t.Helper()
	if err := n.Receive(n.now, data); !errors.Is(err, want) || want == nil && err != nil {
		n.t.Errorf("Receive: %v, want %v", err, want)
	}
}

func (n *testNetwork) clockOf(i int) time.Duration {
	n.t.Helper()
	x := n.Network(n.now, nil).Members[i]
	if x.ClockOffset == nil {
		n.t.Fatalf("member %d has no clock offset, want one", i)
	}
	return time.Duration(*x.ClockOffset) * time.Millisecond
}

func TestNewestTimelyHeartbeatDecidesLiveness(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	first, second := n.heartbeat(1, 0, nil), n.heartbeat(1, time.Millisecond, nil)
	far := n.heartbeat(1, 1000*time.Hour, nil)
	n.want(second, nil)
	n.want(first, consensus.ErrIgnored)  // replayed
	n.want(second, consensus.ErrIgnored) // not newer than the stored one
	n.want(far, consensus.ErrIgnored)    // stored but not forwarded, because its timestamp isn't current
	if n.Network(n.now, nil).Members[1].Alive {
		t.Error("with a clock that is 1000 h ahead: got a member that is alive, want it offline")
	}
	n.want(first, nil) // older than the stored one, but current
	if !n.Network(n.now, nil).Members[1].Alive {
		t.Error("after the clock was corrected: got a member that isn't alive, want it alive")
	}
	n.now = n.now.Add(45*time.Second + time.Millisecond)
	if n.Network(n.now, nil).Members[1].Alive {
		t.Error("three intervals after the last heartbeat: got a member that is alive, want it offline")
	}
}

func TestReceiveDropsForeignOwnAndInvalidHeartbeats(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	stranger := newNetwork(t, 1, false)
	n.want(stranger.heartbeat(0, 0, nil), consensus.ErrIgnored)
	n.want(n.heartbeat(0, 0, nil), consensus.ErrIgnored) // this node's own
	forged := n.heartbeat(1, 0, nil)
	forged[len(forged)-1] ^= 1 // corrupts the signature, which is the last field
	n.want(forged, consensus.ErrRejected)
	n.want([]byte("x"), consensus.ErrRejected)
}

func TestOnlyThreeHeartbeatsPerIntervalAreForwarded(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	forwarded := 0
	for range 30 { // one per second, for two intervals
		n.now = n.now.Add(time.Second)
		if n.Receive(n.now, n.heartbeat(1, 0, nil)) == nil {
			forwarded++
		}
	}
	if forwarded != 6 {
		t.Errorf("forwarded %d heartbeats in two intervals, want 6", forwarded)
	}
	if off := n.clockOf(1); off != 0 {
		t.Errorf("clock offset = %s, want 0 from the last heartbeat", off)
	}
}

func TestOpenNetworkTracksAtMost256Peers(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 300, true)
	for i := 1; i < len(n.keys); i++ {
		_ = n.Receive(n.now, n.heartbeat(i, 0, nil))
	}
	if tracked := len(n.Network(n.now, nil).Members); tracked != 257 {
		t.Errorf("the node tracks %d members, want 256 and itself", tracked)
	}
	n.now = n.now.Add(10 * time.Minute)
	n.want(n.heartbeat(299, 0, nil), nil) // replaces an offline member
	if !n.schedule.Writes(n.now, "store", 30*time.Second) {
		t.Error("Writes = false in an open network, want true")
	}
}

// All nodes that share a database must agree on each window's writer, and each must get a fair share of the turns.
func TestEachWindowHasOneWriterPerDatabase(t *testing.T) {
	t.Parallel()
	const window = 30 * time.Second
	n := newNetwork(t, 5, false)
	nodes := make([]*judgedMembers, len(n.keys))
	for i := range nodes {
		nodes[i] = newMembers(n.policy, n.address(i))
	}
	turns := make([]int, len(nodes))
	for range 200 {
		n.now = n.now.Add(window)
		writers := 0
		for i, node := range nodes {
			for j := range n.keys {
				// The last node has its own database.
				data := n.heartbeat(j, 0, func(o *membership.Own) {
					if j == 4 {
						o.Store = "its own"
					}
				})
				if i != j && node.Receive(n.now, data) != nil {
					t.Fatalf("node %d rejected node %d's heartbeat, want it accepted", i, j)
				}
			}
			if i < 4 && node.schedule.Writes(n.now, "store", window) {
				writers++
				turns[i]++
			}
		}
		if writers != 1 || !nodes[4].schedule.Writes(n.now, "its own", window) {
			t.Fatalf("the shared database has %d writers, want 1; the node with its own writes = %v, want true",
				writers, nodes[4].schedule.Writes(n.now, "its own", window))
		}
	}
	if slices.Min(turns[:4]) < 25 {
		t.Errorf("turns in 200 windows = %v, want at least 25 for each of the first four nodes", turns)
	}
	n.now = n.now.Add(time.Hour) // all heartbeats have expired
	if !nodes[0].schedule.Writes(n.now, "store", window) {
		t.Error("Writes = false when all other members are offline, want true")
	}
}

func TestNonMemberWritesOnlyToUnsharedDatabase(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	nonMember := newMembers(n.policy, newNetwork(t, 1, false).address(0))
	if !nonMember.schedule.Writes(n.now, "store", time.Minute) {
		t.Error("Writes = false for a non-member with its own database, want true")
	}
	if err := nonMember.Receive(n.now, n.heartbeat(1, 0, nil)); err != nil {
		t.Fatal(err)
	}
	for i := range 50 {
		if nonMember.schedule.Writes(n.now.Add(time.Duration(i)*time.Second/2), "store", time.Second) {
			t.Fatal("Writes = true for a non-member that shares a member's database, want false")
		}
	}
}

func TestHealthyNetworkReportsNoProblems(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	for range 5 {
		n.beat(nil)
		if problems := n.Network(n.now, nil).Problems; len(problems) > 0 {
			t.Fatalf("problems = %+v, want none", problems)
		}
		n.now = n.now.Add(15 * time.Second)
	}
	network := n.Network(n.now, []signing.Address{n.address(2)})
	x := network.Members[2]
	if !x.Alive || !x.Connected || network.Members[1].Connected || !slices.Equal(x.ConnectedTo, []int{0, 1, 3}) ||
		!slices.Equal(x.Received, []int{16, 16, 16, 16}) || x.Store != "store" || x.Version != "2.0" {
		t.Errorf("member 2 = %+v, want it alive, with the status it sent, and connected (unlike member 1: %t)",
			x, network.Members[1].Connected)
	}
	if network.Clock.Offset == nil || *network.Clock.Offset != 0 || network.Clock.Compared != 3 {
		t.Errorf("clock = %+v, want an offset of 0 from 3 members", network.Clock)
	}
}

// A missing connection is reported only if observations are lost because of it.
func TestMissingConnectionIsReportedOnlyWithLoss(t *testing.T) {
	t.Parallel()
	for received, want := range map[int][]health.Kind{16: nil, 0: {health.Disconnected, health.Receives}} {
		n := newNetwork(t, 4, false)
		var kinds []health.Kind
		for range 4 {
			n.beat(func(i int, o *membership.Own) {
				if i == 1 {
					o.Connected = slices.DeleteFunc(o.Connected, func(a signing.Address) bool { return a == n.address(2) })
					o.Received[n.address(2)] = received
				}
			})
			kinds = nil
			for _, p := range n.Network(n.now, nil).Problems {
				kinds = append(kinds, p.Kind)
			}
			n.now = n.now.Add(15 * time.Second)
		}
		if slices.Sort(kinds); !slices.Equal(kinds, want) {
			t.Errorf("%d of 16 observations arrive: problems %v, want %v", received, kinds, want)
		}
	}
}

func TestEachFaultRaisesOneProblemUntilFixed(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		kind   health.Kind
		change func(n *testNetwork, i int, o *membership.Own)
		want   string // a regular expression, in which NAME1 and NAME2 stand for members 1 and 2
	}{
		{"short setting", health.Settings, func(_ *testNetwork, i int, o *membership.Own) {
			if i == 1 {
				o.Settings["GP_FLUSHINTERVAL"] = "1m0s"
			}
		}, `^NAME1 .*GP_FLUSHINTERVAL.* 1m0s.*30s`},
		{"long setting", health.Settings, func(_ *testNetwork, i int, o *membership.Own) {
			o.Settings["GP_PAIRS"] = strings.Repeat("ETH-USD,", 20)
			if i == 1 {
				o.Settings["GP_PAIRS"] += "BTC-USD"
			}
		}, `^NAME1 .*GP_PAIRS\D*$`}, // no digits, so the hash of the value isn't shown
		{"version with control characters", health.Version, func(_ *testNetwork, i int, o *membership.Own) {
			if i == 1 {
				o.Version = "2.1\x1b[2J"
			}
		}, `^NAME1 .* 2\.1\?\[2J.* 2\.0`},
		{"separate database", health.Store, func(n *testNetwork, i int, o *membership.Own) {
			if i == 1 {
				o.Store, o.Waiting, o.WaitingSince = "another", 1, n.now.Add(-10*time.Minute)
			}
		}, `^NAME1 .*database.* 10m0s`},
		{"lost observations", health.Receives, func(n *testNetwork, i int, o *membership.Own) {
			if i == 1 {
				o.Received[n.address(2)] = 4
			}
		}, `^NAME1 .* 25%.* NAME2`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t, 5, false)
			name := strings.NewReplacer("NAME1", n.address(1).Short(), "NAME2", n.address(2).Short())
			for range 3 {
				n.beat(func(i int, o *membership.Own) { test.change(n, i, o) })
				n.Network(n.now, nil)
				n.now = n.now.Add(15 * time.Second)
			}
			problems := n.Network(n.now, nil).Problems
			want := regexp.MustCompile(name.Replace(test.want))
			if len(problems) != 1 || problems[0].Kind != test.kind || !want.MatchString(problems[0].Text) {
				t.Fatalf("problems = %+v, want one of kind %v that matches %s", problems, test.kind, want)
			}
			wantSettings := regexp.MustCompile(`GP_[A-Z]+`).FindString(test.want)
			if got := strings.Join(problems[0].Settings, ","); got != wantSettings {
				t.Errorf("settings = %q, want %q", got, wantSettings)
			}
			for range 2 { // the fault is fixed
				n.beat(nil)
				n.now = n.now.Add(15 * time.Second)
			}
			if problems := n.Network(n.now, nil).Problems; len(problems) > 0 {
				t.Errorf("problems after the fix = %+v, want none", problems)
			}
		})
	}
}

func TestOfflineMembersAndWrongClocksAreReported(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 6, false) // member 3 is never online, 4 has a wrong clock, and 5 goes offline
	var problems []health.Problem
	for i := range 8 {
		own := n.own(0)
		if _, err := n.Heartbeat(n.now, n.keys[0], &own); err != nil {
			t.Fatal(err)
		}
		n.want(n.heartbeat(1, 0, nil), nil)
		n.want(n.heartbeat(2, 0, nil), nil)
		n.want(n.heartbeat(4, -7*time.Second, nil), nil)
		if i < 3 {
			n.want(n.heartbeat(5, 0, nil), nil)
		}
		problems = n.Network(n.now, []signing.Address{n.address(4)}).Problems
		if i < 1 && len(problems) > 0 {
			t.Errorf("problems after the first heartbeat = %+v, want none yet", problems)
		}
		n.now = n.now.Add(15 * time.Second)
	}
	for pattern, kind := range map[string]health.Kind{
		n.address(3).Short() + `.*offline\D*$`:        health.Silent, // never seen, so there is no time
		n.address(5).Short() + `.*offline.*08:00:30Z`: health.Silent,
		n.address(4).Short() + `.* 7s behind`:         health.WrongClock,
	} {
		want := regexp.MustCompile(pattern)
		matches := func(p health.Problem) bool { return p.Kind == kind && want.MatchString(p.Text) }
		if !slices.ContainsFunc(problems, matches) {
			t.Errorf("problems = %+v, want one of kind %v that matches %s", problems, kind, want)
		}
	}
	if len(problems) != 3 {
		t.Errorf("%d problems, want 3", len(problems))
	}
}

// All other members are nine seconds ahead, so the node concludes that its own clock is behind.
func TestOwnClockIsBlamedIfOthersAgree(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	var network health.Network
	for range 3 {
		own := n.own(0)
		if _, err := n.Heartbeat(n.now, n.keys[0], &own); err != nil {
			t.Fatal(err)
		}
		for i := 1; i < 4; i++ {
			n.want(n.heartbeat(i, 9*time.Second, nil), nil)
		}
		network = n.Network(n.now, nil)
		n.now = n.now.Add(15 * time.Second)
	}
	if network.Clock.Offset == nil || *network.Clock.Offset != -9000 {
		t.Fatalf("clock = %+v, want an offset of -9000 ms", network.Clock)
	}
	if len(network.Problems) != 1 || network.Problems[0].Members[0] != n.address(0) {
		t.Errorf("problems = %+v, want one about this node", network.Problems)
	}
}

// fullOpenNetwork returns an open network whose first node has no room for the last one. Members 1 to 256 have been
// offline for an hour, and 100 to 199 for the longest.
func fullOpenNetwork(t *testing.T) *testNetwork {
	t.Helper()
	n := newNetwork(t, 258, true)
	for i := 1; i <= 256; i++ {
		when := n.now
		if i/100 == 1 {
			when = when.Add(-time.Second)
		}
		if err := n.Receive(when, n.heartbeat(i, 0, nil)); err != nil {
			t.Fatal(err)
		}
	}
	n.now = n.now.Add(time.Hour)
	return n
}

func TestLongestOfflineMemberIsEvictedFirst(t *testing.T) {
	t.Parallel()
	n := fullOpenNetwork(t)
	n.want(n.heartbeat(257, 0, nil), nil)
	list := n.Network(n.now, nil).Members
	for i := range n.keys {
		tracked := slices.ContainsFunc(list, func(m members.Member) bool { return m.Address == n.address(i) })
		if tracked != (i != 100) {
			t.Errorf("member %d is tracked = %t, want only member 100 to be evicted", i, tracked)
		}
	}
}

func TestForgedHeartbeatDisplacesNobody(t *testing.T) {
	t.Parallel()
	n := fullOpenNetwork(t)
	forged := n.heartbeat(257, 0, nil)
	forged[len(forged)-1] ^= 1
	n.want(forged, consensus.ErrRejected)
	if tracked := len(n.Network(n.now, nil).Members); tracked != 257 {
		t.Errorf("the node tracks %d members, want 256 and itself", tracked)
	}
}

// If there are more problems than the limit, each call must select the same ones. Otherwise some would never last
// long enough to be reported.
func TestCappedProblemListIsStable(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 31, false)
	n.beat(func(i int, o *membership.Own) {
		if i < 14 {
			o.Received = nil
		}
	})
	for range 20 {
		n.Network(n.now, nil)
	}
	if problems := n.Network(n.now.Add(15*time.Second), nil).Problems; len(problems) != 256 {
		t.Errorf("%d problems have lasted, want 256", len(problems))
	}
}

// Two peers may have the same short name, and so the same text.
func TestEqualProblemsAreOrderedByAddress(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 20, false)
	var foreign []members.Foreign
	for _, a := range n.policy.Roster[1:] {
		foreign = append(foreign, members.Foreign{Address: a, Protocol: 3, Text: "speaks protocol 3"})
	}
	n.foreign = foreign
	var got []signing.Address
	for _, p := range n.Network(n.now, nil).Problems {
		got = append(got, p.Members...)
	}
	if !slices.Equal(got, n.policy.Roster[1:]) {
		t.Errorf("members in the problems = %v, want %v", got, n.policy.Roster[1:])
	}
}
