package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/internal/load"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// loadKey returns the node's key from GP_PRIVATEKEY, GP_REMOTEKEY, GP_KEYFILE or the data directory. It
// generates a key if the data directory is new and no password is set.
func loadKey(ctx context.Context, cfg config.Config, log *slog.Logger) (signing.Key, error) {
	if !cfg.PrivateKey.IsZero() {
		return cfg.PrivateKey, nil
	}
	if cfg.RemoteKey != "" {
		log.Info("opening remote key", "location", cfg.RemoteKey)
		return nodekey.Open(ctx, cfg.RemoteKey, nodekey.NodeTimeout(cfg.FetchPriceInterval))
	}
	if cfg.KeyFile != "" || cfg.KeyPasswordFile != "" {
		return signing.OpenKey(ctx, cfg.KeyPath(), cfg.KeyPasswordFile)
	}
	if keyIsLost(cfg) { // a new key would change the node's identity
		return signing.Key{}, fmt.Errorf("load key: %s has data from an earlier run, but no key: "+
			"set GP_PRIVATEKEY, GP_KEYFILE or GP_REMOTEKEY as before, or use a new GP_DATADIR", cfg.DataDir)
	}
	key, created, err := signing.LoadOrCreateKey(cfg.KeyPath())
	if created {
		log.Info("key generated", "file", cfg.KeyPath(), "address", key.Address())
	}
	return key, err
}

// hostKey returns the node's libp2p identity. With a remote key, QUIC needs a local secret. It is saved so that,
// after a crash, the node can tell its peers that their connections are gone.
func (e *environment) hostKey() (_ crypto.PrivKey, err error) {
	var standIn signing.Key
	if e.key.Remote() != nil {
		if standIn, _, err = signing.LoadOrCreateKey(filepath.Join(e.cfg.DataDir, "quic.secret")); err != nil {
			e.log.Warn("failed to save the QUIC secret", "err", err) // not fatal, so a node can start on a full disk
		}
	}
	return nodekey.Identity(e.key, standIn)
}

// beginWork returns a function that records the time since this call as load. Waiting for a remote signer
// doesn't count (rule 6.1).
func (e *environment) beginWork(gauge *load.Gauge) (end func()) {
	began, before := time.Now(), nodekey.StateOf(e.key).Waited
	return func() {
		waited := nodekey.StateOf(e.key).Waited - before
		gauge.AddSince(began.Add(min(waited, time.Since(began))))
	}
}

// OpenRemoteKey connects to the key at a location such as awskms://ALIAS, and tests it with one signature.
func OpenRemoteKey(ctx context.Context, location string) (signing.Key, error) {
	return nodekey.Open(ctx, location, nodekey.Patient)
}

// keyIsLost reports whether GP_DATADIR contains files from an earlier run, but no key.
func keyIsLost(cfg config.Config) bool {
	files, _ := fs.Glob(os.DirFS(cfg.DataDir), "*.db") // fails only for a bad pattern
	_, err := os.Stat(cfg.KeyPath())
	return len(files) > 0 && errors.Is(err, fs.ErrNotExist)
}

// PeerID returns the libp2p peer ID for a key. The peer ID and the signer address derive from the same public
// key.
func PeerID(key signing.Key) (peer.ID, error) {
	hostKey, err := nodekey.Identity(key, signing.Key{})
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
