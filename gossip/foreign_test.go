package gossip_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/gossip-price/gossip-price/gossip"
)

// serve makes a host announce protocols, to imitate a node of another version or network.
func serve(h *gossip.Host, protocols ...string) {
	for _, p := range protocols {
		h.SetStreamHandler(protocol.ID(p), func(s network.Stream) { _ = s.Reset() })
	}
}

// about returns a node's description of a foreign peer, or "" if the peer is not foreign.
func about(n *testNode, id peer.ID) string {
	for _, f := range n.Foreign() {
		if f.Peer == id {
			return f.About("PEER")
		}
	}
	return ""
}

// describes reports whether text matches pattern. An empty pattern matches only an empty text.
func describes(text, pattern string) bool {
	return (text == "") == (pattern == "") && regexp.MustCompile(pattern).MatchString(text)
}

func TestForeignPeersAreReportedThenForgotten(t *testing.T) { //nolint:paralleltest // see simulate
	const later = `PEER.* version 3\b.* version 2\b.*upgrade this node`
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		node := start(t, sim.host(1), gossip.Config{})
		boot := startBootstrap(t, sim.host(2), gossip.Config{})
		cases := []struct {
			name      string
			protocols []string
			want      string // a regexp; empty if the peer is not foreign
		}{
			{"later", []string{"/gossip-price/3/test/kad/1.0.0", "/gossip-price/3/test/meshsub/1.2.0"}, later},
			{"earlier", []string{"/gossip-price/1/test/kad/1.0.0"}, `PEER.* version 1\b.* version 2\b.*upgrade PEER`},
			{
				"several versions",
				[]string{"/gossip-price/4/test/sync", "/gossip-price/11/test/sync", "/gossip-price/1/test/sync"},
				`PEER.* version 11\b.* version 2\b.*upgrade this node`,
			},
			{"another network", []string{"/gossip-price/2/blue/kad/1.0.0"}, `PEER.* blue\b.* test\b`},
			{"two networks", []string{"/gossip-price/2/blue/kad/1.0.0", "/gossip-price/3/test/kad/1.0.0"}, later},
			{"ours beside a later one", []string{kadID, "/gossip-price/3/test/kad/1.0.0"}, ""},
			{"another program", []string{"/ipfs/kad/1.0.0"}, ""},
			{"garbage", []string{
				"/gossip-price/\x1b[2J/test/kad/1.0.0", "/gossip-price/3/\x1b[2J/kad/1.0.0", "/gossip-price//test/", "/gossip-price/",
				"/gossip-price/99999999999999999999/test/x", "/gossip-price/-3/test/x", "/gossip-price/3/" + strings.Repeat("a", 2000) + "/x",
			}, ""},
		}
		hosts := make([]*gossip.Host, len(cases))
		for i, c := range cases {
			hosts[i] = newHost(t, sim.host(10+i))
			serve(hosts[i], c.protocols...)
			for _, n := range []*testNode{node, boot} {
				if err := hosts[i].Connect(t.Context(), n.info()); err != nil {
					t.Fatal(err)
				}
			}
		}
		check := func(when string) {
			t.Helper()
			for i, c := range cases {
				if got := about(node, hosts[i].ID()); !describes(got, c.want) {
					t.Errorf("%s, %s: %q, want %q", when, c.name, got, c.want)
				}
				if got := about(boot, hosts[i].ID()); !describes(got, c.want) {
					t.Errorf("%s, %s, at a bootstrap node: %q, want %q", when, c.name, got, c.want)
				}
			}
		}
		advance(6 * time.Second)
		check("connected")
		advance(time.Minute)
		if !disconnected(node.host, hosts[0])() {
			t.Error("a foreign peer is still connected after a minute, want it disconnected")
		}
		check("disconnected")

		serve(hosts[0], kadID) // the peer was upgraded
		if err := hosts[0].Connect(t.Context(), node.info()); err != nil {
			t.Fatal(err)
		}
		advance(6 * time.Second)
		if got := about(node, hosts[0].ID()); got != "" {
			t.Errorf("description of an upgraded peer = %q, want none", got)
		}
		advance(10 * time.Minute)
		if left := len(node.Foreign()) + len(boot.Foreign()); left > 0 {
			t.Errorf("foreign peers after ten minutes = %d, want 0", left)
		}
	})
}

// The node's only bootstrap node was upgraded to a newer protocol. Both the log and Probe must report that.
func TestBootstrapVersionMismatchIsReported(t *testing.T) {
	t.Parallel()
	later := newHost(t, gossip.HostConfig{Listen: loopback()})
	serve(later, "/gossip-price/3/test/kad/1.0.0")
	info := peer.AddrInfo{ID: later.ID(), Addrs: later.Addrs()}
	n := start(t, gossip.HostConfig{}, gossip.Config{Bootstrap: []peer.AddrInfo{info}})
	eventually(t, "the cause in the log", func() bool {
		return describes(n.log.String(), `version 3\b.* version 2\b.*upgrade this node`)
	})
	eventually(t, "the foreign bootstrap node", func() bool { return about(n, later.ID()) != "" })

	foreign := new(gossip.ForeignError)
	_, err := gossip.Probe(t.Context(), newHost(t, gossip.HostConfig{}), info, "test")
	if !errors.As(err, &foreign) || foreign.OtherNetwork() || foreign.Version != 3 {
		t.Errorf("Probe: error = %v, want a ForeignError for version 3 of the same network", err)
	}
	_, err = gossip.Probe(t.Context(), newHost(t, gossip.HostConfig{}), info, "red")
	if !errors.As(err, &foreign) || !foreign.OtherNetwork() || foreign.Network != "test" {
		t.Errorf("Probe from network red: error = %v, want a ForeignError for network test", err)
	}
}
