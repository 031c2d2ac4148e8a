package gossip_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/record"
	"github.com/libp2p/go-msgio"

	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/test/skip"
)

const locateID = "/gossip-price/2/test/locate"

// trio is three nodes. The mover and the witness are public, and are the bootstrap nodes. The hidden node can't be
// dialed, as if it were behind NAT. sim.cut separates the hidden node from the witness.
type trio struct {
	sim                    *simNetwork
	key                    crypto.PrivKey // the mover's
	witnessHost            gossip.HostConfig
	cfg                    gossip.Config
	mover, witness, hidden *testNode
}

func newTrio(sim *simNetwork) *trio {
	c := &trio{sim: sim, key: newKey(sim.t), witnessHost: sim.host(2)}
	c.witnessHost.Key = newKey(sim.t)
	c.witness = start(sim.t, c.witnessHost, gossip.Config{})
	c.cfg = c.witness.via()
	c.startMover(4)
	c.cfg.Bootstrap = append(c.cfg.Bootstrap, c.mover.info())
	host := sim.host(1)
	host.External = addrs("/ip4/192.168.0.2/udp/8000/quic-v1")
	c.hidden = start(sim.t, host, c.cfg)
	eventually(sim.t, "full mesh", meshed(c.mover, c.witness, c.hidden))
	advance(time.Minute)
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
		advance(time.Second)
	}
	t.Logf("found after %v", time.Since(began))
	exchange(t, []*testNode{c.mover, c.hidden}, "found")
	advance(5 * time.Second)
	if !knows(c.hidden, c.mover.info()) {
		t.Errorf("Known = %v, want it to include the mover's new address", c.hidden.Known())
	}
}

func knows(n *testNode, want peer.AddrInfo) bool {
	return slices.ContainsFunc(n.Known(), func(got peer.AddrInfo) bool {
		return got.ID == want.ID && slices.ContainsFunc(got.Addrs, want.Addrs[0].Equal)
	})
}

// seal returns a peer record that is signed with key.
func seal(t *testing.T, key crypto.PrivKey, info peer.AddrInfo) []byte {
	t.Helper()
	envelope, err := record.Seal(peer.PeerRecordFromAddrInfo(info), key)
	if err != nil {
		t.Fatal(err)
	}
	data, err := envelope.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// respondWith makes a node respond to every query with one record.
func respondWith(n *testNode, signed []byte) {
	n.host.SetStreamHandler(locateID, func(s network.Stream) {
		_, _ = io.ReadAll(s)
		response, _ := json.Marshal([][]byte{signed})
		_ = msgio.NewVarintWriter(s).WriteMsg(response)
		_ = s.Close()
	})
}

func TestMovedPeerIsFoundAtNewAddress(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	for name, move := range map[string]func(c *trio){ //nolint:paralleltest // see simulate
		"quick restart": func(c *trio) {
			c.mover.stop()
			c.startMover(6)
			c.awaitFound(15 * time.Second)
		},
		"long outage, then the witness fails": func(c *trio) {
			c.mover.stop()
			advance(5 * time.Minute) // the redial backoff reaches its limit
			c.startMover(6)
			c.awaitFound(15 * time.Second)
			c.witness.stop()
			exchange(c.sim.t, []*testNode{c.mover, c.hidden}, "direct")
		},
		"the witness already lists the new address": func(c *trio) {
			c.mover.stop()
			c.witness.stop()
			planned := peer.AddrInfo{ID: c.mover.host.ID(), Addrs: c.sim.host(6).Listen}
			c.witness = start(c.sim.t, c.witnessHost, gossip.Config{Bootstrap: []peer.AddrInfo{planned}})
			advance(time.Minute)
			c.startMover(6)
			c.awaitFound(15 * time.Second)
		},
		"the witness restarts and forgets the move": func(c *trio) {
			c.sim.cut.Store(true)
			c.mover.stop()
			c.startMover(6)
			advance(time.Minute)
			c.witness.stop()
			c.witness = start(c.sim.t, c.witnessHost, gossip.Config{})
			c.sim.cut.Store(false)
			c.awaitFound(time.Minute)
		},
		"one peer hangs and another replays an old record": func(c *trio) {
			hanging, replaying := start(c.sim.t, c.sim.host(3), c.cfg), start(c.sim.t, c.sim.host(5), c.cfg)
			hanging.host.SetStreamHandler(locateID, func(network.Stream) {})
			respondWith(replaying, seal(c.sim.t, c.key, peer.AddrInfo{ID: c.mover.host.ID(), Addrs: c.sim.host(50).Listen}))
			advance(time.Minute)
			c.mover.stop()
			advance(time.Minute)
			c.startMover(6)
			c.awaitFound(15 * time.Second)
		},
		"during a partition": func(c *trio) {
			c.sim.cut.Store(true)
			c.mover.stop()
			c.startMover(6)
			advance(3 * time.Minute)
			c.sim.cut.Store(false)
			c.awaitFound(time.Minute)
		},
		"during brief packet loss": func(c *trio) {
			c.mover.stop()
			c.sim.cut.Store(true)
			c.startMover(6)
			advance(10 * time.Second) // too short to break a connection
			c.sim.cut.Store(false)
			c.awaitFound(30 * time.Second)
		},
		"twice": func(c *trio) {
			for _, number := range []int{6, 8} {
				c.mover.stop()
				c.startMover(number)
				advance(2 * time.Second)
			}
			c.awaitFound(15 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(sim *simNetwork) { move(newTrio(sim)) })
		})
	}
}

