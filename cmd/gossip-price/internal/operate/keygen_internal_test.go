package operate

import (
	"sync/atomic"
	"testing"

	"cloud.google.com/go/kms/apiv1/kmspb"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/test/kmstest"
)

// The first signature opens the key, and only the speed check requests a second one. Its failure thus shows that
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
	flags := keygenFlags{from: remote.Location}
	_, err := flags.obtainKey(t.Context())
	if err == nil || signatures.Load() < 2 {
		t.Errorf("got the error %v after %d signatures, want an error from the second", err, signatures.Load())
	}
}
