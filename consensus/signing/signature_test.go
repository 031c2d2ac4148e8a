package signing_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/crypto"
	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

func TestSignatureIsDeterministicAndVerifies(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		k, d := keys().Draw(t, "key"), digests().Draw(t, "digest")
		sig := sign(t, k, d)
		if again := sign(t, k, d); again != sig {
			t.Fatalf("signing twice gave %s and %s, want the same signature", sig, again)
		}
		if err := signing.Verify(d, k.Address(), sig); err != nil {
			t.Fatalf("Verify = %v, want nil", err)
		}
		b, err := json.Marshal(sig)
		var back signing.Signature
		if err != nil || json.Unmarshal(b, &back) != nil || back != sig || string(b) != `"0x`+hexOf(sig[:])+`"` {
			t.Fatalf("JSON %s read back as %s, %v; want %s", b, back, err, sig)
		}
	})
}

// These resemble valid signatures, and go-ethereum's recovery accepts several of them.
func TestVerifyRejectsNoncanonicalAndWrongSignatures(t *testing.T) {
	t.Parallel()
	k, d := anvilKey(t), signing.Digest{1}
	good := sign(t, k, d)
	bad := map[string]signing.Signature{
		"another digest's": sign(t, k, signing.Digest{2}),
		"high s":           highS(good),
		"r zero":           with(good, 0, make([]byte, 32)...),
		"s zero":           with(good, 32, make([]byte, 32)...),
		"r = 2^256-1":      with(good, 0, ones(32)...),
		"all zero":         {},
		"v before":         signing.Signature(append([]byte{good[64]}, good[:64]...)),
		"s before r":       signing.Signature(slices.Concat(good[32:64], good[:32], good[64:])),
		"v flipped":        with(good, 64, 27+28-good[64]),
		"v from 0":         with(good, 64, good[64]-27),
		"v from 31":        with(good, 64, good[64]+4),
		"v of EIP-155":     with(good, 64, good[64]+10),
	}
	for _, v := range []byte{0, 1, 2, 3, 4, 26, 29, 30, 31, 34, 255} {
		bad[fmt.Sprint("v = ", v)] = with(good, 64, v)
	}
	for name, sig := range bad {
		if err := signing.Verify(d, k.Address(), sig); !errors.Is(err, global.ErrSignature) {
			t.Errorf("%s: Verify = %v, want ErrSignature", name, err)
		}
	}
	if err := signing.Verify(d, signing.Address{}, good); !errors.Is(err, global.ErrSignature) {
		t.Errorf("another signer: Verify = %v, want ErrSignature", err)
	}
}

// The test sets s to n/2 and to n/2 + 1, and uses whichever signer go-ethereum recovers.
func TestVerifyAcceptsSUpToHalfTheCurveOrder(t *testing.T) {
	t.Parallel()
	half := new(big.Int).Rsh(crypto.S256().Params().N, 1)
	for above := range int64(2) {
		s := new(big.Int).Add(half, big.NewInt(above))
		sig, d := with(sign(t, anvilKey(t), signing.Digest{1}), 32, s.Bytes()...), signing.Digest{1}
		public, err := crypto.SigToPub(d[:], slices.Concat(sig[:64], []byte{sig[64] - 27}))
		if err != nil {
			t.Fatal(err)
		}
		err = signing.Verify(d, signing.Address(crypto.PubkeyToAddress(*public)), sig)
		if (err == nil) != (above == 0) {
			t.Errorf("s = n/2 + %d: Verify = %v, want accepted = %t", above, err, above == 0)
		}
	}
}
