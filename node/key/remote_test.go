package key_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/key/kms"
	"github.com/gossip-price/gossip-price/test/forge"
)

const timeout = 2 * time.Second

func open(t *testing.T, backend kms.Backend) signing.Key {
	t.Helper()
	key, err := nodekey.New(t.Context(), "test://key", backend, timeout)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// fixed is a backend whose responses a test chooses.
type fixed struct {
	public []byte
	sign   func(signing.Digest) []byte
}

func (f *fixed) PublicKey(context.Context) ([]byte, error)          { return f.public, nil }
func (f *fixed) Sign(_ context.Context, d [32]byte) ([]byte, error) { return f.sign(d), nil }

// deterministic returns a backend that responds with a point and with r || s.
func deterministic(t *testing.T, key signing.Key) *fixed {
	t.Helper()
	public, _ := (&forge.Signer{Key: key}).PublicKey(t.Context())
	return &fixed{public, func(d signing.Digest) []byte {
		signature, _ := key.Sign(d)
		return signature[:64]
	}}
}

func der(r, s *big.Int) []byte {
	encoded, _ := asn1.Marshal(struct{ R, S *big.Int }{r, s})
	return encoded
}

func TestEveryEncodingGivesTheSameSignature(t *testing.T) {
	t.Parallel()
	local := forge.Keys(t, 1)[0]
	backend := deterministic(t, local)
	key := open(t, backend)
	shortR, shortS := false, false
	for i := uint64(0); !shortR || !shortS; i++ {
		digest := signing.Digest(signing.UintWord(i))
		want, _ := local.Sign(digest)
		if shortR, shortS = shortR || want[0] == 0, shortS || want[32] == 0; i > 8 && want[0] != 0 && want[32] != 0 {
			continue
		}
		r, s := new(big.Int).SetBytes(want[:32]), new(big.Int).SetBytes(want[32:64])
		high := new(big.Int).Sub(crypto.S256().Params().N, s)
		for name, encoded := range map[string][]byte{
			"DER": der(r, s), "DER, high s": der(r, high),
			"raw": want[:64], "raw, high s": slices.Concat(want[:32], high.Bytes()),
		} {
			backend.sign = func(signing.Digest) []byte { return encoded }
			if got, err := key.Sign(digest); got != want || err != nil {
				t.Errorf("digest %d, %s: got %s, %v; want %s", i, name, got, err, want)
			}
		}
	}
}

func TestInvalidSignaturesAreErrors(t *testing.T) {
	t.Parallel()
	keys, digest := forge.Keys(t, 2), signing.Digest{1}
	good, _ := keys[0].Sign(digest)
	other, _ := keys[1].Sign(digest)
	r, s := new(big.Int).SetBytes(good[:32]), new(big.Int).SetBytes(good[32:64])
	for name, c := range map[string]struct {
		encoded []byte
		want    string
	}{
		"empty":       {nil, "got 0 bytes"},
		"truncated":   {der(r, s)[:40], "got 40 bytes"},
		"hex":         {[]byte(hex.EncodeToString(good[:64])), "want binary"},
		"another key": {other[:64], "not valid for " + keys[0].String()},
		"zero":        {make([]byte, 64), "not valid"},
		"negative":    {der(r, new(big.Int).Neg(s)), "not valid"},
		"too large":   {der(new(big.Int).Lsh(r, 64), s), "not valid"},
	} {
		backend := deterministic(t, keys[0])
		key := open(t, backend)
		backend.sign = func(signing.Digest) []byte { return c.encoded }
		if _, err := key.Sign(digest); err == nil || !strings.Contains(err.Error(), c.want) || nodekey.StateOf(key).Err == nil {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
		if _, err := nodekey.New(t.Context(), "test://key", backend, timeout); err == nil {
			t.Errorf("%s: New succeeded, want an error", name)
		}
	}
}

func TestPublicKeyMayUseAnyEncodingButOnlySecp256k1(t *testing.T) {
	t.Parallel()
	local := forge.Keys(t, 1)[0]
	backend := deterministic(t, local)
	point := backend.public
	header, _ := hex.DecodeString("3056301006072a8648ce3d020106052b8104000a034200")
	info := slices.Concat(header, point)
	for name, encoded := range map[string][]byte{
		"point":      point,
		"compressed": slices.Concat([]byte{2 + point[64]&1}, point[1:33]),
		"DER":        info,
		"PEM":        pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: info}),
	} {
		backend.public = encoded
		if got := open(t, backend).Address(); got != local.Address() {
			t.Errorf("%s: got %s, want %s", name, got, local)
		}
	}
	p256, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	backend.public, _ = x509.MarshalPKIXPublicKey(p256.Public())
	if _, err := nodekey.New(t.Context(), "test://key", backend, timeout); err == nil || !strings.Contains(err.Error(), "secp256k1") {
		t.Errorf("P-256 key: error = %v, want it to name secp256k1", err)
	}
}

