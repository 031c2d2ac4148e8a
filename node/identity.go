package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/internal/devkeys"
	"github.com/gossip-price/gossip-price/node/internal/remotekey"
)

// identity holds what every component needs: the settings, key, clock and logger. Only the roster file's
// content changes at run time.
type identity struct {
	cfg        config.Config
	policy     consensus.Policy
	rosterFile *roster.File // backs policy.Dated; nil unless GP_SIGNERS is a file
	key        signing.Key
	now        func() time.Time // the wall clock
	log        *slog.Logger
}

// longestWait caps any sleep until a wall clock time. The wait is then recomputed, so that clock adjustments
// are noticed.
const longestWait = time.Minute

func loadIdentity(ctx context.Context, cfg config.Config, parts Parts) (identity, error) {
	key, err := loadKey(ctx, cfg, parts.Log)
	if err != nil {
		return identity{}, err
	}
	policy := Policy(cfg)
	cfg.Signers = policy.Roster // sorted, because nodes may list the members in any order
	if names := devkeys.Names(cfg.Signers); cfg.Roster == nil && len(names) > 0 {
		policy.Dated = policy.Members().WithNames(names)
	}
	for _, warning := range cfg.Warnings() {
		parts.Log.Warn("setting ignored", "detail", warning)
	}
	var rosterFile *roster.File
	if cfg.SignersFile != "" {
		rosterFile, err = roster.Open(cfg.SignersFile, cfg.MinimumSignerCount, parts.Now())
		if err != nil {
			return identity{}, err
		}
		policy.Dated = rosterFile
	}
	log := slog.New(namingHandler{Handler: parts.Log.Handler(), self: key.Address(), roster: policy.Members})
	return identity{
		cfg:        cfg,
		policy:     policy,
		rosterFile: rosterFile,
		key:        key,
		now:        parts.Now,
		log:        log.With("node", key.Address().Short(), "network", cfg.Network),
	}, nil
}

// Policy returns the consensus policy that the settings define.
func Policy(cfg config.Config) consensus.Policy {
	var dated roster.Source // avoid a non-nil interface that holds a nil pointer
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
		QuorumTolerance:    cfg.QuorumTolerance,
		ClockSkew:          cfg.ClockSkew,
		DeviationThreshold: cfg.DeviationThreshold,
		Thresholds:         cfg.Feeds.Thresholds(),
		Heartbeat:          cfg.Heartbeat,
		Dated:              dated,
	}
}

// Address returns the node's signer address.
func (i *identity) Address() signing.Address { return i.key.Address() }

func (i *identity) currentTerm() roster.Term { return i.policy.At(i.now()) }

func (i *identity) currentRound() consensus.Round { return i.policy.RoundAt(i.now()) }

// roundAgo returns the current round minus d. It clamps at 1970, which is where a clock without a battery
// starts.
func (i *identity) roundAgo(d time.Duration) consensus.Round {
	running := i.currentRound()
	return running - min(running, consensus.Round(d/time.Second))
}

// PeerID returns the libp2p peer ID for a key. The peer ID and the signer address derive from the same public
// key.
func PeerID(key signing.Key) (peer.ID, error) {
	hostKey, err := remotekey.Identity(key, signing.Key{})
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

// A scheduled roster change needs no action when it takes effect, because every component calls Policy.In.
// The functions below handle edits to the roster file.

// watchRoster calls changed whenever the roster file's content changes, until ctx is canceled.
func (i *identity) watchRoster(ctx context.Context, changed func()) {
	if i.rosterFile != nil {
		i.rosterFile.Watch(ctx, i.now, i.log, changed)
	}
}

// rosterErr returns why the roster file could not be applied, or nil.
func (i *identity) rosterErr() error {
	if i.rosterFile == nil {
		return nil
	}
	return i.rosterFile.Err()
}

// applyRoster notifies the node's components that the roster file has changed.
func (n *Node) applyRoster() {
	n.link.network.Search() // look for newly admitted members
	n.metrics.LabelMembers(n.policy.Admitted(n.now()))
	global.Notify(n.heartbeater.wake)
	global.Notify(n.rosterChanged)
}
