package staticnoise_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/security/noise"

	"github.com/gossip-price/gossip-price/gossip/internal/staticnoise"
)

type party struct {
	sec.SecureTransport
	id peer.ID
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newKey() crypto.PrivKey {
	key, _, err := crypto.GenerateSecp256k1Key(rand.Reader)
	return must(key, err)
}

func ours(key crypto.PrivKey) party {
	return party{must(staticnoise.New(key, yamux.ID)), must(peer.IDFromPrivateKey(key))}
}

func upstream(key crypto.PrivKey) party {
	return party{must(noise.New(noise.ID, key, []upgrader.StreamMuxer{{ID: yamux.ID}})), must(peer.IDFromPrivateKey(key))}
}

// impostor presents the victim's public key, but has to sign with its own.
type impostor struct {
	crypto.PrivKey
	victim crypto.PubKey
}

func (i impostor) GetPublic() crypto.PubKey { return i.victim }

// connect runs a handshake, in which the dialer expects the given peer. It also returns the dialer's raw end.
func connect(t *testing.T, dialer, listener party, expected peer.ID) (out, in sec.SecureConn, raw net.Conn, err error) {
	t.Helper()
	a, b := net.Pipe()
	hangUp := func() { _, _ = a.Close(), b.Close() }
	t.Cleanup(hangUp)
	var inErr error
	var both sync.WaitGroup
	both.Go(func() {
		if in, inErr = listener.SecureInbound(t.Context(), b, ""); inErr != nil {
			hangUp()
		}
	})
	if out, err = dialer.SecureOutbound(t.Context(), a, expected); err != nil {
		hangUp()
	}
	both.Wait()
	return out, in, a, errors.Join(err, inErr)
}

func TestHandshakeInteroperatesWithLibp2p(t *testing.T) {
	t.Parallel()
	reused, data := ours(newKey()), bytes.Repeat([]byte("0123456"), 30_000) // several frames
	for i, c := range [][2]party{{reused, upstream(newKey())}, {upstream(newKey()), reused}, {reused, ours(newKey())}} {
		out, in, _, err := connect(t, c[0], c[1], c[1].id)
		if err != nil {
			t.Fatalf("case %d: %v", i, err)
		}
		for j, ends := range [][2]sec.SecureConn{{out, in}, {in, out}} {
			self, other := ends[0], c[1-j].id
			if self.LocalPeer() != c[j].id || self.RemotePeer() != other || !other.MatchesPublicKey(self.RemotePublicKey()) {
				t.Errorf("case %d, end %d: connected to %s, want %s", i, j, self.RemotePeer(), other)
			}
			if muxer := self.ConnState().StreamMultiplexer; muxer != yamux.ID {
				t.Errorf("case %d, end %d: the multiplexer is %q, want yamux", i, j, muxer)
			}
			go func() { _, _ = self.Write(data) }()
			if got, err := io.ReadAll(io.LimitReader(ends[1], int64(len(data)))); !bytes.Equal(got, data) {
				t.Errorf("case %d, end %d: %d of %d bytes arrived: %v", i, j, len(got), len(data), err)
			}
		}
	}
}

func TestAcceptsPeerWithoutEarlyMultiplexer(t *testing.T) {
	t.Parallel()
	self, key := ours(newKey()), newKey()
	_, in, _, err := connect(t, party{SecureTransport: must(noise.New(noise.ID, key, nil))}, self, self.id)
	if err != nil || in.ConnState().StreamMultiplexer != "" {
		t.Errorf("got %v, %v; want a connection that has yet to negotiate one", in, err)
	}
}

// An impostor presents another peer's public key, but signs with its own private key.
func TestHandshakeRejectsUnexpectedPeersAndImpostors(t *testing.T) {
	t.Parallel()
	self, victim := ours(newKey()), newKey()
	fake := upstream(impostor{newKey(), victim.GetPublic()})
	for name, c := range map[string]struct {
		dialer, listener party
		expected         peer.ID
		want             string
	}{
		"another listener":  {self, upstream(newKey()), fake.id, "peer id mismatch"},
		"no expected peer":  {self, upstream(newKey()), "", "peer id mismatch"},
		"impostor listener": {self, fake, fake.id, "the peer's signature is invalid"},
		"impostor dialer":   {fake, self, self.id, "the peer's signature is invalid"},
	} {
		if _, _, _, err := connect(t, c.dialer, c.listener, c.expected); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestRejectsForgedFrames(t *testing.T) {
	t.Parallel()
	self := ours(newKey())
	_, in, raw, err := connect(t, upstream(newKey()), self, self.id)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = raw.Write(append([]byte{0, 20}, make([]byte, 20)...)) }()
	if n, err := in.Read(make([]byte, 4)); n != 0 || err == nil || !strings.Contains(err.Error(), "decrypt") {
		t.Errorf("Read = %d bytes, %v, want 0 bytes and a decryption error", n, err)
	}
}

func TestSilentPeerTimesOut(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	conn, _ := net.Pipe()
	if _, err := ours(newKey()).SecureInbound(ctx, conn, ""); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want a timeout", err)
	}
}
