package gossip_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	kadpb "github.com/libp2p/go-libp2p-kad-dht/pb"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/test/skip"
)

// An attacker floods one of four honest nodes until it is banned, and then tries to reconnect. Honest traffic must
// not slow down.
func TestFloodingPeerIsBanned(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	other, yes := "/gossip-price/2/test/other", true
	for name, attack := range map[string]struct { //nolint:paralleltest // see simulate
		rpc   func(i int) *pb.RPC
		cause string
	}{
		"invalid":   {func(i int) *pb.RPC { return messages(fmt.Sprint("bad", i)) }, `"invalid messages"`},
		"ignored":   {func(i int) *pb.RPC { return messages(fmt.Sprint("old", i)) }, "flooding"},
		"duplicate": {func(int) *pb.RPC { return messages("old") }, "flooding"},
		"long":      {func(i int) *pb.RPC { return messages(fmt.Sprint("old", i, strings.Repeat("x", 900))) }, "flooding"},
		"foreign": {func(int) *pb.RPC {
			return &pb.RPC{Publish: []*pb.Message{{Topic: &other, Data: []byte("x")}}}
		}, "flooding"},
		"subscriptions": {func(int) *pb.RPC {
			return &pb.RPC{Subscriptions: []*pb.RPC_SubOpts{{Topicid: &other, Subscribe: &yes}}}
		}, "flooding"},
		"empty":     {func(int) *pb.RPC { return &pb.RPC{Control: &pb.ControlMessage{}} }, "flooding"},
		"announced": {func(i int) *pb.RPC { return announce(fmt.Sprintf("%032d", i)) }, "flooding"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(sim *simNetwork) {
				t := sim.t
				c := sim.cluster()
				before := c.exchangeFor(t, 2)
				a := newAttacker(t, sim.host(50), c.nodes[0], true)
				began, during := time.Now(), make(chan time.Duration, 1)
				go func() { during <- c.exchangeFor(t, 5) }()
				sent := a.flood(attack.rpc)
				if took := time.Since(began); a.connected() || took > time.Second {
					t.Errorf("after %v: connected = %t, want a ban within 1s", took, a.connected())
				} else {
					t.Logf("banned after %v and %d messages", took.Round(time.Millisecond), sent)
				}
				for time.Since(began) < 4*time.Second {
					advance(time.Second)
					if a.connect(t) == nil && a.send(attack.rpc(0)) == nil && a.connected() {
						t.Error("the banned attacker reconnected, want it to stay disconnected")
					}
				}
				if slowest := <-during; slowest > before+100*time.Millisecond {
					t.Errorf("honest messages took up to %v, want at most 100ms more than the %v before the flood",
						slowest, before)
				}
				c.check(t, 1)
				counts := c.nodes[0].Counts()
				if ended := total(counts); ended != counts.Received {
					t.Errorf("outcomes add up to %d, want the %d messages received: %+v", ended, counts.Received, counts)
				}
				if n := strings.Count(c.nodes[0].log.String(), `msg="peer banned" cause=`+attack.cause); n != 1 {
					t.Errorf("ban with cause %s logged %d times, want once:\n%s", attack.cause, n, c.nodes[0].log)
				}
			})
		})
	}
}

// total sums the message counts over all outcomes.
func total(c gossip.Counts) (sum uint64) {
	for _, n := range c.Causes() {
		sum += n
	}
	return sum
}

