package gossip_test

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/test/skip"
)

func TestNodesThatKnowOnlyTheBootstrapFindEachOther(t *testing.T) {
	t.Parallel()
	boot := startBootstrap(t, gossip.HostConfig{}, gossip.Config{})
	var nodes []*testNode
	for range 4 {
		nodes = append(nodes, start(t, gossip.HostConfig{}, boot.via()))
	}
	eventually(t, "full mesh", meshed(nodes...))
	nodes[0].publish(t, "hello")
	eventually(t, "delivery", received("hello", nodes[1:]...))
	if got := nodes[0].inbox.count("hello"); got != 0 {
		t.Errorf("the publisher validated its own message %d times, want 0", got)
	}
	for _, n := range nodes {
		eventually(t, "members with addresses", func() bool { return len(n.Peers()) == 4 && len(n.Known()) == 4 })
		for _, p := range n.Peers() {
			if len(p.Addrs) == 0 {
				t.Errorf("peer %s has no address, want at least one", p.ID)
			}
		}
	}
}

func TestMeshSurvivesBootstrapRestart(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	key := newKey(t)
	boot := startBootstrap(t, gossip.HostConfig{Key: key}, gossip.Config{})
	cfg, listen := boot.via(), boot.host.Addrs()
	a, b := start(t, gossip.HostConfig{}, cfg), start(t, gossip.HostConfig{}, cfg)
	eventually(t, "mesh", meshed(a, b))

	boot.stop()
	eventually(t, "loss of the bootstrap", func() bool { return len(a.Peers()) == 1 && len(b.Peers()) == 1 })
	a.publish(t, "without bootstrap")
	eventually(t, "delivery without it", received("without bootstrap", b))

	boot = startBootstrap(t, gossip.HostConfig{Key: key, Listen: listen}, gossip.Config{})
	eventually(t, "bootstrap found again", func() bool { return len(boot.Peers()) == 2 })
	c := start(t, gossip.HostConfig{}, cfg)
	eventually(t, "newcomer joins through the restarted bootstrap", meshed(a, b, c))
}

func TestKnownPeersConnectWithoutBootstrap(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	a := start(t, gossip.HostConfig{}, gossip.Config{})
	dead := peer.AddrInfo{ID: idOf(t, newKey(t)), Addrs: addrs("/ip4/127.0.0.1/tcp/1")}
	b := start(t, gossip.HostConfig{}, gossip.Config{Bootstrap: []peer.AddrInfo{dead}, Known: []peer.AddrInfo{a.info()}})
	eventually(t, "mesh", meshed(a, b))

	key := newKey(t)
	c := start(t, gossip.HostConfig{Key: key}, gossip.Config{Known: a.Peers()})
	eventually(t, "mesh from another node's peer list", meshed(a, b, c))
	// Nodes record their peers every few seconds, so they can miss a shorter connection.
	eventually(t, "the new peer is remembered", func() bool { return len(a.Known()) == 2 && len(b.Known()) == 3 })
	listen := c.host.Addrs()
	c.stop()
	eventually(t, "disconnect", meshed(a, b))
	c = start(t, gossip.HostConfig{Key: key, Listen: listen}, gossip.Config{})
	eventually(t, "a lost peer is dialled again", meshed(a, b, c))
}

// Containers often get new addresses when they all restart. The addresses saved from the last run are then stale,
// so the nodes have to find each other through the bootstrap node.
func TestNodesReconnectAfterAllAddressesChange(t *testing.T) {
	t.Parallel()
	boot := startBootstrap(t, gossip.HostConfig{}, gossip.Config{})
	keyA, keyB := newKey(t), newKey(t)
	wrong := func(id peer.ID) []peer.AddrInfo {
		return []peer.AddrInfo{{ID: id, Addrs: addrs("/ip4/127.0.0.1/tcp/1")}}
	}
	cfgA, cfgB := boot.via(), boot.via()
	cfgA.Known, cfgB.Known = wrong(idOf(t, keyB)), wrong(idOf(t, keyA))
	a, b := start(t, gossip.HostConfig{Key: keyA}, cfgA), start(t, gossip.HostConfig{Key: keyB}, cfgB)
	eventually(t, "mesh", meshed(a, b))
}

