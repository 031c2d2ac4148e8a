package gossip_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/test/skip"
)

// A node announces its own message only if a peer may have missed something: if the streams are younger than the 6 s
// of announceWindow, or if the node has just forwarded a message. The test detects an announcement by its timing,
// because no other gossip follows a message by more than a round trip.
func TestOwnMessageIsAnnouncedOnlyOnNewStreams(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	for name, c := range map[string]struct { //nolint:paralleltest // as above
		connected time.Duration // how long before the message the nodes connect
		forwarded bool          // the publisher has just forwarded another message
		want      bool          // the message is announced
	}{
		"old streams":               {10 * time.Second, false, false},
		"new streams":               {2 * time.Second, false, true},
		"after a forwarded message": {10 * time.Second, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(sim *simNetwork) {
				cfg := gossip.Config{Nodes: 13, Static: true}
				var nodes []*testNode
				for i := range cfg.Nodes {
					nodes = append(nodes, start(sim.t, sim.host(i+1), cfg))
					cfg.Known = append(cfg.Known, nodes[i].info())
				}
				advance(c.connected)
				last := nodes[len(nodes)-1] // its mesh is the smallest, and only peers outside it get announcements
				if c.forwarded {
					nodes[0].publish(sim.t, "forwarded")
				}
				last.publish(sim.t, "own")
				advance(10 * latency) // the messages and their copies arrive
				since := time.Now()
				advance(3 * time.Second) // gossipsub announces a message at three heartbeats, a second apart
				heard := slices.ContainsFunc(nodes, func(n *testNode) bool {
					return !n.LastHeard(last.host.ID()).Before(since)
				})
				if heard != c.want {
					sim.t.Errorf("announced = %t, want %t", heard, c.want)
				}
			})
		})
	}
}