func TestFifthInvalidMessageBansPeer(t *testing.T) { //nolint:paralleltest // see simulate
	bad := func(i int) *pb.RPC { return messages(fmt.Sprint("bad", i)) }
	for name, attack := range map[string]struct { //nolint:paralleltest // see simulate
		rpc     func(i int) *pb.RPC
		listens bool
	}{
		"rejected":       {bad, true},
		"without stream": {bad, false},
		"oversize":       {func(i int) *pb.RPC { return messages(fmt.Sprint(strings.Repeat("x", 1025), i)) }, true},
		"with an author": {func(i int) *pb.RPC {
			rpc := messages(fmt.Sprint("x", i))
			rpc.Publish[0].From = []byte("me")
			return rpc
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(sim *simNetwork) {
				t := sim.t
				c := sim.cluster()
				a := newAttacker(t, sim.host(50), c.nodes[0], attack.listens)
				for i := range 4 {
					if err := a.send(attack.rpc(i)); err != nil {
						t.Fatal(err)
					}
					advance(time.Minute)
				}
				lowest := c.nodes[0].LowestScore()
				if !a.connected() || attack.listens && (lowest < -4 || lowest > -3) {
					t.Errorf("after 4 invalid messages: connected = %t, score = %v, want connected and, if scored, -4 to -3",
						a.connected(), lowest)
				}
				began := time.Now()
				if err := a.send(attack.rpc(4)); err != nil {
					t.Fatal(err)
				}
				eventually(t, "disconnected", func() bool { return !a.connected() })
				if took := time.Since(began); took > 200*time.Millisecond {
					t.Errorf("disconnected after %v, want at most 200ms", took)
				}
				c.check(t, 1)
			})
		})
	}
}

// Every second, an attacker announces a message that doesn't exist.
func TestBrokenGossipPromisesBanPeer(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		c := sim.cluster()
		a := newAttacker(t, sim.host(50), c.nodes[0], true)
		began := time.Now()
		for i := 0; a.connected() && i < 120; i++ {
			if a.send(announce(fmt.Sprintf("%032d", i))) != nil {
				break
			}
			advance(time.Second)
		}
		if took := time.Since(began); took < 15*time.Second || took > 40*time.Second {
			t.Errorf("banned after %v, want 15s to 40s", took)
		}
		if !strings.Contains(c.nodes[0].log.String(), "broken gossip promises") {
			t.Errorf("want the log to name broken gossip promises as the cause:\n%s", c.nodes[0].log)
		}
		c.check(t, 1)
	})
}

// An attacker floods a bootstrap node with DHT lookups.
func TestLookupFloodBansPeer(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		boot := startBootstrap(t, sim.host(1), gossip.Config{})
		a := &attacker{host: newHost(t, sim.host(2)), target: boot}
		if err := a.host.Connect(t.Context(), boot.info()); err != nil {
			t.Fatal(err)
		}
		s, err := a.host.NewStream(t.Context(), boot.host.ID(), kadID)
		if err != nil {
			t.Fatal(err)
		}
		lookup, err := proto.Marshal(kadpb.NewMessage(kadpb.Message_FIND_NODE, []byte("key"), 0))
		if err != nil {
			t.Fatal(err)
		}
		frame := append(binary.AppendUvarint(nil, uint64(len(lookup))), lookup...)
		for i := 0; i < 1000 && a.connected(); i++ {
			_, _ = s.Write(frame)
			advance(time.Millisecond)
		}
		if a.connected() || boot.Counts().Banned != 1 {
			t.Errorf("connected = %t, counts = %+v, want a disconnect and 1 ban", a.connected(), boot.Counts())
		}
	})
}

// Many attackers, each within its budget, send an honest node large messages that it ignores. Nothing that
// gossipsub sends as a result may give the node's neighbour a reason to ban it.
func TestAttackersCannotGetHonestNodeBanned(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		const attackers, seconds, each = 30, 8, 12
		topic := gossip.TopicConfig{Name: reports, MaxBytes: 4096, Limit: func() gossip.Limit {
			return gossip.Limit{Messages: 10, Bytes: 12_000, Every: time.Second}
		}}
		framed := start(t, sim.host(1), gossip.Config{Topics: []gossip.TopicConfig{topic}})
		neighbour, cfg := sim.host(2), framed.via()
		neighbour.Allow = func(id peer.ID) bool { return id == framed.host.ID() }
		cfg.Topics = []gossip.TopicConfig{topic}
		n := start(t, neighbour, cfg)
		eventually(t, "meshed", meshed(n, framed))
		var all []*attacker
		for i := range attackers {
			all = append(all, newAttacker(t, sim.host(10+i), framed, true))
		}
		for second := range seconds {
			for i, a := range all {
				for k := range each {
					if err := a.send(messages(fmt.Sprintf("old %d-%d-%d%s", i, second, k, strings.Repeat("x", 1100)))); err != nil {
						t.Fatal(err)
					}
				}
			}
			advance(time.Second)
		}
		if got := framed.Counts(); got.Ignored != attackers*seconds*each || got.Banned > 0 {
			t.Errorf("setup: counts = %+v, want %d ignored messages and no ban", got, attackers*seconds*each)
		}
		if c := n.Counts(); c.Banned > 0 || n.LowestScore() < 0 || n.Topic(reports).Peers() != 1 {
			t.Errorf("neighbour: counts = %+v, lowest score = %v, want no ban, no penalty and 1 peer", c, n.LowestScore())
		}
	})
}

