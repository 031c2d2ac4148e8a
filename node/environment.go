package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/internal/load"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// environment holds what every component needs: the settings, key, clock and logger. Only the roster file's
// content changes at run time.
type environment struct {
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

func loadEnvironment(ctx context.Context, cfg config.Config, parts Parts) (environment, error) {
	key, err := nodekey.Load(ctx, cfg, parts.Log)
	if err != nil {
		return environment{}, err
	}
	policy := Policy(cfg)
	cfg.Signers = policy.Roster // sorted, because nodes may list the members in any order
	for _, warning := range cfg.Warnings() {
		if isInFeedsFile := strings.HasPrefix(warning, cfg.FeedsFile+":"); isInFeedsFile {
			parts.Log.Warn("check the feeds file", "detail", warning)
		} else {
			parts.Log.Warn("setting ignored", "detail", warning)
		}
	}
	var rosterFile *roster.File
	if cfg.SignersFile != "" {
		rosterFile, err = roster.Open(cfg.SignersFile, cfg.StatedQuorum(), parts.Now())
		if err != nil {
			return environment{}, err
		}
		policy.Dated = rosterFile
	}
	log := slog.New(namingHandler{Handler: parts.Log.Handler(), self: key.Address(), roster: policy.Members})
	return environment{
		cfg:        cfg,
		policy:     policy,
		rosterFile: rosterFile,
		key:        key,
		now:        parts.Now,
		log:        log.With("node", key.Address().Short(), "network", cfg.Network),
	}, nil
}

// Policy returns the consensus policy that the settings define. If they have no roster, it accepts any key.
//
// If cfg only names a roster file, as it does after config.Parse, Policy reads the file. If that fails, the policy
// accepts no key. To get the error, use config.Load or roster.Open. A Roster or Dated that you then set replaces the file.
func Policy(cfg config.Config) consensus.Policy {
	var dated roster.Source // avoid a non-nil interface that holds a nil pointer
	if cfg.Roster != nil {
		dated = cfg.Roster
	} else if cfg.SignersFile != "" && len(cfg.Signers) == 0 {
		dated = fallbackRoster{readRosterOrNobody(cfg)}
	}
	return consensus.Policy{
		Network:            cfg.Network,
		Pairs:              cfg.Pairs,
		Interval:           cfg.FetchPriceInterval,
		Quorum:             cfg.MinimumSignerCount,
		Roster:             slices.SortedFunc(slices.Values(cfg.Signers), signing.Address.Compare),
		MaxDeviation:       cfg.MaxDeviation,
		QuorumTolerance:    cfg.QuorumTolerance,
		Limits:             cfg.Feeds.Limits(),
		ClockSkew:          cfg.ClockSkew,
		DeviationThreshold: cfg.DeviationThreshold,
		Thresholds:         cfg.Feeds.Thresholds(),
		Heartbeat:          cfg.Heartbeat,
		Dated:              dated,
	}
}

// fallbackRoster gives way to a plain list in Policy.Roster; see Policy.Members.
type fallbackRoster struct{ roster.Source }

func (fallbackRoster) IsFallback() {}

func readRosterOrNobody(cfg config.Config) *roster.Roster {
	file, err := roster.Open(cfg.SignersFile, cfg.StatedQuorum(), time.Now())
	if err != nil {
		// An empty list would be an open network, and nobody has the key of the zero address.
		return roster.Plain([]signing.Address{{}}, cfg.MinimumSignerCount)
	}
	return file.Current()
}

// checkSettings rejects settings under which the node would sign other prices than the program asked for. config.Load
// never returns those.
func (e *environment) checkSettings() error {
	switch term := e.policy.Members().At(e.now()); {
	case term.Quorum < 1 && !term.Open:
		return fmt.Errorf("%w: the roster has a quorum of %d, want at least 1: set Config.MinimumSignerCount, "+
			"or add a quorum= line to the roster", config.ErrInvalid, term.Quorum)
	case !slices.Contains([]source.Rule{"", source.First, source.Median}, e.cfg.PriceRule):
		return fmt.Errorf("%w: unknown price rule %q: set Config.PriceRule to first or median", config.ErrInvalid, e.cfg.PriceRule)
	case e.cfg.FeedsFile != "" && e.cfg.Feeds == nil:
		return fmt.Errorf("%w: the feeds file %s hasn't been read: call Config.ReadFeeds", config.ErrInvalid, e.cfg.FeedsFile)
	default:
		return nil
	}
}

// Address returns the node's signer address.
func (e *environment) Address() signing.Address { return e.key.Address() }

func (e *environment) currentTerm() roster.Term { return e.policy.At(e.now()) }

func (e *environment) currentRound() consensus.Round { return e.policy.RoundAt(e.now()) }

// roundAgo returns the current round minus d. It clamps at 1970, which is where a clock without a battery
// starts.
func (e *environment) roundAgo(d time.Duration) consensus.Round {
	running := e.currentRound()
	return running - min(running, consensus.Round(d/time.Second))
}

// namingHandler adds roster names to log records: node_name for this node, and KEY_name for each attribute
// that is a peer ID. It looks them up for every record, so that they follow a roster reload.
type namingHandler struct {
	slog.Handler
	self   signing.Address
	roster func() *roster.Roster
}

func (h namingHandler) Handle(ctx context.Context, r slog.Record) error {
	names := h.roster().Names()
	if len(names) == 0 {
		return h.Handler.Handle(ctx, r)
	}
	named := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	addName := func(key string, a signing.Address) {
		if name := names[a]; name != "" {
			named.AddAttrs(slog.String(key+"_name", name))
		}
	}
	addName("node", h.self)
	for attr := range r.Attrs {
		named.AddAttrs(attr)
		if id, isPeer := attr.Value.Any().(peer.ID); isPeer {
			address, _ := nodekey.PeerAddress(id) // zero if the peer has none
			addName(attr.Key, address)
		}
	}
	return h.Handler.Handle(ctx, named)
}

func (h namingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

func (h namingHandler) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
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
