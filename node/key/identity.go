package key

import (
	"crypto/sha256"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/crypto/pb"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/gossip"
)

// Identity returns a local or remote key as a libp2p identity. libp2p derives QUIC's secrets from the raw
// private key, so a remote key needs a standIn. If that is zero, a random one is used.
func Identity(key, standIn signing.Key) (identity crypto.PrivKey, err error) {
	if key.Remote() == nil {
		return gossip.IdentityKey(key.Secret())
	}
	if standIn.IsZero() {
		if standIn, err = signing.GenerateKey(); err != nil {
			return nil, err
		}
	}
	public, err := crypto.UnmarshalSecp256k1PublicKey(key.Remote().PublicKey())
	return &peerKey{key: key, public: public, raw: standIn.Secret()}, err
}

// peerKey implements crypto.PrivKey.
type peerKey struct {
	key    signing.Key
	public crypto.PubKey
	raw    [32]byte
}

func (k *peerKey) Type() pb.KeyType             { return crypto.Secp256k1 }
func (k *peerKey) GetPublic() crypto.PubKey     { return k.public }
func (k *peerKey) Raw() ([]byte, error)         { return k.raw[:], nil }
func (k *peerKey) Equals(other crypto.Key) bool { return other == crypto.Key(k) }

func (k *peerKey) Sign(data []byte) ([]byte, error) {
	signature, err := k.key.Sign(sha256.Sum256(data))
	if err != nil {
		return nil, err
	}
	return encodeDER(signature)
}
