package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
)

// identity is what all parts of a node have: its settings, key, clock and log. Only the content of the roster
// file changes while the node runs.
type identity struct {
	cfg        config.Config
	policy     consensus.Policy
	rosterFile *roster.File // which policy.Dated reads; nil unless GP_SIGNERS names a file
	key        signing.Key
	now        func() time.Time // the wall clock
	log        *slog.Logger
}

// longestWait bounds a timer for a time of the wall clock. The wait is then computed again, so a clock that
// was set is noticed.
const longestWait = time.Minute

func loadIdentity(cfg config.Config, parts Parts) (identity, error) {
	key, err := loadKey(cfg, parts.Log)
	if err != nil {
		return identity{}, err
	}
	policy := Policy(cfg)
	cfg.Signers = policy.Roster // sorted: nodes may name the members in different orders
	for _, warning := range cfg.Warnings() {
		parts.Log.Warn(warning)
	}
	var rosterFile *roster.File
	if cfg.SignersFile != "" {
		rosterFile, err = roster.Open(cfg.SignersFile, cfg.MinimumSignerCount, parts.Now())
		if err != nil {
			return identity{}, err
		}
		policy.Dated = rosterFile
	}
	return identity{
		cfg:        cfg,
		policy:     policy,
		rosterFile: rosterFile,
		key:        key,
		now:        parts.Now,
		log:        parts.Log.With("node", key.Address().Short(), "network", cfg.Network),
	}, nil
}

// loadKey returns the node's key: from the settings, from the key file, or a new one if neither exists.
func loadKey(cfg config.Config, log *slog.Logger) (signing.Key, error) {
	if !cfg.PrivateKey.IsZero() {
		return cfg.PrivateKey, nil
	}
	if cfg.KeyFile != "" {
		return signing.LoadKey(cfg.KeyFile)
	}
	if keyIsLost(cfg) { // a new key would make it another node
		return signing.Key{}, errors.New("load key: this folder was used with a key that is not named any more: " +
			"set GP_PRIVATEKEY or GP_KEYFILE as before, or take a new GP_DATADIR")
	}
	key, created, err := signing.LoadOrCreateKey(cfg.KeyPath())
	if created {
		log.Info("key made", "file", cfg.KeyPath(), "address", key.Address())
	}
	return key, err
}

// keyIsLost reports whether GP_DATADIR has the files of an earlier run, but no key.
func keyIsLost(cfg config.Config) bool {
	files, _ := fs.Glob(os.DirFS(cfg.DataDir), "*.db") // fails only for a bad pattern
	_, err := os.Stat(cfg.KeyPath())
	return len(files) > 0 && errors.Is(err, fs.ErrNotExist)
}

// Policy returns the settings that decide about prices.
func Policy(cfg config.Config) consensus.Policy {
	var dated roster.Source // a nil pointer in it would not be nil
	if cfg.Roster != nil {
		dated = cfg.Roster
	}
	return consensus.Policy{
		Network:            cfg.Network,
		Pairs:              cfg.Pairs,
		Interval:           cfg.FetchPriceInterval,
		Quorum:             cfg.MinimumSignerCount,
		Roster:             slices.SortedFunc(slices.Values(cfg.Signers), signing.Address.Compare),
		MaxDeviation:       cfg.MaxDeviation,
		ClockSkew:          cfg.ClockSkew,
		DeviationThreshold: cfg.DeviationThreshold,
		Heartbeat:          cfg.Heartbeat,
		Dated:              dated,
	}
}

// Address returns the node's signer address.
func (i *identity) Address() signing.Address { return i.key.Address() }

func (i *identity) runningTerm() roster.Term { return i.policy.At(i.now()) }

func (i *identity) runningRound() consensus.Round { return i.policy.RoundAt(i.now()) }

// roundAgo returns the running round less a duration. It stops at 1970, where a clock without a battery
// starts.
func (i *identity) roundAgo(d time.Duration) consensus.Round {
	running := i.runningRound()
	return running - min(running, consensus.Round(d/time.Second))
}

// PeerID returns the libp2p peer ID of a key: the same public key that the address stands for.
func PeerID(key signing.Key) (peer.ID, error) {
	hostKey, err := gossip.IdentityKey(key.Secret())
	if err != nil {
		return "", fmt.Errorf("derive peer ID: %w", err)
	}
	return peer.IDFromPrivateKey(hostKey)
}

// PeerAddress returns the signer address that a peer ID stands for: both are the same public key.
func PeerAddress(id peer.ID) (signing.Address, error) {
	public, err := gossip.PublicKey(id)
	if err != nil {
		return signing.Address{}, err
	}
	return signing.PublicKeyAddress(public)
}

// A change at a named round needs no work, because each part asks Policy.In. Only a new roster file needs the
// steps below.

// watchRoster calls changed after each new content of the file, until ctx ends.
func (i *identity) watchRoster(ctx context.Context, changed func()) {
	if i.rosterFile != nil {
		i.rosterFile.Watch(ctx, i.now, i.log, changed)
	}
}

// rosterErr returns why the content of the file is not in force, or nil.
func (i *identity) rosterErr() error {
	if i.rosterFile == nil {
		return nil
	}
	return i.rosterFile.Err()
}

// applyRoster notifies the node's parts that the file has changed.
func (n *Node) applyRoster() {
	n.link.network.Search() // for the members that it lets in
	n.metrics.labelMembers(n.policy.Admitted(n.now()))
	global.Notify(n.heartbeater.wake)
	global.Notify(n.mustReview)
}
