package gossip_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/gossip"
)

const (
	meshID = "/gossip-price/2/test/meshsub/1.2.0"
	kadID  = "/gossip-price/2/test/kad/1.0.0"
)

// attacker is a peer that writes raw gossipsub RPCs.
type attacker struct {
	host   host.Host
	target *testNode
	stream network.Stream
}

// newAttacker creates an attacker and connects it. If listens is false, it accepts no gossip stream from its
// target, so gossipsub keeps no score for it.
func newAttacker(t *testing.T, hc gossip.HostConfig, target *testNode, listens bool) *attacker {
	t.Helper()
	h := newHost(t, hc)
	speaks := protocol.ID(kadID) // peers without any of our protocols are eventually disconnected
	if listens {
		speaks = meshID
	}
	h.SetStreamHandler(speaks, func(s network.Stream) { io.Copy(io.Discard, s) }) //nolint:errcheck // a sink
	a := &attacker{host: h, target: target}
	if err := a.connect(t); err != nil {
		t.Fatal(err)
	}
	return a
}

// connect opens the outbound stream and subscribes, because peers without a topic are eventually disconnected.
func (a *attacker) connect(t *testing.T) error {
	t.Helper()
	err := a.host.Connect(t.Context(), a.target.info())
	if err != nil {
		return err
	}
	if a.stream, err = a.host.NewStream(t.Context(), a.target.host.ID(), meshID); err != nil {
		return err
	}
	topic, yes := reports, true
	return a.send(&pb.RPC{Subscriptions: []*pb.RPC_SubOpts{{Topicid: &topic, Subscribe: &yes}}})
}

// connected reports whether the target has a connection with the attacker.
func (a *attacker) connected() bool {
	return a.target.host.Network().Connectedness(a.host.ID()) == network.Connected
}

// send writes the RPCs in a single write.
func (a *attacker) send(rpcs ...*pb.RPC) error {
	var buf []byte
	for _, rpc := range rpcs {
		data, err := proto.Marshal(rpc)
		if err != nil {
			return err
		}
		buf = append(binary.AppendUvarint(buf, uint64(len(data))), data...)
	}
	_, err := a.stream.Write(buf)
	return err
}

// flood sends 10,000 RPCs a second for up to 5 s or until the target disconnects, and returns how many it sent.
func (a *attacker) flood(rpc func(i int) *pb.RPC) (sent int) {
	for began := time.Now(); a.connected() && time.Since(began) < 5*time.Second; advance(10 * time.Millisecond) {
		if a.send(repeat(100, func(i int) *pb.RPC { return rpc(sent + i) })...) != nil {
			break
		}
		sent += 100
	}
	return sent
}

// messages returns an RPC that publishes to the reports topic.
func messages(data ...string) *pb.RPC {
	topic := reports
	rpc := &pb.RPC{}
	for _, d := range data {
		rpc.Publish = append(rpc.Publish, &pb.Message{Topic: &topic, Data: []byte(d)})
	}
	return rpc
}

// announce returns an IHAVE for a message on the reports topic.
func announce(id string) *pb.RPC {
	topic := reports
	return &pb.RPC{Control: &pb.ControlMessage{Ihave: []*pb.ControlIHave{{TopicID: &topic, MessageIDs: []string{id}}}}}
}

func repeat(n int, rpc func(i int) *pb.RPC) []*pb.RPC {
	rpcs := make([]*pb.RPC, n)
	for i := range rpcs {
		rpcs[i] = rpc(i)
	}
	return rpcs
}

// cluster is four fully meshed honest nodes.
type cluster struct {
	nodes []*testNode
	sent  int
}

func (sim *simNetwork) cluster() *cluster {
	sim.t.Helper()
	c := &cluster{}
	boot := startBootstrap(sim.t, sim.host(100), gossip.Config{})
	for i := range 4 {
		cfg := boot.via()
		cfg.Topics = []gossip.TopicConfig{{Name: reports, MaxBytes: 1024, Limit: func() gossip.Limit {
			return gossip.Limit{Messages: 20, Bytes: 20 * 200, Every: 5 * time.Second}
		}}}
		c.nodes = append(c.nodes, start(sim.t, sim.host(i+1), cfg))
	}
	eventually(sim.t, "full mesh", meshed(c.nodes...))
	advance(3 * time.Second) // the mesh forms at gossipsub's heartbeat
	return c
}

// exchangeFor has every node publish one message per second, and returns the longest delivery time.
func (c *cluster) exchangeFor(t *testing.T, seconds int) (slowest time.Duration) {
	t.Helper()
	for range seconds {
		began := time.Now()
		for i, from := range c.nodes {
			from.publish(t, fmt.Sprint("honest", c.sent+i))
		}
		advance(time.Second)
		for i, from := range c.nodes {
			for _, n := range c.nodes {
				at := n.inbox.received(fmt.Sprint("honest", c.sent+i))
				if n != from && at.IsZero() {
					t.Errorf("message %d did not arrive within 1s", c.sent+i)
				}
				slowest = max(slowest, at.Sub(began))
			}
		}
		c.sent += len(c.nodes)
	}
	return slowest
}

// check fails if an honest node was limited, penalized or banned. bans is the number of attackers that the first
// node must have banned.
func (c *cluster) check(t *testing.T, bans uint64) {
	t.Helper()
	for i, n := range c.nodes {
		if i > 0 {
			bans = 0
		}
		if counts := n.Counts(); counts.Banned != bans || i > 0 && counts.Limited+counts.Refused > 0 {
			t.Errorf("node %d: counts = %+v, want %d bans and no honest traffic dropped", i, counts, bans)
		}
		if lowest := n.LowestScore(); i > 0 && lowest < 0 {
			t.Errorf("node %d: lowest peer score = %v, want at least 0", i, lowest)
		}
		if n.Topic(reports).Peers() < len(c.nodes)-1 {
			t.Errorf("node %d: peers = %d, want at least %d", i, n.Topic(reports).Peers(), len(c.nodes)-1)
		}
	}
}
