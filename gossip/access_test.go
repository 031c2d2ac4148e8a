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
)

// apart reports whether no connection is left between a and b. The dialler notices a refusal
// a moment later.
func apart(a, b host.Host) func() bool {
	return func() bool {
		return a.Network().Connectedness(b.ID()) != network.Connected &&
			b.Network().Connectedness(a.ID()) != network.Connected
	}
}

// tryConnect dials and waits until what comes of it has come.
func tryConnect(t *testing.T, from, to host.Host) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	err := from.Connect(ctx, peer.AddrInfo{ID: to.ID(), Addrs: to.Addrs()})
	t.Logf("connect: %v", err)
}

func TestOutsiderCannotStay(t *testing.T) {
	t.Parallel()
	for name, addr := range map[string]string{
		"tcp": "/ip4/127.0.0.1/tcp/0", "quic": "/ip4/127.0.0.1/udp/0/quic-v1",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listen := addrs(addr)
			friendKey := newKey(t)
			friendID := idOf(t, friendKey)
			allow := func(id peer.ID) bool { return id == friendID }
			closed := start(t, gossip.HostConfig{Listen: listen, Allow: allow}, gossip.Config{})

			// The outsider dials the closed node for ever. The closed node gets its address and must not dial it.
			outsider := start(t, gossip.HostConfig{Listen: listen}, closed.via())
			tryConnect(t, outsider.host, closed.host)
			eventually(t, "refused inbound", apart(closed.host, outsider.host))
			tryConnect(t, closed.host, outsider.host)
			if !apart(closed.host, outsider.host)() {
				t.Error("the closed node dialled an outsider")
			}

			friend := start(t, gossip.HostConfig{Key: friendKey, Listen: listen}, closed.via())
			eventually(t, "friend is let in", meshed(closed, friend))
			if n := len(closed.Peers()); n != 1 {
				t.Errorf("%d members, want the friend alone", n)
			}
			if n := len(outsider.Peers()); n != 0 {
				t.Errorf("the outsider has %d members", n)
			}
		})
	}
}

func TestOtherKeyTypeCannotStay(t *testing.T) {
	t.Parallel()
	n := startBootstrap(t, gossip.HostConfig{}, gossip.Config{})
	other, err := libp2p.New(libp2p.ListenAddrs(loopback()...), libp2p.DisableMetrics()) // an Ed25519 identity
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	tryConnect(t, other, n.host)
	eventually(t, "refused", apart(n.host, other))
	tryConnect(t, n.host, other)
	if !apart(n.host, other)() {
		t.Error("dialled an Ed25519 identity")
	}
}

func TestNetworkKey(t *testing.T) {
	t.Parallel()
	key, wrong := make([]byte, 32), make([]byte, 32)
	key[0], wrong[0] = 1, 2
	a := start(t, gossip.HostConfig{NetworkKey: key}, gossip.Config{})
	b := start(t, gossip.HostConfig{NetworkKey: key}, a.via())
	eventually(t, "mesh with the key", meshed(a, b))
	for name, bad := range map[string][]byte{"without": nil, "wrong": wrong} {
		h := newHost(t, gossip.HostConfig{Listen: loopback(), NetworkKey: bad})
		tryConnect(t, h, a.host)
		if !apart(a.host, h)() {
			t.Errorf("%s key: connected", name)
		}
		tryConnect(t, a.host, h)
		if !apart(a.host, h)() {
			t.Errorf("%s key: connected from inside", name)
		}
	}
}

// The library's error for a wrong key is unclear, so the log names the likely cause.
func TestWrongNetworkKeyIsLogged(t *testing.T) {
	t.Parallel()
	a := start(t, gossip.HostConfig{NetworkKey: slices.Repeat([]byte{1}, 32)}, gossip.Config{})
	b := start(t, gossip.HostConfig{NetworkKey: slices.Repeat([]byte{2}, 32)}, a.via())
	eventually(t, "the hint", func() bool { return strings.Contains(b.log.String(), "use the same network key") })
}

func TestNetworkKeyOfWrongLength(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 31} {
		if h, err := gossip.NewHost(gossip.HostConfig{Key: newKey(t), NetworkKey: make([]byte, n)}); err == nil {
			h.Close()
			t.Errorf("accepted a key of %d bytes", n)
		}
	}
}

func TestHostThatCannotListenFails(t *testing.T) {
	t.Parallel()
	first := startBootstrap(t, gossip.HostConfig{}, gossip.Config{})
	if h, err := gossip.NewHost(gossip.HostConfig{Key: newKey(t), Listen: first.host.Addrs()}); err == nil {
		h.Close()
		t.Error("two hosts on one port")
	}
}

func TestAnnouncedAddresses(t *testing.T) {
	t.Parallel()
	outside := addrs("/dns4/oracle.example/tcp/8000")
	h := newHost(t, gossip.HostConfig{Listen: loopback(), External: outside})
	if got := h.Addrs(); len(got) != 1 || !got[0].Equal(outside[0]) {
		t.Errorf("announced %v, want %v", got, outside)
	}

	got := newHost(t, gossip.HostConfig{Listen: addrs("/ip4/0.0.0.0/tcp/0")}).Addrs()
	if len(got) > 1 && slices.ContainsFunc(got, manet.IsIPLoopback) {
		t.Errorf("announced loopback beside others: %v", got)
	}
	if len(got) == 0 {
		t.Error("announced nothing")
	}
}

// TestKnownIdentity pins the secret 1, whose public key is the curve's base point (SEC 2, section 2.4.1).
func TestKnownIdentity(t *testing.T) {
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
		t.Errorf("secret %x, %v", raw, err)
	}
}

func TestPublicKeyRefusesOtherIdentities(t *testing.T) {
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
			t.Errorf("accepted %q", id)
		}
	}
}