// Once a peer has announced its own addresses, addresses that others report for it are ignored.
func TestThirdPartyAddressesAreNotDialed(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	key := newKey(t)
	a, b := start(t, gossip.HostConfig{}, gossip.Config{}), start(t, gossip.HostConfig{Key: key}, gossip.Config{})
	if err := a.host.Connect(t.Context(), b.info()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the peer is known", func() bool { return len(a.Known()) == 1 })
	own := b.info()
	b.stop()
	eventually(t, "disconnect", func() bool { return len(a.Peers()) == 0 })

	// Another node with the same identity listens at the address that a malicious peer reported.
	c := start(t, gossip.HostConfig{Key: key}, gossip.Config{})
	a.host.Peerstore().AddAddrs(own.ID, c.host.Addrs(), timeout)
	eventually(t, "only one address remains", func() bool { return len(a.host.Peerstore().Addrs(own.ID)) == 1 })
	if got := a.host.Peerstore().Addrs(own.ID); !got[0].Equal(own.Addrs[0]) {
		t.Errorf("addresses to dial = %v, want %v", got, own.Addrs)
	}
	if known := a.Known(); len(known) != 1 || len(known[0].Addrs) != 1 || !known[0].Addrs[0].Equal(own.Addrs[0]) {
		t.Errorf("Known = %v, want %v", known, own)
	}
	if len(c.Peers()) > 0 {
		t.Error("the node connected to the third-party address, want no connection")
	}
}

func TestNetworksOnOneBootstrapDoNotMix(t *testing.T) {
	t.Parallel()
	boot := startBootstrap(t, gossip.HostConfig{}, gossip.Config{})
	red, blue := boot.via(), boot.via()
	blue.Network = "blue"
	a, b := start(t, gossip.HostConfig{}, red), start(t, gossip.HostConfig{}, red)
	x, y := start(t, gossip.HostConfig{}, blue), start(t, gossip.HostConfig{}, blue)
	// Even a direct connection doesn't make them members of each other's network.
	if err := x.host.Connect(t.Context(), a.info()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the red nodes to join each other's mesh", meshed(a, b))
	if err := x.host.Connect(t.Context(), y.info()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the blue nodes to join each other's mesh", meshed(x, y))
	a.publish(t, "red")
	x.publish(t, "blue")
	eventually(t, "b to receive the red message", received("red", b))
	eventually(t, "y to receive the blue message", received("blue", y))
	if n := b.inbox.count("blue") + a.inbox.count("blue") + x.inbox.count("red") + y.inbox.count("red"); n != 0 {
		t.Errorf("%d messages crossed networks, want 0", n)
	}
	for _, p := range append(a.Peers(), b.Peers()...) {
		if p.ID == x.host.ID() || p.ID == y.host.ID() {
			t.Errorf("%s of the other network counts as a member", p.ID)
		}
	}
	if n := len(boot.Peers()); n != 2 {
		t.Errorf("bootstrap has %d members, want 2", n)
	}
}

func TestProbeSucceedsOnlyForUsablePeer(t *testing.T) {
	t.Parallel()
	server := startBootstrap(t, gossip.HostConfig{}, gossip.Config{})
	closed := startBootstrap(t, gossip.HostConfig{Allow: func(peer.ID) bool { return false }}, gossip.Config{})
	for name, c := range map[string]struct {
		to      peer.AddrInfo
		network string
		ok      bool
	}{
		"good":             {server.info(), "test", true},
		"another network":  {server.info(), "other", false},
		"not allowed":      {closed.info(), "test", false},
		"another identity": {peer.AddrInfo{ID: closed.host.ID(), Addrs: server.host.Addrs()}, "test", false},
		"unreachable":      {peer.AddrInfo{ID: closed.host.ID(), Addrs: addrs("/ip4/127.0.0.1/tcp/1")}, "test", false},
	} {
		observed, err := gossip.Probe(t.Context(), newHost(t, gossip.HostConfig{}), c.to, c.network)
		if (err == nil) != c.ok || c.ok && observed == nil {
			t.Errorf("%s: Probe = %v, %v, want success = %t", name, observed, err, c.ok)
		}
	}
}
