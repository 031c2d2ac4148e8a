package gossip

import (
	"crypto/sha256"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/multiformats/go-multiaddr"
	"pgregory.net/rapid"
)

// testTopic allows 20 messages of 100 bytes in 5 s.
func testTopic() TopicConfig {
	limit := Limit{Messages: 20, Bytes: 2000, Every: 5 * time.Second}
	return TopicConfig{Name: "t", MaxBytes: 1000, Limit: func() Limit { return limit }}
}

// An honest peer may send the full limit in each period, in bursts of any size, and each message up to twice.
// After a partition, it sends four periods' worth at once.
func TestHonestPeersAreNotLimited(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		l, now := newLimiter([]TopicConfig{testTopic()}), epoch()
		send := func(n int) {
			if within, _ := l.spend("peer", cost{messages: n, control: n, bytes: n * (100 + overhead)}, now); !within {
				t.Fatalf("a burst of %d messages exceeded the budget, want it allowed", n)
			}
		}
		for range 50 {
			start := now
			for due := 2*20 - 1; due > 0; { // one fewer, to allow for rounding
				now = now.Add(time.Duration(rapid.IntRange(0, int(start.Add(5*time.Second).Sub(now))).Draw(t, "gap")))
				n := rapid.IntRange(1, due).Draw(t, "lump")
				due -= n
				send(n)
			}
			now = start.Add(5 * time.Second)
		}
		now = now.Add(20 * time.Second)
		send(4*20 - 1)
	})
}

// Traffic over the budget is dropped, and counts as a flood once it reaches twice the burst.
func TestExcessTrafficIsDroppedThenFlagged(t *testing.T) {
	t.Parallel()
	b := newBudget([]TopicConfig{testTopic()})
	for name, c := range map[string]struct {
		cost  cost
		burst float64
	}{
		"messages": {cost{messages: 1}, b.messages.burst}, "control": {cost{control: 1}, b.control.burst},
		"bytes": {cost{bytes: 100}, b.bytes.burst / 100},
	} {
		l := newLimiter([]TopicConfig{testTopic()})
		for i := range 2*int(c.burst) + 2 {
			within, flood := l.spend("peer", c.cost, epoch())
			if within != (i < int(c.burst)) || flood && i < 2*int(c.burst)-1 || !flood && i > 2*int(c.burst) {
				t.Fatalf("%s: send %d: within = %t, flood = %t, want within up to the burst of %v and flood from twice that",
					name, i, within, flood, c.burst)
			}
		}
	}
}

// A limit can change at runtime. It falls slowly, so that messages sent under the higher limit still fit.
func TestBudgetRisesAtOnceAndFallsSlowly(t *testing.T) {
	t.Parallel()
	messages := 10
	l := newLimiter([]TopicConfig{{MaxBytes: 100, Limit: func() Limit {
		return Limit{Messages: messages, Bytes: 1000, Every: time.Second}
	}}})
	small := l.budget
	messages = 1000
	l.refresh()
	if l.budget.messages != (rateLimit{repeats * 1000, burstPeriods * 1000}) {
		t.Errorf("raised budget = %+v, want a rate of %v and a burst of %v",
			l.budget.messages, repeats*1000, burstPeriods*1000)
	}
	messages = 10
	l.refresh()
	if got := l.budget.messages.burst; got < 0.99*burstPeriods*1000 {
		t.Errorf("burst right after lowering the limit = %v, want at least %v", got, 0.99*burstPeriods*1000)
	}
	for range 2 * 60 * 60 {
		l.refresh()
	}
	if l.budget != small {
		t.Errorf("budget long after lowering the limit = %+v, want %+v", l.budget, small)
	}
	unset := newBudget([]TopicConfig{{MaxBytes: 1}})
	if unset.messages != (rateLimit{repeats * 1024, burstPeriods * 1024}) || unset.bytes.rate < repeats*8<<20 {
		t.Errorf("default budget = %+v, want one based on 1024 messages and 8 MiB per second", unset)
	}
}

// One invalid message every five minutes is tolerated, but five within a few minutes cause a ban.
func TestOnlyFrequentInvalidMessagesCauseBan(t *testing.T) {
	t.Parallel()
	l := newLimiter(nil)
	for i := range 100 {
		if l.countInvalid("seldom", epoch().Add(time.Duration(i)*invalidDecay)) {
			t.Fatalf("banned at infrequent message %d, want no ban", i)
		}
	}
	for i := range maxInvalid {
		if got := l.countInvalid("often", epoch().Add(time.Duration(i)*time.Minute)); got != (i == maxInvalid-1) {
			t.Errorf("frequent message %d: banned = %t, want %t", i, got, i == maxInvalid-1)
		}
	}
	if n := l.score("seldom", epoch().Add(time.Hour*24)); n != 0 {
		t.Errorf("score after a day = %v, want 0", n)
	}
}

