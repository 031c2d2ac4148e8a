package forge

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"errors"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// Signer is an in-memory KMS. Like a real one, it uses random nonces and returns DER with a high or low s.
type Signer struct {
	Key    signing.Key
	Delay  atomic.Int64 // per signature, in nanoseconds
	Denied atomic.Bool  // makes signatures fail
	Calls  atomic.Int64 // signatures requested
}

func (s *Signer) private() *ecdsa.PrivateKey {
	secret := s.Key.Secret()
	return crypto.ToECDSAUnsafe(secret[:])
}

// PublicKey returns the uncompressed point.
func (s *Signer) PublicKey(context.Context) ([]byte, error) {
	return crypto.FromECDSAPub(&s.private().PublicKey), nil
}

// Sign signs a digest after the delay.
func (s *Signer) Sign(ctx context.Context, digest [32]byte) ([]byte, error) {
	s.Calls.Add(1)
	if !global.Wait(ctx, time.Duration(s.Delay.Load())) {
		return nil, ctx.Err()
	}
	if s.Denied.Load() {
		return nil, errors.New("access denied")
	}
	return ecdsa.SignASN1(rand.Reader, s.private(), digest[:])
}
