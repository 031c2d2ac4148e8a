package key

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
)

// Load returns the node's key from GP_PRIVATEKEY, GP_REMOTEKEY, GP_KEYFILE or the data directory. It
// generates a key if the data directory is new and no password is set.
func Load(ctx context.Context, cfg config.Config, log *slog.Logger) (signing.Key, error) {
	if !cfg.PrivateKey.IsZero() {
		return cfg.PrivateKey, nil
	}
	if cfg.RemoteKey != "" {
		log.Info("opening remote key", "location", cfg.RemoteKey)
		return Open(ctx, cfg.RemoteKey, NodeTimeout(cfg.FetchPriceInterval))
	}
	if cfg.KeyFile != "" || cfg.KeyPasswordFile != "" {
		return signing.OpenKey(ctx, cfg.KeyPath(), cfg.KeyPasswordFile)
	}
	if IsLost(cfg) { // a new key would change the node's identity
		return signing.Key{}, fmt.Errorf("load key: %s has data from an earlier run, but no key: "+
			"set GP_PRIVATEKEY, GP_KEYFILE or GP_REMOTEKEY as before, or use a new GP_DATADIR", cfg.DataDir)
	}
	key, created, err := signing.LoadOrCreateKey(cfg.KeyPath())
	if created {
		log.Info("key generated", "file", cfg.KeyPath(), "address", key.Address())
	}
	return key, err
}

// IsLost reports whether GP_DATADIR contains files from an earlier run, but no key.
func IsLost(cfg config.Config) bool {
	files, _ := fs.Glob(os.DirFS(cfg.DataDir), "*.db") // fails only for a bad pattern
	_, err := os.Stat(cfg.KeyPath())
	return len(files) > 0 && errors.Is(err, fs.ErrNotExist)
}