// A node must not dial an address that the peer didn't sign, even if the peer happens to be there.
func TestForgedPeerRecordIsIgnored(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t, c := sim.t, newTrio(sim)
		announced := c.mover.info()
		moved := peer.AddrInfo{ID: announced.ID, Addrs: sim.host(6).Listen}
		respondWith(c.witness, seal(t, newKey(t), moved))
		c.mover.stop()
		c.startMover(6)
		advance(2 * time.Minute)
		if knows(c.hidden, moved) || !knows(c.hidden, announced) {
			t.Errorf("Known = %v, want only the announced address", c.hidden.Known())
		}
		respondWith(c.witness, seal(t, c.key, moved))
		c.awaitFound(15 * time.Second)
	})
}

func TestLocateQueriesOnlyWhilePeerIsMissing(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t, c := sim.t, newTrio(sim)
		queriesIn := func(d time.Duration) uint64 {
			before := c.witness.Counts().RequestsAnswered
			advance(d)
			return c.witness.Counts().RequestsAnswered - before
		}
		if got := queriesIn(20 * time.Minute); got > 0 {
			t.Errorf("queries while no peer is missing = %d, want 0", got)
		}
		c.mover.stop()
		if got := queriesIn(10 * time.Minute); got < 90 || got > 101 || c.witness.Counts().RequestsRefused > 0 {
			t.Errorf("%d queries in 10 minutes, want one every 6 s and no rejections: %+v", got, c.witness.Counts())
		}
	})
}

// A former member may stay in the bootstrap list. It is not dialed, so it is not reported as unreachable.
func TestDisallowedBootstrapIsNotReported(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		boot := start(t, sim.host(1), gossip.Config{})
		var allowed atomic.Bool
		host := sim.host(2)
		host.Allow = func(peer.ID) bool { return allowed.Load() }
		n := start(t, host, boot.via())
		advance(time.Minute)
		if strings.Contains(n.log.String(), "unreachable") {
			t.Errorf("want no warning about a peer that is not allowed:\n%s", n.log)
		}
		allowed.Store(true)
		advance(time.Minute)
		eventually(t, "connection once it is allowed", meshed(boot, n))
	})
}

// 'doctor' connects with the node's key but none of its protocols, and libp2p remembers only the latest list.
func TestProbeDoesNotDisconnectRunningNode(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t, c := sim.t, newTrio(sim)
		cfg := sim.host(8)
		cfg.Key = c.key
		doctor, err := gossip.NewHost(cfg)
		if err != nil {
			t.Fatal(err)
		}
		_, err = gossip.Probe(t.Context(), doctor, c.witness.info(), "test")
		advance(time.Second)
		if err = errors.Join(err, doctor.Close()); err != nil {
			t.Fatal(err)
		}
		advance(30 * time.Second)
		if peers := c.witness.Peers(); len(peers) != 2 {
			t.Errorf("the probed node's peers are %v, want both other nodes", peers)
		}
	})
}

// A host accepts connections before its network runs, so the mover can connect to the witness in that window.
func TestMoveDuringWitnessStartupIsFound(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t, c := sim.t, newTrio(sim)
		c.mover.stop()
		c.witness.stop()
		advance(2 * time.Second)
		host, err := gossip.NewHost(c.witnessHost)
		if err != nil {
			t.Fatal(err)
		}
		topic := gossip.TopicConfig{Name: reports, MaxBytes: 1024, Validate: func([]byte) error { return nil }}
		witness, err := gossip.New(host, gossip.Config{Network: "test", Topics: []gossip.TopicConfig{topic}})
		if err != nil {
			t.Fatal(err)
		}
		c.startMover(6)
		advance(time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- witness.Run(ctx) }()
		defer func() {
			cancel()
			if err := errors.Join(<-done, witness.Close(), host.Close()); err != nil {
				t.Errorf("stop the witness: %v", err)
			}
		}()
		c.awaitFound(time.Minute)
	})
}
