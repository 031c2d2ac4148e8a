package node

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/api/metrics"
	"github.com/gossip-price/gossip-price/node/internal/forwarding"
	"github.com/gossip-price/gossip-price/node/internal/load"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
	"github.com/gossip-price/gossip-price/node/repair/finality"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// stores holds a node's persistent state.
type stores struct {
	journal      *store.Journal
	prices       store.Prices
	earlier      store.EarlierLists
	attestations *finality.Record
}

// memory is the in-memory state that a node's components share. Each field is safe for concurrent use.
type memory struct {
	engine        *consensus.Engine
	renewal       *finality.Renewal
	engineChanged chan struct{} // capacity 1; wakes the signer
	rosterChanged chan struct{} // capacity 1; wakes the reconciler
	gauge         *load.Gauge
	forwarding    *forwarding.Gate
	members       *members.Members
	history       *history.History
	lastFetch     *fetchStatus
	feed          *api.Feed
	metrics       *metrics.Metrics
	restored      consensus.Round // the newest round in the journal at startup, or 0; never changes
}

const (
	// maxRestored is the number of recent certificates that a node loads at startup.
	maxRestored = 32
	// maxPerRound limits the certificates or rows read for one round. More than one is rare.
	maxPerRound = 16
)

// openStores opens the journal and, if prices is nil, the database.
func openStores(ctx context.Context, env environment, prices store.Prices, opened *closer) (stores, error) {
	journal, err := store.OpenJournal(ctx, env.cfg.JournalPath(), env.cfg.Network, env.log)
	if err != nil {
		return stores{}, err
	}
	opened.add(journal.Close)
	attestations := openAttestations(env, opened)
	earlier, err := store.LoadEarlierLists(ctx, journal, &env.policy, env.currentRound())
	if err != nil {
		env.log.Warn("failed to record member list", "err", err) // not fatal, so a node can start on a full disk
	}
	if prices == nil {
		prices, err = store.Open(ctx, env.cfg.StoreURL())
		if err != nil {
			return stores{}, err
		}
		opened.add(prices.Close)
	}
	return stores{journal: journal, prices: prices, earlier: earlier, attestations: attestations}, nil
}

// openAttestations opens the record of the node's unsettled attestations, and saves it when the node closes.
func openAttestations(env environment, opened *closer) *finality.Record {
	record := finality.Open(env.policy, filepath.Join(env.cfg.DataDir, env.cfg.Network+".unsettled.json"), env.now)
	opened.add(func() error {
		if err := record.Save(); err != nil {
			env.log.Debug("the next run will count earlier rounds as unsettled", "err", err) // as after a crash
		}
		return nil
	})
	return record
}

// restoreMemory creates the in-memory state and seeds it with the journal's latest certificates.
func restoreMemory(ctx context.Context, env environment, s stores, registerer prometheus.Registerer) (memory, error) {
	last, err := lastCertificates(ctx, env, s.journal)
	if err != nil {
		return memory{}, err
	}
	lastFetch := &fetchStatus{log: env.log, synthetic: map[price.Pair]bool{}}
	engineChanged := make(chan struct{}, 1)
	m := memory{
		engine:        consensus.NewEngine(env.policy, env.key),
		engineChanged: engineChanged,
		rosterChanged: make(chan struct{}, 1),
		gauge:         new(load.Gauge),
		forwarding:    forwarding.NewGate(env.policy.Stage(), engineChanged),
		members:       members.New(env.policy, env.Address()),
		history:       history.NewWithClock(env.policy, env.Address(), env.now),
		lastFetch:     lastFetch,
		feed:          api.NewFeed(env.now(), lastFetch.isReplay),
		metrics:       newMetrics(env, registerer),
	}
	var certificates []*consensus.Certificate
	for _, kept := range last {
		m.restored = max(m.restored, kept.Round)
		if !store.StillCounts(&env.policy, kept.Certificate) {
			continue
		}
		m.engine.Certified(kept.Certificate)
		m.history.Certified([]*consensus.Certificate{kept.Certificate})
		m.history.Stored(storedPrices(kept))
		certificates = append(certificates, kept.Certificate)
	}
	m.renewal = finality.NewRenewal(m.engine, env.Address(), s.attestations, certificates)
	return m, nil
}

// newMetrics creates the node's metrics. r may be nil.
func newMetrics(env environment, r prometheus.Registerer) *metrics.Metrics {
	if r != nil {
		nodekey.Register(env.key, r)
	}
	return metrics.New(metrics.Config{
		Settings:   env.cfg,
		Policy:     env.policy,
		Self:       env.Address(),
		Now:        env.now,
		Registerer: r,
	})
}

// lastCertificates returns the newest certificates, followed by the latest certificate of each pair. Each
// group is ordered oldest first.
func lastCertificates(ctx context.Context, env environment, journal *store.Journal) ([]store.Kept, error) {
	list, err := journal.Certificates(ctx, 0, catchup.LastSecond(env.currentRound(), env.policy.Interval), maxRestored)
	if err != nil {
		return nil, err
	}
	slices.Reverse(list)
	rounds, err := lastRoundsOfPairs(ctx, env, journal)
	if err != nil {
		return nil, err
	}
	for _, round := range rounds {
		ofRound, err := journal.Certificates(ctx, round, round, maxPerRound)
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
func lastRoundsOfPairs(ctx context.Context, env environment, journal *store.Journal) ([]consensus.Round, error) {
	maxAge, until := env.policy.Heartbeat, catchup.LastSecond(env.currentRound(), env.policy.Interval)
	if env.cfg.Feeds != nil {
		maxAge = min(env.cfg.Archive, 7*24*time.Hour)
	}
	last := map[price.Pair]consensus.Round{}
	note := func(entries []store.Entry, err error) error {
		for _, entry := range entries {
			for _, pair := range entry.Pairs {
				if _, isConfigured := slices.BinarySearch(env.policy.Pairs, pair); isConfigured {
					last[pair] = max(last[pair], entry.Round)
				}
			}
		}
		return err
	}
	err := note(journal.Index(ctx, env.roundAgo(min(100*env.policy.Interval, maxAge)), until))
	for _, age := range slices.Compact([]time.Duration{env.policy.Heartbeat, maxAge}) {
		if err == nil && len(last) < len(env.policy.Pairs) {
			err = note(journal.LastOfEachScope(ctx, env.roundAgo(age), until))
		}
	}
	return slices.Compact(slices.Sorted(maps.Values(last))), err
}

// storedPrices returns the prices in a certificate that are already in the database.
func storedPrices(kept store.Kept) []history.StoredPrice {
	prices := make([]history.StoredPrice, len(kept.Stored))
	for i, pair := range kept.Stored {
		prices[i] = history.StoredPrice{Round: kept.Round, Pair: pair, Row: kept.Rows[pair]}
	}
	return prices
}
