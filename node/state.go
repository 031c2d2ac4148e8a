package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/internal/catchup"
	"github.com/gossip-price/gossip-price/node/internal/copies"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/internal/metrics"
	"github.com/gossip-price/gossip-price/node/internal/past"
	"github.com/gossip-price/gossip-price/node/internal/remotekey"
	"github.com/gossip-price/gossip-price/node/members"
)

// stores holds a node's persistent state.
type stores struct {
	journal *store.Journal
	prices  store.Prices
	earlier past.Lists
}

// memory is the in-memory state that a node's components share. Each field is safe for concurrent use.
type memory struct {
	engine        *consensus.Engine
	engineChanged chan struct{} // capacity 1; wakes the signer
	rosterChanged chan struct{} // capacity 1; wakes the reviewer
	gauge         *load.Gauge
	copies        *copies.Gate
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
func openStores(ctx context.Context, self identity, prices store.Prices, opened *closer) (stores, error) {
	journal, err := store.OpenJournal(ctx, self.cfg.JournalPath(), self.cfg.Network, self.log)
	if err != nil {
		return stores{}, err
	}
	opened.add(journal.Close)
	earlier, err := past.Load(ctx, journal, &self.policy, self.currentRound())
	if err != nil {
		self.log.Warn("failed to record member list", "err", err) // not fatal, so a node can start on a full disk
	}
	if prices == nil {
		prices, err = store.Open(ctx, self.cfg.StoreURL())
		if err != nil {
			return stores{}, err
		}
		opened.add(prices.Close)
	}
	return stores{journal: journal, prices: prices, earlier: earlier}, nil
}

// restoreMemory creates the in-memory state and seeds it with the journal's latest certificates.
func restoreMemory(
	ctx context.Context, self identity, journal *store.Journal, registerer prometheus.Registerer,
) (memory, error) {
	last, err := lastCertificates(ctx, self, journal)
	if err != nil {
		return memory{}, err
	}
	lastFetch := &fetchStatus{log: self.log, synthetic: map[price.Pair]bool{}}
	engineChanged := make(chan struct{}, 1)
	m := memory{
		engine:        consensus.NewEngine(self.policy, self.key),
		engineChanged: engineChanged,
		rosterChanged: make(chan struct{}, 1),
		gauge:         new(load.Gauge),
		copies:        copies.NewGate(self.policy.Stage(), engineChanged),
		members:       members.New(self.policy, self.Address()),
		history:       history.NewWithClock(self.policy, self.Address(), self.now),
		lastFetch:     lastFetch,
		feed:          api.NewFeed(self.now(), lastFetch.isReplay),
		metrics:       newMetrics(self, registerer),
	}
	for _, kept := range last {
		m.restored = max(m.restored, kept.Round)
		if !past.StillCounts(&self.policy, kept.Certificate) {
			continue
		}
		m.engine.Certified(kept.Certificate)
		m.history.Certified([]*consensus.Certificate{kept.Certificate})
		m.history.Stored(storedPrices(kept))
	}
	return m, nil
}

// newMetrics creates the node's metrics. r may be nil.
func newMetrics(self identity, r prometheus.Registerer) *metrics.Metrics {
	if r != nil {
		remotekey.Register(self.key, r)
	}
	return metrics.New(metrics.Config{
		Settings:   self.cfg,
		Policy:     self.policy,
		Self:       self.Address(),
		Now:        self.now,
		Registerer: r,
	})
}

// lastCertificates returns the newest certificates, followed by the latest certificate of each pair. Each
// group is ordered oldest first.
func lastCertificates(ctx context.Context, self identity, journal *store.Journal) ([]store.Kept, error) {
	list, err := journal.Certificates(ctx, 0, catchup.LastSecond(self.currentRound(), self.policy.Interval), maxRestored)
	if err != nil {
		return nil, err
	}
	slices.Reverse(list)
	rounds, err := lastRoundsOfPairs(ctx, self, journal)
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
func lastRoundsOfPairs(ctx context.Context, self identity, journal *store.Journal) ([]consensus.Round, error) {
	maxAge, until := self.policy.Heartbeat, catchup.LastSecond(self.currentRound(), self.policy.Interval)
	if self.cfg.Feeds != nil {
		maxAge = min(self.cfg.Archive, 7*24*time.Hour)
	}
	last := map[price.Pair]consensus.Round{}
	note := func(entries []store.Entry, err error) error {
		for _, entry := range entries {
			for _, pair := range entry.Pairs {
				if _, isConfigured := slices.BinarySearch(self.policy.Pairs, pair); isConfigured {
					last[pair] = max(last[pair], entry.Round)
				}
			}
		}
		return err
	}
	err := note(journal.Index(ctx, self.roundAgo(min(100*self.policy.Interval, maxAge)), until))
	for _, age := range slices.Compact([]time.Duration{self.policy.Heartbeat, maxAge}) {
		if err == nil && len(last) < len(self.policy.Pairs) {
			err = note(journal.LastOfEachScope(ctx, self.roundAgo(age), until))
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
