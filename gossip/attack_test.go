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
)

// An attacker floods one of four honest nodes until it is banned, and then tries to come back.
func TestSimulatedFlood(t *testing.T) { //nolint:paralleltest // see simulate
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
				before := c.talk(t, 2)
				a := newAttacker(t, sim.host(50), c.nodes[0], true)
				began, during := time.Now(), make(chan time.Duration, 1)
				go func() { during <- c.talk(t, 5) }()
				sent := a.flood(attack.rpc)
				if took := time.Since(began); a.connected() || took > time.Second {
					t.Errorf("not banned in %v", took)
				} else {
					t.Logf("banned after %v and %d messages", took.Round(time.Millisecond), sent)
				}
				for time.Since(began) < 4*time.Second {
					pass(time.Second)
					if a.connect(t) == nil && a.send(attack.rpc(0)) == nil && a.connected() {
						t.Error("let in again")
					}
				}
				if slowest := <-during; slowest > before+100*time.Millisecond {
					t.Errorf("honest messages took %v, %v before", slowest, before)
				}
				c.check(t, 1)
				counts := c.nodes[0].Counts()
				if ended := total(counts); ended != counts.Received {
					t.Errorf("%d of %d messages counted: %+v", ended, counts.Received, counts)
				}
				if n := strings.Count(c.nodes[0].log.String(), `msg="peer banned" cause=`+attack.cause); n != 1 {
					t.Errorf("logged %d times:\n%s", n, c.nodes[0].log)
				}
			})
		})
	}
}

// total is how many messages have ended in a cause.
func total(c gossip.Counts) (sum uint64) {
	for _, n := range c.Causes() {
		sum += n
	}
	return sum
}

// As many invalid messages as are tolerated get nobody banned; one more does.
func TestSimulatedInvalidMessages(t *testing.T) { //nolint:paralleltest // see simulate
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
					pass(time.Minute)
				}
				lowest := c.nodes[0].LowestScore()
				if !a.connected() || attack.listens && (lowest < -4 || lowest > -3) {
					t.Errorf("after 4 in 4 minutes: connected %v, score %v", a.connected(), lowest)
				}
				began := time.Now()
				if err := a.send(attack.rpc(4)); err != nil {
					t.Fatal(err)
				}
				eventually(t, "disconnected", func() bool { return !a.connected() })
				if took := time.Since(began); took > 200*time.Millisecond {
					t.Errorf("disconnected after %v", took)
				}
				c.check(t, 1)
			})
		})
	}
}

// An attacker announces a message that does not exist, each second.
func TestSimulatedBrokenPromises(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		c := sim.cluster()
		a := newAttacker(t, sim.host(50), c.nodes[0], true)
		began := time.Now()
		for i := 0; a.connected() && i < 120; i++ {
			if a.send(announce(fmt.Sprintf("%032d", i))) != nil {
				break
			}
			pass(time.Second)
		}
		if took := time.Since(began); took < 15*time.Second || took > 40*time.Second {
			t.Errorf("banned after %v", took)
		}
		if !strings.Contains(c.nodes[0].log.String(), "broken gossip promises") {
			t.Error("the cause is not logged")
		}
		c.check(t, 1)
	})
}

// An attacker floods a bootstrap node with requests for the addresses of others.
func TestSimulatedLookupFlood(t *testing.T) { //nolint:paralleltest // see simulate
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
			pass(time.Millisecond)
		}
		if a.connected() || boot.Counts().Banned != 1 {
			t.Errorf("not banned: %+v", boot.Counts())
		}
	})
}

// Many attackers, each within its budget, send an honest node long messages that it ignores. Whatever gossipsub makes
// of them, the honest node's neighbour has no reason to ban the node.
func TestSimulatedFraming(t *testing.T) { //nolint:paralleltest // see simulate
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
			pass(time.Second)
		}
		if got := framed.Counts(); got.Ignored != attackers*seconds*each || got.Banned > 0 {
			t.Errorf("nothing is tested: %+v", got)
		}
		if c := n.Counts(); c.Banned > 0 || n.LowestScore() < 0 || n.Topic(reports).Peers() != 1 {
			t.Errorf("the neighbour banned an honest node: %+v, %+v", c, n.LowestScore())
		}
	})
}

// The middle of three nodes in a row relays all that the limit allows, in one lump and evenly.
func TestSimulatedBusyRelay(t *testing.T) { //nolint:paralleltest // see simulate
	const each = 1500
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		middle, ends := sim.row(gossip.TopicConfig{Name: reports, MaxBytes: 1024, Limit: func() gossip.Limit {
			return gossip.Limit{Messages: each, Bytes: each * 100, Every: 10 * time.Second}
		}})
		for lump := range 2 {
			for i := range each {
				ends[0].publish(t, fmt.Sprintf("%d %d %s", lump, i, strings.Repeat("x", 80)))
				if lump == 1 {
					pass(5 * time.Millisecond)
				} else if i%500 == 0 {
					pass(100 * time.Millisecond) // the queue to a peer takes 1024
				}
			}
			pass(3 * time.Second)
		}
		for i, n := range []*testNode{middle, ends[1]} {
			c, lowest := n.Counts(), n.LowestScore()
			if c.Accepted != 2*each || c.Limited+c.Refused+c.Banned > 0 || lowest < 0 {
				t.Errorf("node %d: %+v %v", i, c, lowest)
			}
		}
	})
}