// The middle of three nodes in a line relays the maximum that the limit allows, first in a burst and then evenly.
func TestRelayingAtLimitIsNotPenalized(t *testing.T) { //nolint:paralleltest // see simulate
	const each = 1500
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		middle, ends := sim.line(gossip.TopicConfig{Name: reports, MaxBytes: 1024, Limit: func() gossip.Limit {
			return gossip.Limit{Messages: each, Bytes: each * 100, Every: 10 * time.Second}
		}})
		for batch := range 2 {
			for i := range each {
				ends[0].publish(t, fmt.Sprintf("%d %d %s", batch, i, strings.Repeat("x", 80)))
				if batch == 1 {
					advance(5 * time.Millisecond)
				} else if i%500 == 0 {
					advance(100 * time.Millisecond) // a peer's outbound queue holds 1024 messages
				}
			}
			advance(3 * time.Second)
		}
		for i, n := range []*testNode{middle, ends[1]} {
			c, lowest := n.Counts(), n.LowestScore()
			if c.Accepted != 2*each || c.Limited+c.Refused+c.Banned > 0 || lowest < 0 {
				t.Errorf("node %d: counts = %+v, lowest score = %v, want %d accepted and no penalty", i, c, lowest, 2*each)
			}
		}
	})
}

// An attacker replays messages after they have left gossipsub's seen cache. The validator ignores them.
func TestReplayedMessagesAreNotForwarded(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		c := sim.cluster()
		c.exchangeFor(t, 5)
		advance(200 * time.Second) // gossipsub sweeps its 120 s seen cache once a minute
		var before []gossip.Counts
		for _, n := range c.nodes {
			before = append(before, n.Counts())
		}
		a := newAttacker(t, sim.host(50), c.nodes[0], true)
		for i := range c.sent {
			if i%len(c.nodes) == 0 {
				continue // published by the target itself
			}
			if err := a.send(messages(fmt.Sprint("honest", i))); err != nil {
				t.Fatal(err)
			}
		}
		advance(10 * time.Second)
		if got := c.nodes[0].Counts(); got.Ignored != before[0].Ignored+15 || !a.connected() {
			t.Errorf("counts = %+v, connected = %t, want %d ignored and still connected",
				got, a.connected(), before[0].Ignored+15)
		}
		for i, n := range c.nodes[1:] {
			if got := n.Counts(); got != before[i+1] {
				t.Errorf("node %d: counts = %+v, want them unchanged at %+v", i+1, got, before[i+1])
			}
		}
		c.check(t, 0)
	})
}

func TestBannedBootstrapIsRedialedAfterBan(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		boot := start(t, sim.host(2), gossip.Config{})
		n := start(t, sim.host(1), boot.via())
		eventually(t, "mesh", meshed(n, boot))
		for i := range 5 {
			boot.publish(t, fmt.Sprint("bad", i))
		}
		eventually(t, "ban", func() bool { return len(n.Peers()) == 0 && len(boot.Peers()) == 0 })
		advance(9 * time.Minute)
		if len(n.Peers())+len(boot.Peers()) > 0 {
			t.Error("the nodes reconnected after 9 minutes, want the ban to last 10")
		}
		if strings.Contains(n.log.String(), "bootstrap node unreachable") {
			t.Errorf("the node dialed a banned peer, want no dial:\n%s", n.log)
		}
		advance(2 * time.Minute)
		if len(n.Peers()) != 1 || len(boot.Peers()) != 1 {
			t.Errorf("peers after the ban = %d and %d, want 1 each", len(n.Peers()), len(boot.Peers()))
		}
	})
}

