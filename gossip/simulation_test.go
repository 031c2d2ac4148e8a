package gossip_test

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/x/simlibp2p"
	"github.com/marcopolo/simnet"

	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/test/skip"
)

// simNetwork is a simulated network. While cut is set, it is partitioned into even and odd hosts.
type simNetwork struct {
	t   *testing.T // the synctest bubble's T
	net *simnet.Simnet
	cut atomic.Bool
}

const (
	latency = 50 * time.Millisecond // one way
	lost    = 24 * time.Hour        // a delay this long amounts to packet loss
)

// simulate runs f in virtual time. It changes GOMAXPROCS, so the calling test must not be parallel.
func simulate(t *testing.T, f func(sim *simNetwork)) {
	t.Helper()
	// Bubble timers that fire on several processors confuse the race detector.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		sim := &simNetwork{t: t}
		sim.net = &simnet.Simnet{LatencyFunc: sim.latency, Logger: slog.New(slog.DiscardHandler)}
		sim.net.Start()
		t.Cleanup(sim.net.Close) // after the nodes
		f(sim)
	})
}

func (sim *simNetwork) latency(p *simnet.Packet) time.Duration {
	half := func(a net.Addr) byte { return netip.MustParseAddrPort(a.String()).Addr().As4()[3] % 2 }
	if sim.cut.Load() && half(p.From) != half(p.To) {
		return lost
	}
	return latency
}

// advance lets virtual time pass.
func advance(d time.Duration) { <-time.After(d) }

// host returns the configuration of host number i.
func (sim *simNetwork) host(i int) gossip.HostConfig {
	link := simnet.LinkSettings{BitsPerSecond: 20 * simlibp2p.OneMbps}
	return gossip.HostConfig{
		Listen:  addrs(fmt.Sprintf("/ip4/1.0.0.%d/udp/8000/quic-v1", i)),
		Options: []libp2p.Option{simlibp2p.QUICSimnet(sim.net, simnet.NodeBiDiLinkSettings{Downlink: link, Uplink: link})},
	}
}

func TestMeshRecoversFromPartitions(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		boot := startBootstrap(t, sim.host(100), gossip.Config{})
		var nodes []*testNode
		for i := range 4 {
			nodes = append(nodes, start(t, sim.host(i+1), boot.via()))
		}
		eventually(t, "full mesh", meshed(nodes...))
		exchange(t, nodes, "first")

		nodes = append(nodes, start(t, sim.host(5), boot.via()))
		eventually(t, "late joiner", meshed(nodes...))
		exchange(t, nodes, "late")

		sim.cut.Store(true)
		advance(5 * time.Second)
		nodes[0].publish(t, "across a short cut")
		advance(5 * time.Second)
		sim.cut.Store(false)
		eventually(t, "a message across a 10 s partition", received("across a short cut", nodes[1:]...))

		sim.cut.Store(true)
		advance(10 * time.Minute)
		sim.cut.Store(false)
		advance(time.Minute) // the maximum backoff, plus the dial itself
		eventually(t, "full mesh after a long partition", meshed(nodes...))
		exchange(t, nodes, "healed")
	})
}

// Two nodes can reach each other only through a third, which must be relaying within 3 s of startup.
func TestSmallNetworkRelaysSoonAfterStart(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		middle := start(t, sim.host(1), gossip.Config{Nodes: 3, Static: true})
		end := gossip.Config{Nodes: 3, Static: true, Bootstrap: middle.via().Bootstrap}
		left := start(t, sim.host(2), end)
		right := start(t, sim.host(3), end)
		advance(3*time.Second + 2*latency)
		left.publish(t, "relayed")
		advance(4 * latency)
		if right.inbox.count("relayed") != 1 || len(right.Peers()) != 1 {
			t.Errorf("got %d copies and %d peers, want 1 of each", right.inbox.count("relayed"), len(right.Peers()))
		}
	})
}

// exchange publishes a message from every node, and waits until all the others have received it.
func exchange(t *testing.T, nodes []*testNode, what string) {
	t.Helper()
	for i, from := range nodes {
		data := fmt.Sprint(what, i)
		from.publish(t, data)
		others := append(append([]*testNode(nil), nodes[:i]...), nodes[i+1:]...)
		eventually(t, data, received(data, others...))
	}
}

