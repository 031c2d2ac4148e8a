package keep

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// maxRestored is the number of recent certificates that a node loads at startup.
const maxRestored = 32

// Restore seeds the engine with the journal's latest certificates and the state of the attestation record. It returns
// the certificates that still have their quorum. newest is the newest round in the journal, or 0.
func Restore(
	ctx context.Context, env environment.Env, journal *store.Journal, record *finality.Record, engine *consensus.Engine,
) (restored []store.Kept, newest consensus.Round, err error) {
	last, err := lastCertificates(ctx, env, journal)
	if err != nil {
		return nil, 0, err
	}
	engine.SetUnrecorded(record.Statement(nil).LastUnrecorded(), record.IsNew() && len(last) > 0)
	for _, kept := range last {
		newest = max(newest, kept.Round)
		if store.StillCounts(&env.Policy, kept.Certificate) {
			engine.Certified(kept.Certificate)
			restored = append(restored, kept)
		}
	}
	return restored, newest, nil
}

// lastCertificates returns the newest certificates, followed by the latest certificate of each pair. Each
// group is ordered oldest first.
func lastCertificates(ctx context.Context, env environment.Env, journal *store.Journal) ([]store.Kept, error) {
	list, err := journal.Certificates(ctx, 0, catchup.LastSecond(env.CurrentRound(), env.Policy.Interval), maxRestored)
	if err != nil {
		return nil, err
	}
	slices.Reverse(list)
	rounds, err := lastRoundsOfPairs(ctx, env, journal)
	if err != nil {
		return nil, err
	}
	for _, round := range rounds {
		ofRound, err := journal.Certificates(ctx, round, round, store.MaxPerRound)
		if err != nil {
			return nil, err
		}
		slices.Reverse(ofRound)
		list = append(list, ofRound...)
	}
	return list, nil
}

// lastRoundsOfPairs returns the latest round of each pair in GP_PAIRS, sorted and deduplicated. A quiet pair's round
// can be as old as GP_HEARTBEAT, and a halted pair's several days old. A normal start finds all in the last 100 rounds.
func lastRoundsOfPairs(ctx context.Context, env environment.Env, journal *store.Journal) ([]consensus.Round, error) {
	maxAge, until := env.Policy.Heartbeat, catchup.LastSecond(env.CurrentRound(), env.Policy.Interval)
	if env.Config.Feeds != nil {
		maxAge = min(env.Config.Archive, 7*24*time.Hour)
	}
	last := map[price.Pair]consensus.Round{}
	note := func(entries []store.Entry, err error) error {
		for _, entry := range entries {
			for _, pair := range entry.Pairs {
				if _, isConfigured := slices.BinarySearch(env.Policy.Pairs, pair); isConfigured {
					last[pair] = max(last[pair], entry.Round)
				}
			}
		}
		return err
	}
	err := note(journal.Index(ctx, env.RoundAgo(min(100*env.Policy.Interval, maxAge)), until))
	for _, age := range slices.Compact([]time.Duration{env.Policy.Heartbeat, maxAge}) {
		if err == nil && len(last) < len(env.Policy.Pairs) {
			err = note(journal.LastOfEachScope(ctx, env.RoundAgo(age), until))
		}
	}
	return slices.Compact(slices.Sorted(maps.Values(last))), err
}
