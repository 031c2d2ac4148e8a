package members_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/members"
)

// testNetwork has the keys of a roster and the Members of its first node.
type testNetwork struct {
	t      *testing.T
	policy consensus.Policy
	keys   []signing.Key // ascending by address
	now    time.Time
	*members.Members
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
	n.Members = members.New(n.policy, n.keys[0].Address())
	return n
}

func (n *testNetwork) address(i int) signing.Address { return n.keys[i].Address() }

// own returns what node i says of itself if all is well.
func (n *testNetwork) own(i int) members.Own {
	o := members.Own{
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

// heartbeat returns one of node i by a clock that is off.
func (n *testNetwork) heartbeat(i int, off time.Duration, change func(*members.Own)) []byte {
	n.t.Helper()
	own := n.own(i)
	if change != nil {
		change(&own)
	}
	data, err := members.New(n.policy, n.address(i)).Heartbeat(n.now.Add(off), n.keys[i], &own)
	if err != nil {
		n.t.Fatal(err)
	}
	return data
}

// beat has all nodes send a heartbeat, and the first node its own. change may change what a node says.
func (n *testNetwork) beat(change func(i int, o *members.Own)) {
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
		data := n.heartbeat(i, 0, func(o *members.Own) {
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
		n.t.Fatalf("member %d was not heard of", i)
	}
	return time.Duration(*x.ClockOffset) * time.Millisecond
}

func TestHeartbeatReplacesLast(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	first, second := n.heartbeat(1, 0, nil), n.heartbeat(1, time.Millisecond, nil)
	far := n.heartbeat(1, 1000*time.Hour, nil)
	n.want(second, nil)
	n.want(first, consensus.ErrIgnored)  // replayed
	n.want(second, consensus.ErrIgnored) // not later
	n.want(far, consensus.ErrIgnored)    // taken, but not passed on: it is not alive
	if n.Network(n.now, nil).Members[1].Alive {
		t.Error("alive with a clock that is 1000 h ahead")
	}
	n.want(first, nil) // alive, and the last one is not
	if !n.Network(n.now, nil).Members[1].Alive {
		t.Error("after the clock was corrected: got a member that isn't alive, want it alive")
	}
	n.now = n.now.Add(45*time.Second + time.Millisecond)
	if n.Network(n.now, nil).Members[1].Alive {
		t.Error("alive three intervals after the last heartbeat")
	}
}

func TestHeartbeatOfOthers(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	stranger := newNetwork(t, 1, false)
	n.want(stranger.heartbeat(0, 0, nil), consensus.ErrIgnored)
	n.want(n.heartbeat(0, 0, nil), consensus.ErrIgnored) // this node's own
	forged := n.heartbeat(1, 0, nil)
	forged[len(forged)-1] ^= 1 // of the signature, the last field
	n.want(forged, consensus.ErrRejected)
	n.want([]byte("x"), consensus.ErrRejected)
}

func TestTwoHeartbeatsAnIntervalArePassedOn(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	passed := 0
	for range 30 { // one a second, for two intervals
		n.now = n.now.Add(time.Second)
		if n.Receive(n.now, n.heartbeat(1, 0, nil)) == nil {
			passed++
		}
	}
	if passed != 4 {
		t.Errorf("passed on %d heartbeats in two intervals, want 4", passed)
	}
	if off := n.clockOf(1); off != 0 {
		t.Errorf("the last heartbeat was not taken: off by %s", off)
	}
}

func TestOpenNetworkIsBounded(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 300, true)
	for i := 1; i < len(n.keys); i++ {
		_ = n.Receive(n.now, n.heartbeat(i, 0, nil))
	}
	if heard := len(n.Network(n.now, nil).Members); heard != 257 {
		t.Errorf("holds %d members, want 256 and itself", heard)
	}
	n.now = n.now.Add(10 * time.Minute)
	n.want(n.heartbeat(299, 0, nil), nil) // takes the place of a member that is not alive
	if !n.Writes(n.now, "store", 30*time.Second) {
		t.Error("a node of an open network does not write")
	}
}

// Each window has one writer, whichever node is asked, and all get their turns.
func TestWrites(t *testing.T) {
	t.Parallel()
	const window = 30 * time.Second
	n := newNetwork(t, 5, false)
	nodes := make([]*members.Members, len(n.keys))
	for i := range nodes {
		nodes[i] = members.New(n.policy, n.address(i))
	}
	turns := make([]int, len(nodes))
	for range 200 {
		n.now = n.now.Add(window)
		writers := 0
		for i, node := range nodes {
			for j := range n.keys {
				// The last node is cut off from the store's others: it has another one.
				data := n.heartbeat(j, 0, func(o *members.Own) {
					if j == 4 {
						o.Store = "its own"
					}
				})
				if i != j && node.Receive(n.now, data) != nil {
					t.Fatal("heartbeat refused")
				}
			}
			if i < 4 && node.Writes(n.now, "store", window) {
				writers++
				turns[i]++
			}
		}
		if writers != 1 || !nodes[4].Writes(n.now, "its own", window) {
			t.Fatalf("%d nodes write in a window, and the one alone: %v", writers, nodes[4].Writes(n.now, "its own", window))
		}
	}
	if slices.Min(turns[:4]) < 25 {
		t.Errorf("turns of 200 windows: %v", turns)
	}
	n.now = n.now.Add(time.Hour) // nobody is alive any more
	if !nodes[0].Writes(n.now, "store", window) {
		t.Error("a member that knows of no other does not write")
	}
}

func TestNonMemberWritesAlone(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	guest := members.New(n.policy, newNetwork(t, 1, false).address(0))
	if !guest.Writes(n.now, "store", time.Minute) {
		t.Error("a non-member whose store nobody shares does not write")
	}
	if err := guest.Receive(n.now, n.heartbeat(1, 0, nil)); err != nil {
		t.Fatal(err)
	}
	for i := range 50 {
		if guest.Writes(n.now.Add(time.Duration(i)*time.Second/2), "store", time.Second) {
			t.Fatal("a non-member writes to a member's store")
		}
	}
}

func TestStoredUntil(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	n.beat(func(i int, o *members.Own) { o.StoredUntil = consensus.Round(600 * i) })
	if until, by := n.StoredUntil("store", 1); until != 1800 || by != n.address(3) {
		t.Errorf("StoredUntil: %d by %s", until, by)
	}
	// What two say, one liar can't.
	if until, by := n.StoredUntil("store", 2); until != 1200 || by != n.address(2) {
		t.Errorf("StoredUntil of two: %d by %s", until, by)
	}
	if until, _ := n.StoredUntil("store", 4); until != 0 {
		t.Errorf("StoredUntil of more than there are: %d", until)
	}
	if until, _ := n.StoredUntil("another", 1); until != 0 {
		t.Errorf("StoredUntil of a store that nobody has: %d", until)
	}
}

func TestNetworkWithoutProblems(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	for range 5 {
		n.beat(nil)
		if problems := n.Network(n.now, nil).Problems; len(problems) > 0 {
			t.Fatalf("problems: %+v", problems)
		}
		n.now = n.now.Add(15 * time.Second)
	}
	network := n.Network(n.now, []signing.Address{n.address(2)})
	x := network.Members[2]
	if !x.Alive || !x.Connected || network.Members[1].Connected || !slices.Equal(x.ConnectedTo, []int{0, 1, 3}) ||
		!slices.Equal(x.Received, []int{16, 16, 16, 16}) || x.Store != "store" || x.Version != "2.0" {
		t.Errorf("member: %+v", x)
	}
	if network.Clock.Offset == nil || *network.Clock.Offset != 0 || network.Clock.Compared != 3 {
		t.Errorf("clock: %+v", network.Clock)
	}
}

// A missing connection is reported only if observations are lost because of it.
func TestMissingConnection(t *testing.T) {
	t.Parallel()
	for received, want := range map[int][]members.Kind{16: nil, 0: {members.Disconnected, members.Receives}} {
		n := newNetwork(t, 4, false)
		var kinds []members.Kind
		for range 4 {
			n.beat(func(i int, o *members.Own) {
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

func TestProblems(t *testing.T) {
	t.Parallel()
	tests := []struct {
		kind   members.Kind
		change func(n *testNetwork, i int, o *members.Own)
		want   string // of NAME1 and NAME2, the members 1 and 2
	}{
		{members.Settings, func(_ *testNetwork, i int, o *members.Own) {
			if i == 1 {
				o.Settings["GP_FLUSHINTERVAL"] = "1m0s"
			}
		}, "NAME1 has different settings: GP_FLUSHINTERVAL is 1m0s (30s on this node)"},
		{members.Settings, func(_ *testNetwork, i int, o *members.Own) {
			o.Settings["GP_PAIRS"] = strings.Repeat("ETH-USD,", 20)
			if i == 1 {
				o.Settings["GP_PAIRS"] += "BTC-USD"
			}
		}, "NAME1 has different settings: GP_PAIRS differs from this node's"},
		{members.Version, func(_ *testNetwork, i int, o *members.Own) {
			if i == 1 {
				o.Version = "2.1\x1b[2J"
			}
		}, "NAME1 runs version 2.1?[2J (this node runs 2.0)"},
		{members.Store, func(n *testNetwork, i int, o *members.Own) {
			if i == 1 {
				o.Store, o.Waiting, o.WaitingSince = "another", 1, n.now.Add(-10*time.Minute)
			}
		}, "NAME1 has a separate database, which has been missing prices for 10m0s"},
		{members.Receives, func(n *testNetwork, i int, o *members.Own) {
			if i == 1 {
				o.Received[n.address(2)] = 4
			}
		}, "NAME1 receives only 25% of the observations from NAME2"},
	}
	for _, test := range tests {
		t.Run(test.want, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t, 5, false)
			name := strings.NewReplacer("NAME1", n.address(1).Short(), "NAME2", n.address(2).Short())
			for range 3 {
				n.beat(func(i int, o *members.Own) { test.change(n, i, o) })
				n.Network(n.now, nil)
				n.now = n.now.Add(15 * time.Second)
			}
			problems := n.Network(n.now, nil).Problems
			if len(problems) != 1 || problems[0].Kind != test.kind || problems[0].Text != name.Replace(test.want) {
				t.Errorf("problems: %+v, want %q", problems, name.Replace(test.want))
			}
			for range 2 { // all is well again
				n.beat(nil)
				n.now = n.now.Add(15 * time.Second)
			}
			if problems := n.Network(n.now, nil).Problems; len(problems) > 0 {
				t.Errorf("problems that should be over: %+v", problems)
			}
		})
	}
}

func TestSilentMembersAndWrongClocks(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 6, false) // 3 never speaks, 4 has a wrong clock, 5 falls silent
	var problems []members.Problem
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
			t.Errorf("problems at once: %+v", problems)
		}
		n.now = n.now.Add(15 * time.Second)
	}
	want := map[members.Kind][]string{
		members.Silent: {
			n.address(3).Short() + " is offline (not seen since this node started)",
			n.address(5).Short() + " is offline (last seen at 08:00:30Z)",
		},
		members.WrongClock: {n.address(4).Short() + "'s clock is 7s behind the other members"},
	}
	for _, p := range problems {
		if !slices.Contains(want[p.Kind], p.Text) {
			t.Errorf("problem: %+v", p)
		}
	}
	if len(problems) != 3 {
		t.Errorf("%d problems, want 3", len(problems))
	}
}

// The node's own clock is the wrong one if most others agree.
func TestOwnClockIsWrong(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	var network members.Network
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
		t.Fatalf("clock: %+v", network.Clock)
	}
	if len(network.Problems) != 1 || network.Problems[0].Members[0] != n.address(0) {
		t.Errorf("problems: %+v", network.Problems)
	}
}

// fullOpenNetwork returns an open network whose first node has no room for the last one. Members 1 to 256
// have long been silent: 100 to 199 for the longest time.
func fullOpenNetwork(t *testing.T) *testNetwork {
	t.Helper()
	n := newNetwork(t, 258, true)
	for i := 1; i <= 256; i++ {
		heard := n.now
		if i/100 == 1 {
			heard = heard.Add(-time.Second)
		}
		if err := n.Receive(heard, n.heartbeat(i, 0, nil)); err != nil {
			t.Fatal(err)
		}
	}
	n.now = n.now.Add(time.Hour)
	return n
}

func TestLongestSilentMemberMakesRoom(t *testing.T) {
	t.Parallel()
	n := fullOpenNetwork(t)
	n.want(n.heartbeat(257, 0, nil), nil)
	list := n.Network(n.now, nil).Members
	for i := range n.keys {
		held := slices.ContainsFunc(list, func(m members.Member) bool { return m.Address == n.address(i) })
		if held != (i != 100) {
			t.Errorf("member %d is held: %t", i, held)
		}
	}
}

func TestForgedHeartbeatDisplacesNobody(t *testing.T) {
	t.Parallel()
	n := fullOpenNetwork(t)
	forged := n.heartbeat(257, 0, nil)
	forged[len(forged)-1] ^= 1
	n.want(forged, consensus.ErrRejected)
	if held := len(n.Network(n.now, nil).Members); held != 257 {
		t.Errorf("holds %d members, want 256 and itself", held)
	}
}

// Of more problems than are shown, each call finds the same ones. Otherwise some never last long enough.
func TestTooManyProblems(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 31, false)
	n.beat(func(i int, o *members.Own) {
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
func TestOrderOfEqualProblems(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 20, false)
	var foreign []members.Foreign
	for _, a := range n.policy.Roster[1:] {
		foreign = append(foreign, members.Foreign{Address: a, Protocol: 3, Text: "speaks protocol 3"})
	}
	n.SetForeign(foreign)
	var got []signing.Address
	for _, p := range n.Network(n.now, nil).Problems {
		got = append(got, p.Members...)
	}
	if !slices.Equal(got, n.policy.Roster[1:]) {
		t.Errorf("problems are not ordered by address: %v", got)
	}
}