func TestBansEndAndAreBounded(t *testing.T) {
	t.Parallel()
	b := newBans()
	for i := range maxBans + 10 {
		if !b.add(testPeer(i).ID, epoch().Add(time.Duration(i)*time.Millisecond)) {
			t.Fatalf("add(peer %d) = false, want a new ban", i)
		}
	}
	now := epoch().Add(time.Minute)
	if n := b.Len(); n != maxBans || b.add(testPeer(20).ID, now) {
		t.Errorf("bans = %d, want %d, with peer 20 already banned", n, maxBans)
	}
	if b.has(testPeer(9).ID, now) || !b.has(testPeer(10).ID, now) {
		t.Errorf("peer 9 banned = %t, peer 10 banned = %t, want only the 10 oldest bans evicted",
			b.has(testPeer(9).ID, now), b.has(testPeer(10).ID, now))
	}
	last := testPeer(maxBans + 9).ID
	end := epoch().Add((maxBans+9)*time.Millisecond + banTime)
	if !b.has(last, end.Add(-1)) || b.has(last, end) {
		t.Errorf("the last ban did not end exactly at %v", end)
	}
}

// One IP address must have room for 1,000 nodes, each with a connection and a few streams, but must not be able to
// use up all connections.
func TestConnectionsPerAddressAreLimited(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{"/ip4/10.1.2.3/tcp/8000", "/ip6/2001:db8::1/tcp/8000", "/ip4/10.1.2.3/udp/8/quic-v1"} {
		m, err := newResourceManager(false)
		if err != nil {
			t.Fatal(err)
		}
		opened := 0
		for ; opened < 2*maxConns; opened++ {
			conn, err := m.OpenConnection(network.DirInbound, true, multiaddr.StringCast(addr))
			if err != nil {
				break
			}
			id := testPeer(opened).ID
			if err := conn.SetPeer(id); err != nil {
				t.Fatal(err)
			}
			for _, dir := range []network.Direction{network.DirInbound, network.DirOutbound} {
				if _, err := m.OpenStream(id, dir); err != nil {
					t.Fatal(err)
				}
			}
		}
		if opened < 1000 || opened > maxPerAddress {
			t.Errorf("%s: connections = %d, want 1000 to %d", addr, opened, maxPerAddress)
		}
		if _, err := m.OpenConnection(network.DirInbound, true, multiaddr.StringCast("/ip4/10.1.2.4/tcp/8000")); err != nil {
			t.Errorf("connection from another address: error = %v, want none", err)
		}
		if err := m.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	}
}

// An address that opens connections and never finishes a handshake must leave room for others.
func TestOneAddressCannotHoldAllHandshakes(t *testing.T) {
	t.Parallel()
	m, err := newResourceManager(false)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	opened := 0
	for ; opened < 2*maxHandshakes; opened++ {
		if _, err := m.OpenConnection(network.DirInbound, true, multiaddr.StringCast("/ip4/10.1.2.3/tcp/8000")); err != nil {
			break
		}
	}
	const later = 15 * connRate // opened before libp2p times out the first ones
	if opened < 1000 || opened+later > maxHandshakes {
		t.Errorf("one address opened %d at once and can open %d more, want at least 1000 at once and at most %d in total",
			opened, later, maxHandshakes)
	}
}

func TestConnectionsPerPeerAreLimited(t *testing.T) {
	t.Parallel()
	m, err := newResourceManager(false)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	opened := 0
	for ; opened < 100; opened++ {
		conn, err := m.OpenConnection(network.DirInbound, true, multiaddr.StringCast("/ip4/10.1.2.3/tcp/8000"))
		if err != nil {
			t.Fatal(err)
		}
		if conn.SetPeer(testPeer(0).ID) != nil {
			break
		}
	}
	if opened < 4 || opened > 16 { // both sides may dial at once, over several transports
		t.Errorf("connections = %d, want 4 to 16", opened)
	}
}

func TestMessageIDHashesTopicAndData(t *testing.T) {
	t.Parallel()
	topic := "a"
	want := sha256.Sum256([]byte("a\x00bc"))
	if got := messageID(&pb.Message{Topic: &topic, Data: []byte("bc")}); got != string(want[:]) {
		t.Errorf("messageID = %x, want sha256(topic, a zero byte, data) = %x", got, want)
	}
}