// A length prefix above the limit resets the stream before any memory is allocated for the frame. A frame of
// exactly the limit is still read.
func TestOversizedFrameResetsStream(t *testing.T) {
	t.Parallel()
	const limit = 1024 + len(reports) + 1024 // MaxBytes, topic, envelope
	target := start(t, gossip.HostConfig{}, gossip.Config{})
	a := newAttacker(t, gossip.HostConfig{Listen: loopback()}, target, true)
	isReset := func(s network.Stream) bool {
		_ = s.SetReadDeadline(time.Now().Add(timeout / 4)) // before the target drops the idle peer
		_, err := s.Read(make([]byte, 1))
		return err != nil && strings.Contains(err.Error(), "reset")
	}
	for id, length := range map[protocol.ID]uint64{meshID: 1 << 40, kadID: 64 << 10} {
		for range 10 {
			s, err := a.host.NewStream(t.Context(), target.host.ID(), id)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.Write(binary.AppendUvarint(nil, length)); err != nil {
				t.Fatal(err)
			}
			if !isReset(s) {
				t.Fatalf("%s: a frame of %d bytes left the stream open, want a reset", id, length)
			}
		}
	}
	if err := a.connect(t); err != nil {
		t.Fatal(err)
	}
	frame := messages(strings.Repeat("x", limit))
	frame.Publish[0].Data = frame.Publish[0].Data[proto.Size(frame)-limit:]
	if err := a.send(frame); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the longest frame", func() bool { return target.Counts().Oversize == 1 })
	_ = a.send(messages(strings.Repeat("x", limit))) // the reset may come during the write
	if !isReset(a.stream) || target.Counts().Received != 1 {
		t.Errorf("counts = %+v, want the oversized frame to reset the stream and only 1 message received", target.Counts())
	}
}

// A peer opens thousands of streams. Only a few stay open, and other peers are still served.
func TestStreamsPerPeerAreLimited(t *testing.T) {
	t.Parallel()
	target := start(t, gossip.HostConfig{}, gossip.Config{})
	honest := start(t, gossip.HostConfig{}, target.via())
	eventually(t, "mesh", meshed(target, honest))
	a := newAttacker(t, gossip.HostConfig{Listen: loopback()}, target, false)
	peak := 0
	for i := range 2000 {
		if s, err := a.host.Network().NewStream(t.Context(), target.host.ID()); err == nil {
			s.Write([]byte{1}) //nolint:errcheck // the target may have rejected it
		}
		if i%50 > 0 {
			continue
		}
		open := 0
		for _, c := range target.host.Network().ConnsToPeer(a.host.ID()) {
			open += len(c.GetStreams())
		}
		peak = max(peak, open)
	}
	if peak == 0 || peak > 64+8 { // the peer's allowance plus the target's own streams
		t.Errorf("peak open streams = %d, want 1 to 72", peak)
	}
	honest.publish(t, "beside them")
	eventually(t, "delivery", received("beside them", target))
}

// A peer that keeps connecting and disconnecting must not starve the periodic refresh of the limits.
func TestLimitsRefreshDespitePeerChurn(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		var calls atomic.Int32
		n := start(t, sim.host(1), gossip.Config{Topics: []gossip.TopicConfig{{Name: reports, MaxBytes: 64, Limit: func() gossip.Limit {
			calls.Add(1)
			return gossip.Limit{Messages: 1, Bytes: 64, Every: time.Second}
		}}}})
		h := newHost(t, sim.host(2))
		for range 25 {
			if err := h.Connect(t.Context(), n.info()); err != nil {
				t.Fatal(err)
			}
			advance(800 * time.Millisecond)
			_ = h.Network().ClosePeer(n.host.ID())
		}
		if got := calls.Load(); got < 4 {
			t.Errorf("Limit was called %d times in 20s, want at least 4", got)
		}
	})
}