// When gossipsub has forgotten old messages, an attacker sends them again. The validator ignores them, and no other
// node gets them.
func TestSimulatedReplay(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		c := sim.cluster()
		c.talk(t, 5)
		pass(200 * time.Second) // gossipsub sweeps its memory of 120 s once a minute
		var before []gossip.Counts
		for _, n := range c.nodes {
			before = append(before, n.Counts())
		}
		a := newAttacker(t, sim.host(50), c.nodes[0], true)
		for i := range c.sent {
			if i%len(c.nodes) == 0 {
				continue // the target's own
			}
			if err := a.send(messages(fmt.Sprint("honest", i))); err != nil {
				t.Fatal(err)
			}
		}
		pass(10 * time.Second)
		if got := c.nodes[0].Counts(); got.Ignored != before[0].Ignored+15 || !a.connected() {
			t.Errorf("replayed 15: %+v, connected %v", got, a.connected())
		}
		for i, n := range c.nodes[1:] {
			if got := n.Counts(); got != before[i+1] {
				t.Errorf("node %d got some: %+v, before %+v", i+1, got, before[i+1])
			}
		}
		c.check(t, 0)
	})
}

// A node bans its bootstrap node, and connects again after the ban.
func TestSimulatedBannedBootstrap(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		boot := start(t, sim.host(2), gossip.Config{})
		n := start(t, sim.host(1), boot.via())
		eventually(t, "mesh", meshed(n, boot))
		for i := range 5 {
			boot.publish(t, fmt.Sprint("bad", i))
		}
		eventually(t, "ban", func() bool { return len(n.Peers()) == 0 && len(boot.Peers()) == 0 })
		pass(9 * time.Minute)
		if len(n.Peers())+len(boot.Peers()) > 0 {
			t.Error("connected before the ban is over")
		}
		if strings.Contains(n.log.String(), "bootstrap node unreachable") {
			t.Errorf("dialled a banned peer:\n%s", n.log)
		}
		pass(2 * time.Minute)
		if len(n.Peers()) != 1 || len(boot.Peers()) != 1 {
			t.Error("not connected after the ban")
		}
	})
}

// A frame's length alone reserves no memory, and a frame above the limit ends the stream.
func TestHugeFrames(t *testing.T) {
	t.Parallel()
	const limit = 1024 + len(reports) + 1024 // MaxBytes, topic, envelope
	target := start(t, gossip.HostConfig{}, gossip.Config{})
	a := newAttacker(t, gossip.HostConfig{Listen: loopback()}, target, true)
	isReset := func(s network.Stream) bool {
		_ = s.SetReadDeadline(time.Now().Add(timeout / 4)) // before the target disconnects a peer of no use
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
				t.Fatalf("%s: a frame of %d bytes was not refused", id, length)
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
		t.Errorf("a frame that is too long was not refused: %+v", target.Counts())
	}
}

// A peer opens thousands of streams. Few stay, and others are served.
func TestManyStreams(t *testing.T) {
	t.Parallel()
	target := start(t, gossip.HostConfig{}, gossip.Config{})
	friend := start(t, gossip.HostConfig{}, target.via())
	eventually(t, "mesh", meshed(target, friend))
	a := newAttacker(t, gossip.HostConfig{Listen: loopback()}, target, false)
	most := 0
	for i := range 2000 {
		if s, err := a.host.Network().NewStream(t.Context(), target.host.ID()); err == nil {
			s.Write([]byte{1}) //nolint:errcheck // the target may have refused it
		}
		if i%50 > 0 {
			continue
		}
		open := 0
		for _, c := range target.host.Network().ConnsToPeer(a.host.ID()) {
			open += len(c.GetStreams())
		}
		most = max(most, open)
	}
	if most == 0 || most > 64+8 { // what it may open, and the target's own
		t.Errorf("%d streams at once", most)
	}
	friend.publish(t, "beside them")
	eventually(t, "delivery", received("beside them", target))
}

// A peer that comes and goes all the time does not keep a node from asking for the present limits.
func TestSimulatedLimitChanges(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		var asked atomic.Int32
		n := start(t, sim.host(1), gossip.Config{Topics: []gossip.TopicConfig{{Name: reports, MaxBytes: 64, Limit: func() gossip.Limit {
			asked.Add(1)
			return gossip.Limit{Messages: 1, Bytes: 64, Every: time.Second}
		}}}})
		h := newHost(t, sim.host(2))
		for range 25 {
			if err := h.Connect(t.Context(), n.info()); err != nil {
				t.Fatal(err)
			}
			pass(800 * time.Millisecond)
			_ = h.Network().ClosePeer(n.host.ID())
		}
		if got := asked.Load(); got < 4 {
			t.Errorf("asked %d times in 20 s", got)
		}
	})
}
