package gossip_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/test/skip"
)

// disconnected reports whether a and b have no connection. The dialer notices a rejection only a moment later, so
// callers may have to poll.
func disconnected(a, b host.Host) func() bool {
	return func() bool {
		return a.Network().Connectedness(b.ID()) != network.Connected &&
			b.Network().Connectedness(a.ID()) != network.Connected
	}
}

// tryConnect dials and waits for the outcome, which it only logs.
func tryConnect(t *testing.T, from, to host.Host) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	err := from.Connect(ctx, peer.AddrInfo{ID: to.ID(), Addrs: to.Addrs()})
	t.Logf("connect: %v", err)
}

func TestAllowListKeepsOutsidersDisconnected(t *testing.T) {
	t.Parallel()
	for name, addr := range map[string]string{
		"tcp": "/ip4/127.0.0.1/tcp/0", "quic": "/ip4/127.0.0.1/udp/0/quic-v1",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listen := addrs(addr)
			memberKey := newKey(t)
			memberID := idOf(t, memberKey)
			allow := func(id peer.ID) bool { return id == memberID }
			closed := start(t, gossip.HostConfig{Listen: listen, Allow: allow}, gossip.Config{})

			// The outsider keeps dialing the closed node, which learns its address but must not dial back.
			outsider := start(t, gossip.HostConfig{Listen: listen}, closed.via())
			tryConnect(t, outsider.host, closed.host)
			eventually(t, "inbound connection rejected", disconnected(closed.host, outsider.host))
			tryConnect(t, closed.host, outsider.host)
			if !disconnected(closed.host, outsider.host)() {
				t.Error("the closed node connected to an outsider, want no connection")
			}

			member := start(t, gossip.HostConfig{Key: memberKey, Listen: listen}, closed.via())
			eventually(t, "allowed peer connects", meshed(closed, member))
			if n := len(closed.Peers()); n != 1 {
				t.Errorf("peers = %d, want 1, the allowed peer", n)
			}
			if n := len(outsider.Peers()); n != 0 {
				t.Errorf("the outsider's peers = %d, want 0", n)
			}
		})
	}
}

func TestNonSecp256k1PeerIsDisconnected(t *testing.T) {
	t.Parallel()
	n := startBootstrap(t, gossip.HostConfig{}, gossip.Config{})
	other, err := libp2p.New(libp2p.ListenAddrs(loopback()...), libp2p.DisableMetrics()) // an Ed25519 identity
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	tryConnect(t, other, n.host)
	eventually(t, "inbound connection rejected", disconnected(n.host, other))
	tryConnect(t, n.host, other)
	if !disconnected(n.host, other)() {
		t.Error("the node connected to an Ed25519 identity, want no connection")
	}
}

func TestOnlyPeersWithNetworkKeyConnect(t *testing.T) {
	t.Parallel()
	key, wrong := make([]byte, 32), make([]byte, 32)
	key[0], wrong[0] = 1, 2
	a := start(t, gossip.HostConfig{NetworkKey: key}, gossip.Config{})
	b := start(t, gossip.HostConfig{NetworkKey: key}, a.via())
	eventually(t, "mesh with the key", meshed(a, b))
	for name, bad := range map[string][]byte{"missing": nil, "wrong": wrong} {
		h := newHost(t, gossip.HostConfig{Listen: loopback(), NetworkKey: bad})
		tryConnect(t, h, a.host)
		if !disconnected(a.host, h)() {
			t.Errorf("%s key: inbound connection succeeded, want it rejected", name)
		}
		tryConnect(t, a.host, h)
		if !disconnected(a.host, h)() {
			t.Errorf("%s key: outbound connection succeeded, want it to fail", name)
		}
	}
}

// The library's error for a wrong key is unclear, so the log names the likely cause.
func TestWrongNetworkKeyIsLogged(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	a := start(t, gossip.HostConfig{NetworkKey: slices.Repeat([]byte{1}, 32)}, gossip.Config{})
	b := start(t, gossip.HostConfig{NetworkKey: slices.Repeat([]byte{2}, 32)}, a.via())
	eventually(t, "the hint", func() bool { return strings.Contains(b.log.String(), "use the same network key") })
}

// The name has an empty label, so its lookup fails without a name server.
func TestUnresolvedBootstrapNameIsLogged(t *testing.T) {
	t.Parallel()
	boot := peer.AddrInfo{ID: idOf(t, newKey(t)), Addrs: addrs("/dns/boot..test/tcp/8000")}
	n := start(t, gossip.HostConfig{}, gossip.Config{Bootstrap: []peer.AddrInfo{boot}})
	eventually(t, "the warning", func() bool { return strings.Contains(n.log.String(), "bootstrap node unreachable") })
	if log := n.log.String(); !strings.Contains(log, "boot..test") {
		t.Errorf("got the log %q, want it to name boot..test", log)
	}
}

func TestNewHostRejectsWrongNetworkKeyLength(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 31} {
		if h, err := gossip.NewHost(gossip.HostConfig{Key: newKey(t), NetworkKey: make([]byte, n)}); err == nil {
			h.Close()
			t.Errorf("NewHost accepted a network key of %d bytes, want an error", n)
		}
	}
}

func TestHostThatCannotListenFails(t *testing.T) {
	t.Parallel()
	first := startBootstrap(t, gossip.HostConfig{}, gossip.Config{})
	if h, err := gossip.NewHost(gossip.HostConfig{Key: newKey(t), Listen: first.host.Addrs()}); err == nil {
		h.Close()
		t.Errorf("a second host started on %v, want an error", first.host.Addrs())
	}
}

func TestHostAnnouncesExternalOrNonLoopbackAddresses(t *testing.T) {
	t.Parallel()
	outside := addrs("/dns4/oracle.example/tcp/8000")
	h := newHost(t, gossip.HostConfig{Listen: loopback(), External: outside})
	if got := h.Addrs(); len(got) != 1 || !got[0].Equal(outside[0]) {
		t.Errorf("announced %v, want %v", got, outside)
	}

	got := newHost(t, gossip.HostConfig{Listen: addrs("/ip4/0.0.0.0/tcp/0")}).Addrs()
	if len(got) > 1 && slices.ContainsFunc(got, manet.IsIPLoopback) {
		t.Errorf("announced %v, want no loopback address when there are others", got)
	}
	if len(got) == 0 {
		t.Error("announced no address, want at least one")
	}
}

// The secret 1 is a test vector: its public key is the curve's base point (SEC 2, section 2.4.1).
func TestIdentityKeyMatchesKnownVector(t *testing.T) {
	t.Parallel()
	key, err := gossip.IdentityKey([32]byte{31: 1})
	if err != nil {
		t.Fatal(err)
	}
	public, err := gossip.PublicKey(idOf(t, key))
	if err != nil {
		t.Fatal(err)
	}
	const base = "0279be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"
	if got := hex.EncodeToString(public); got != base {
		t.Errorf("public key %s, want %s", got, base)
	}
	if raw, err := key.Raw(); err != nil || !bytes.Equal(raw, append(make([]byte, 31), 1)) {
		t.Errorf("secret = %x, %v, want 1 as 32 bytes", raw, err)
	}
}

func TestPublicKeyRejectsOtherIdentities(t *testing.T) {
	t.Parallel()
	ed, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	rsa, _, err := crypto.GenerateRSAKeyPair(2048, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []peer.ID{"", "junk", idOf(t, ed), idOf(t, rsa)} {
		if _, err := gossip.PublicKey(id); err == nil {
			t.Errorf("PublicKey(%q) succeeded, want an error", id)
		}
	}
}
