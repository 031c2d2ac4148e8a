package gossip_test

import (
	"bytes"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/gossip"
)

// billedKey imitates a remote key: it counts its signatures, and fails while down is set.
type billedKey struct {
	crypto.PrivKey
	signatures atomic.Int64
	down       atomic.Bool
}

func (k *billedKey) Sign(data []byte) ([]byte, error) {
	k.signatures.Add(1)
	if k.down.Load() {
		return nil, errors.New("down")
	}
	return k.PrivKey.Sign(data)
}

func TestConnectionsNeedNoRemoteSignature(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]gossip.HostConfig{
		"TCP":         {Listen: loopback()},
		"network key": {Listen: loopback(), NetworkKey: bytes.Repeat([]byte{7}, 32)},
		"QUIC":        {Listen: addrs("/ip4/127.0.0.1/udp/0/quic-v1")},
	} {
		dialed, dialing, stranger := start(t, c, gossip.Config{}), newKey(t), c
		key := &billedKey{PrivKey: newKey(t)}
		remote := c
		remote.Key = key
		remote.Allow = func(id peer.ID) bool { return id == dialed.host.ID() || id.MatchesPrivateKey(dialing) }
		node := start(t, remote, gossip.Config{})
		atStart := key.signatures.Load()
		key.down.Store(true)

		for range 10 {
			stranger.Key, stranger.Listen = newKey(t), nil
			h, err := gossip.NewHost(stranger)
			if err != nil {
				t.Fatal(err)
			}
			// Strangers get the same explanation as from a host with a local key.
			if _, err := gossip.Probe(t.Context(), h, node.info(), "test"); !errors.Is(err, gossip.ErrDropped) && name != "QUIC" {
				t.Errorf("%s: got %v, want %v", name, err, gossip.ErrDropped)
			}
			_ = h.Close()
		}
		if err := node.host.Connect(t.Context(), dialed.info()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		c.Key = dialing
		eventually(t, name+": full mesh", meshed(node, dialed, start(t, c, node.via())))
		if extra := key.signatures.Load() - atStart; extra != 0 || atStart > 4 {
			t.Errorf("%s: %d signatures at startup and %d for connections, want at most 4 and 0", name, atStart, extra)
		}
	}
}

func TestNewAddressIsAnnouncedAfterSignerOutage(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		witness := start(sim.t, sim.host(1), gossip.Config{})
		key, host := &billedKey{PrivKey: newKey(sim.t)}, sim.host(2)
		host.Key = key
		mover := start(sim.t, host, witness.via())
		eventually(sim.t, "full mesh", meshed(mover, witness))

		key.down.Store(true)
		added := addrs("/ip4/1.0.0.2/udp/8001/quic-v1")[0]
		if err := mover.host.Network().Listen(added); err != nil {
			sim.t.Fatal(err)
		}
		for _, down := range []bool{true, false} {
			key.down.Store(down)
			advance(20 * time.Second)
			if known := slices.ContainsFunc(witness.host.Peerstore().Addrs(mover.host.ID()), added.Equal); known == down {
				sim.t.Errorf("signer down = %t: address known = %t, want %t", down, known, !down)
			}
		}
	})
}
