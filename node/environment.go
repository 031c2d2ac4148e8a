package node

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

func loadEnvironment(ctx context.Context, cfg config.Config, parts Parts) (environment.Env, error) {
	key, err := nodekey.Load(ctx, cfg, parts.Log)
	if err != nil {
		return environment.Env{}, err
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
			return environment.Env{}, err
		}
		policy.Dated = rosterFile
	}
	log := slog.New(namingHandler{Handler: parts.Log.Handler(), self: key.Address(), roster: policy.Members})
	return environment.Env{
		Config:     cfg,
		Policy:     policy,
		RosterFile: rosterFile,
		Key:        key,
		Now:        parts.Now,
		Log:        log.With("node", key.Address().Short(), "network", cfg.Network),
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
		Thresholds:         thresholds(cfg),
		Heartbeat:          cfg.Heartbeat,
		Dated:              dated,
	}
}

// thresholds returns the pairs' own deviation thresholds. A pair that is averaged is signed in every round, because
// otherwise nothing would tell an outage from a quiet market.
func thresholds(cfg config.Config) map[price.Pair]uint64 {
	own := map[price.Pair]uint64{}
	maps.Copy(own, cfg.Feeds.Thresholds())
	for _, average := range cfg.Feeds.Averages(cfg.Pairs) {
		own[average.Of] = 0
	}
	return own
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
func checkSettings(e environment.Env) error {
	switch term := e.Policy.Members().At(e.Now()); {
	case term.Quorum < 1 && !term.Open:
		return fmt.Errorf("%w: the roster has a quorum of %d, want at least 1: set Config.MinimumSignerCount, "+
			"or add a quorum= line to the roster", config.ErrInvalid, term.Quorum)
	case !slices.Contains([]source.Rule{"", source.First, source.Median}, e.Config.PriceRule):
		return fmt.Errorf("%w: unknown price rule %q: set Config.PriceRule to first or median", config.ErrInvalid, e.Config.PriceRule)
	case e.Config.FeedsFile != "" && e.Config.Feeds == nil:
		return fmt.Errorf("%w: the feeds file %s hasn't been read: call Config.ReadFeeds", config.ErrInvalid, e.Config.FeedsFile)
	default:
		return nil
	}
}
