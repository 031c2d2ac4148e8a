package operate

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cloud.google.com/go/kms/apiv1/kmspb"
	"github.com/ethereum/go-ethereum/crypto"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/test/kmstest"
)

// slowSigner is a signing.Remote that takes a fixed time for each signature.
type slowSigner struct {
	local     signing.Key
	publicKey []byte
	delay     time.Duration
}

func (s slowSigner) PublicKey() []byte { return s.publicKey }

func (s slowSigner) Sign(d signing.Digest) (signing.Signature, error) {
	<-time.After(s.delay)
	return s.local.Sign(d)
}

func slowKey(t *testing.T, delay time.Duration) signing.Key {
	t.Helper()
	local, err := signing.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	secret := local.Secret()
	publicKey := crypto.CompressPubkey(&crypto.ToECDSAUnsafe(secret[:]).PublicKey)
	key, err := signing.RemoteKey(slowSigner{local: local, publicKey: publicKey, delay: delay})
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestKeyThatIsTooSlowForANodeIsRejected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		if err := checkSigningSpeed(slowKey(t, 2*time.Second), "awskms://a"); err != nil {
			t.Errorf("a signature in 2s: got %v, want no error", err)
		}
		err := checkSigningSpeed(slowKey(t, 2100*time.Millisecond), "awskms://a")
		if want := "takes 2.1s per signature, but a node waits only 2s"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a signature in 2.1s: got %v, want an error with %q", err, want)
		}
	})
}

// The first signature opens the key, and only checkSigningSpeed requests a second one. Its failure thus shows that
// keygen runs that check, without waiting for a slow signature.
//
//nolint:paralleltest // sets environment variables
func TestRemoteKeyIsRejectedIfItsSpeedCheckFails(t *testing.T) {
	var signatures atomic.Int32
	remote := kmstest.Google(t, func(response proto.Message) {
		if signed, ok := response.(*kmspb.AsymmetricSignResponse); ok && signatures.Add(1) > 1 {
			signed.Signature = nil
		}
	})
	remote.Setenv(t)
	_, err := obtainKey(t.Context(), new(""), &remote.Location, new(""))
	if err == nil || signatures.Load() < 2 {
		t.Errorf("got the error %v after %d signatures, want an error from the second", err, signatures.Load())
	}
}
