package key

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/crypto/pb"
	"github.com/libp2p/go-libp2p/core/peer"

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

// HostKey returns the node's libp2p identity. With a remote key, QUIC needs a local secret. It is saved so that,
// after a crash, the node can tell its peers that their connections are gone.
func HostKey(key signing.Key, dataDir string, log *slog.Logger) (_ crypto.PrivKey, err error) {
	var standIn signing.Key
	if key.Remote() != nil {
		if standIn, _, err = signing.LoadOrCreateKey(filepath.Join(dataDir, "quic.secret")); err != nil {
			log.Warn("failed to save the QUIC secret", "err", err) // not fatal, so a node can start on a full disk
		}
	}
	return Identity(key, standIn)
}

// PeerID returns the libp2p peer ID for a key. The peer ID and the signer address derive from the same public
// key.
func PeerID(key signing.Key) (peer.ID, error) {
	hostKey, err := Identity(key, signing.Key{})
	if err != nil {
		return "", fmt.Errorf("derive peer ID: %w", err)
	}
	return peer.IDFromPrivateKey(hostKey)
}

// PeerAddress returns the signer address for a peer ID. Both derive from the same public key.
func PeerAddress(id peer.ID) (signing.Address, error) {
	public, err := gossip.PublicKey(id)
	if err != nil {
		return signing.Address{}, err
	}
	return signing.PublicKeyAddress(public)
}