func TestHangingSignerTimesOutBacksOffAndRecovers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend := deterministic(t, forge.Keys(t, 1)[0])
		sign, hang := backend.sign, make(chan struct{})
		backend.sign = func(d signing.Digest) []byte {
			if d != nodekey.TestDigest() {
				<-hang // ignores the context
			}
			return sign(d)
		}
		key := open(t, backend)
		for range 20 { // more than the limit on calls in progress
			for _, want := range []time.Duration{timeout, 0} {
				began := time.Now()
				_, err := key.Sign(signing.Digest{})
				if took := time.Since(began); took != want || err == nil || !strings.Contains(err.Error(), "within 2s") {
					t.Fatalf("got %v after %v, want an error after %v", err, took, want)
				}
			}
			global.Wait(t.Context(), timeout/2)
		}
		close(hang)
		if _, err := key.Sign(signing.Digest{}); err != nil {
			t.Fatal(err)
		}
		if got, want := nodekey.StateOf(key), (nodekey.State{Location: "test://key", Failed: 0xfffe, Waited: 20 * timeout}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestRemoteKeyHasSamePeerIdentityAsLocalKey(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 2)
	local, _ := nodekey.Identity(keys[0], signing.Key{})
	key := open(t, &forge.Signer{Key: keys[0]})
	remote, err := nodekey.Identity(key, keys[1])
	if err != nil {
		t.Fatal(err)
	}
	if id, _ := peer.IDFromPrivateKey(local); !id.MatchesPrivateKey(remote) {
		t.Errorf("the remote key doesn't match the peer ID %s of the local key", id)
	}
	signature, _ := remote.Sign([]byte("record"))
	if valid, err := local.GetPublic().Verify([]byte("record"), signature); !valid {
		t.Errorf("Verify = false, %v; want libp2p to accept the signature", err)
	}
	standIn := keys[1].Secret()
	if raw, _ := remote.Raw(); !bytes.Equal(raw, standIn[:]) {
		t.Errorf("got the raw key %x, want the stand-in", raw)
	}
}

func TestKeyThatIsTooSlowForANodeIsRejected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		local, err := signing.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		check := func(delay time.Duration) error {
			fast := deterministic(t, local)
			slow := &fixed{fast.public, func(d signing.Digest) []byte {
				<-time.After(delay)
				return fast.sign(d)
			}}
			key, err := nodekey.New(t.Context(), "test://key", slow, nodekey.Patient)
			if err != nil {
				t.Fatal(err)
			}
			return nodekey.CheckSpeed(key, 10*time.Minute)
		}
		if err := check(2 * time.Second); err != nil {
			t.Errorf("a signature in 2s: got %v, want no error", err)
		}
		err = check(2100 * time.Millisecond)
		const want = "takes 2.1s per signature, but a node waits only 2s"
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a signature in 2.1s: got %v, want an error with %q", err, want)
		}
	})
}
