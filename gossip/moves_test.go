package gossip_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/record"

	"github.com/gossip-price/gossip-price/gossip"
)

const movesID = "/gossip-price/2/test/moves"

// trio is three nodes. The mover and the witness are public, and are the bootstrap nodes. Nobody can dial the
// hidden node, as if it were behind NAT. sim.cut separates the hidden node from the witness.
type trio struct {
	sim                    *simNetwork
	key                    crypto.PrivKey // the mover's
	cfg                    gossip.Config
	mover, witness, hidden *testNode
}

func newTrio(sim *simNetwork) *trio {
	c := &trio{sim: sim, key: newKey(sim.t)}
	c.witness = start(sim.t, sim.host(2), gossip.Config{})
	c.cfg = c.witness.via()
	c.startMover(4)
	c.cfg.Bootstrap = append(c.cfg.Bootstrap, c.mover.info())
	host := sim.host(1)
	host.External = addrs("/ip4/192.168.0.2/udp/8000/quic-v1")
	c.hidden = start(sim.t, host, c.cfg)
	eventually(sim.t, "full mesh", meshed(c.mover, c.witness, c.hidden))
	pass(time.Minute)
	return c
}

func (c *trio) startMover(number int) {
	host := c.sim.host(number)
	host.Key = c.key
	c.mover = start(c.sim.t, host, c.cfg)
}

// awaitFound checks that the hidden node gossips with the mover within the limit, and would save its address.
func (c *trio) awaitFound(limit time.Duration) {
	t := c.sim.t
	t.Helper()
	began := time.Now()
	for !slices.Contains(c.mover.Topic(reports).PeerIDs(), c.hidden.host.ID()) {
		if time.Since(began) > limit {
			t.Fatalf("the mover was not found within %v", limit)
		}
		pass(time.Second)
	}
	t.Logf("found after %v", time.Since(began))
	exchange(t, []*testNode{c.mover, c.hidden}, "found")
	if !knows(c.hidden, c.mover.info()) {
		t.Errorf("the new address would not be saved: %v", c.hidden.Known())
	}
}

func knows(n *testNode, want peer.AddrInfo) bool {
	return slices.ContainsFunc(n.Known(), func(got peer.AddrInfo) bool {
		return got.ID == want.ID && slices.ContainsFunc(got.Addrs, want.Addrs[0].Equal)
	})
}

// sendRecord sends the hidden node a peer record from the witness. The record is signed with key.
func (c *trio) sendRecord(key crypto.PrivKey, info peer.AddrInfo, seq uint64) error {
	t := c.sim.t
	t.Helper()
	envelope, err := record.Seal(&peer.PeerRecord{PeerID: info.ID, Addrs: info.Addrs, Seq: seq}, key)
	if err != nil {
		t.Fatal(err)
	}
	data, err := envelope.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.witness.Request(t.Context(), c.hidden.host.ID(), movesID, data)
	return err
}

func TestSimulatedMove(t *testing.T) { //nolint:paralleltest // see simulate
	for name, move := range map[string]func(c *trio){ //nolint:paralleltest // see simulate
		"quick restart": func(c *trio) {
			c.mover.stop()
			c.startMover(6)
			c.awaitFound(15 * time.Second)
		},
		"long outage, then the witness fails": func(c *trio) {
			c.mover.stop()
			pass(5 * time.Minute) // the redial backoff reaches its limit
			c.startMover(6)
			pass(2 * time.Second)
			c.witness.stop()
			c.awaitFound(15 * time.Second)
		},
		"during a partition": func(c *trio) {
			c.sim.cut.Store(true)
			c.mover.stop()
			c.startMover(6)
			pass(3 * time.Minute)
			c.sim.cut.Store(false)
			c.awaitFound(time.Minute)
		},
		"during brief packet loss": func(c *trio) {
			c.mover.stop()
			c.sim.cut.Store(true)
			c.startMover(6)
			pass(10 * time.Second) // too short to break a connection
			c.sim.cut.Store(false)
			c.awaitFound(30 * time.Second)
		},
		"twice": func(c *trio) {
			for _, number := range []int{6, 8} {
				c.mover.stop()
				c.startMover(number)
				pass(2 * time.Second)
			}
			c.awaitFound(15 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(sim *simNetwork) { move(newTrio(sim)) })
		})
	}
}

// A faulty peer can neither forge a record, nor displace an address by replaying an old one.
func TestSimulatedFalseMoves(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t, c := sim.t, newTrio(sim)
		announced := c.mover.info()
		c.mover.stop()
		wrong := peer.AddrInfo{ID: c.mover.host.ID(), Addrs: sim.host(50).Listen}
		right := peer.AddrInfo{ID: c.mover.host.ID(), Addrs: sim.host(6).Listen}
		seq := peer.TimestampSeq()
		if err := c.sendRecord(newKey(t), wrong, seq+1); err == nil {
			t.Error("a record signed with another key was accepted")
		}
		if err := c.sendRecord(c.key, right, seq); err != nil {
			t.Fatal(err)
		}
		if err := c.sendRecord(c.key, wrong, seq-1); err != nil {
			t.Fatal(err)
		}
		if knows(c.hidden, wrong) || !knows(c.hidden, right) || !knows(c.hidden, announced) {
			t.Errorf("knows %v, want the announced address and that of the newest record", c.hidden.Known())
		}
	})
}

// Records are sent only after a move, and a peer that keeps moving can't make its neighbors flood the network.
func TestSimulatedMoveTraffic(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t, c := sim.t, newTrio(sim)
		c.mover.stop()
		c.startMover(4)
		pass(20 * time.Minute)
		sent := func() uint64 { return c.witness.Counts().RequestsAnswered } // by the hidden node
		if got := sent() + c.hidden.Counts().RequestsAnswered; got > 0 {
			t.Errorf("%d records sent without a move", got)
		}
		c.mover.stop()
		began := time.Now()
		for i := range 100 {
			info := peer.AddrInfo{ID: c.mover.host.ID(), Addrs: sim.host(100 + i).Listen}
			if err := c.sendRecord(c.key, info, peer.TimestampSeq()); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); sent() == 0 || sent() > uint64(took/time.Second)+1 {
			t.Errorf("%d records forwarded in %v", sent(), took)
		}

		pass(11 * time.Minute)
		before := sent()
		start(t, sim.host(3), c.hidden.via())
		start(t, sim.host(5), c.witness.via())
		pass(time.Minute)
		if sent() != before {
			t.Error("an old move is still being repeated")
		}
	})
}

// A former member may stay in the bootstrap list. It is not dialed, so it is not reported as unreachable.
func TestSimulatedDisallowedBootstrap(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		boot := start(t, sim.host(1), gossip.Config{})
		var allowed atomic.Bool
		host := sim.host(2)
		host.Allow = func(peer.ID) bool { return allowed.Load() }
		n := start(t, host, boot.via())
		pass(time.Minute)
		if strings.Contains(n.log.String(), "unreachable") {
			t.Errorf("warned about a peer that is not allowed:\n%s", n.log)
		}
		allowed.Store(true)
		pass(time.Minute)
		eventually(t, "connection once it is allowed", meshed(boot, n))
	})
}