// line starts three nodes. The two at the ends allow connections only to the one in the middle.
func (sim *simNetwork) line(topic gossip.TopicConfig) (middle *testNode, ends []*testNode) {
	sim.t.Helper()
	host := sim.host(2)
	host.Key = newKey(sim.t)
	middleID := idOf(sim.t, host.Key)
	middle = start(sim.t, host, gossip.Config{Topics: []gossip.TopicConfig{topic}})
	for i := range 2 {
		h, cfg := sim.host(2*i+1), middle.via()
		h.Allow = func(id peer.ID) bool { return id == middleID }
		cfg.Topics = []gossip.TopicConfig{topic}
		ends = append(ends, start(sim.t, h, cfg))
	}
	eventually(sim.t, "three nodes in a line", func() bool {
		a, b := ends[0].Topic(reports).Peers(), ends[1].Topic(reports).Peers()
		return middle.Topic(reports).Peers() == 2 && a == 1 && b == 1
	})
	advance(3 * time.Second) // the mesh forms at gossipsub's heartbeat, once a second
	return middle, ends
}

func TestBootstrapIsRedialedIndefinitely(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		bootHost := sim.host(2)
		bootHost.Key = newKey(t)
		info := peer.AddrInfo{ID: idOf(t, bootHost.Key), Addrs: bootHost.Listen}
		early := start(t, sim.host(1), gossip.Config{Bootstrap: []peer.AddrInfo{info}})
		advance(time.Hour)
		warned := strings.Count(early.log.String(), "bootstrap node unreachable, retrying")
		if warned < 5 || warned > 9 { // of about 100 attempts, the 1st, 2nd, 4th, ... 64th are logged
			t.Errorf("warnings in an hour = %d, want 5 to 9:\n%s", warned, early.log)
		}
		boot := startBootstrap(t, bootHost, gossip.Config{})
		advance(time.Minute)
		if len(early.Peers()) != 1 || len(boot.Peers()) != 1 {
			t.Errorf("peers = %v and %v, want the nodes connected to each other", early.Peers(), boot.Peers())
		}
		if !strings.Contains(early.log.String(), "connected to bootstrap node") {
			t.Errorf("want the connection to the bootstrap node in the log:\n%s", early.log)
		}
	})
}

// The network is partitioned just after two nodes connect, so neither learns the other's protocols. libp2p does
// not retry that exchange on the same connection.
func TestNodesRecoverFromPartitionDuringIdentify(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		a := start(t, sim.host(1), gossip.Config{})
		b := start(t, sim.host(2), a.via())
		for b.host.Network().Connectedness(a.host.ID()) != network.Connected {
			advance(time.Millisecond)
		}
		sim.cut.Store(true)
		advance(10 * time.Second)
		sim.cut.Store(false)
		if len(a.Peers())+len(b.Peers()) > 0 {
			t.Fatalf("setup: peers = %v and %v, want none while the protocols are unknown", a.Peers(), b.Peers())
		}
		advance(time.Minute)
		if !meshed(a, b)() {
			t.Errorf("the nodes are not meshed a minute after the partition:\n%s", b.log)
		}
	})
}

// If a node's gossip stream to a peer breaks while the connection stays up, the node forgets the peer's topics,
// and the peer has no reason to announce them again. Messages must still flow afterwards.
func TestGossipRecoversFromBrokenStream(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		a := start(t, sim.host(1), gossip.Config{})
		b := start(t, sim.host(2), a.via())
		eventually(t, "mesh", meshed(a, b))
		advance(time.Minute)
		broken := 0
		for _, c := range b.host.Network().ConnsToPeer(a.host.ID()) {
			for _, s := range c.GetStreams() {
				if strings.Contains(string(s.Protocol()), "meshsub") && s.Stat().Direction == network.DirOutbound {
					_ = s.Reset()
					broken++
				}
			}
		}
		advance(time.Second)
		if broken == 0 || b.Topic(reports).Peers() != 0 {
			t.Fatalf("setup: %d streams reset and %d peers left, want at least 1 and 0", broken, b.Topic(reports).Peers())
		}
		advance(10 * time.Second) // less than the time that a new peer has to subscribe
		exchange(t, []*testNode{a, b}, "mended")
	})
}
