package node

import (
	"context"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/internal/copies"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/internal/past"
	"github.com/gossip-price/gossip-price/node/members"
)

// stores are what a node has on disk, or in a database.
type stores struct {
	journal *store.Journal
	prices  store.Prices
	earlier past.Lists
}

// memory is what the parts of a node share in memory. Each field is safe for concurrent use.
type memory struct {
	engine        *consensus.Engine
	engineChanged chan struct{} // of capacity 1; wakes the signer
	mustReview    chan struct{} // of capacity 1; wakes the reviewer
	gauge         *load.Gauge
	copies        *copies.Gate
	members       *members.Members
	history       *history.History
	lastFetch     *fetchStatus
	feed          *api.Feed
	metrics       *metrics
}

const (
	// maxRestored bounds the newest certificates that a node reads when it starts.
	maxRestored = 32
	// maxRivals bounds the certificates or rows that are read for one round. More than one is rare.
	maxRivals = 16
)

// openStores opens the journal, and the price store unless one is given.
func openStores(ctx context.Context, self identity, prices store.Prices, opened *closer) (stores, error) {
	journal, err := store.OpenJournal(ctx, self.cfg.JournalPath(), self.cfg.Network, self.log)
	if err != nil {
		return stores{}, err
	}
	opened.add(journal.Close)
	earlier, err := past.Load(ctx, journal, &self.policy, self.runningRound())
	if err != nil {
		self.log.Warn("remember members", "err", err) // a node starts with a full disk too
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

// restoreMemory returns a memory that knows the journal's last certificates.
func restoreMemory(
	ctx context.Context, self identity, journal *store.Journal, registerer prometheus.Registerer,
) (memory, error) {
	last, err := lastCertificates(ctx, self, journal)
	if err != nil {
		return memory{}, err
	}
	lastFetch := &fetchStatus{log: self.log, madeUp: map[price.Pair]bool{}}
	engineChanged := make(chan struct{}, 1)
	m := memory{
		engine:        consensus.NewEngine(self.policy, self.key),
		engineChanged: engineChanged,
		mustReview:    make(chan struct{}, 1),
		gauge:         new(load.Gauge),
		copies:        copies.NewGate(self.policy.Stage(), engineChanged),
		members:       members.New(self.policy, self.Address()),
		history:       history.NewWithClock(self.policy, self.Address(), self.now),
		lastFetch:     lastFetch,
		feed:          api.NewFeed(self.now(), lastFetch.isReplay),
		metrics:       newMetrics(self, registerer),
	}
	for _, kept := range last {
		if !past.StillCounts(&self.policy, kept.Certificate) {
			continue
		}
		m.engine.Certified(kept.Certificate)
		m.history.Certified([]*consensus.Certificate{kept.Certificate})
		m.history.Stored(storedPrices(kept))
	}
	return m, nil
}

// lastCertificates returns the newest certificates, and after them the last one of each pair: with
// GP_DEVIATIONTHRESHOLD that one may be as old as GP_HEARTBEAT. In both groups the oldest comes first.
func lastCertificates(ctx context.Context, self identity, journal *store.Journal) ([]store.Kept, error) {
	list, err := journal.Certificates(ctx, 0, self.runningRound(), maxRestored)
	if err != nil {
		return nil, err
	}
	slices.Reverse(list)
	entries, err := journal.Index(ctx, self.roundAgo(self.policy.Heartbeat), self.runningRound())
	if err != nil {
		return nil, err
	}
	for _, round := range lastRoundsOfPairs(entries) {
		ofRound, err := journal.Certificates(ctx, round, round, maxRivals)
		if err != nil {
			return nil, err
		}
		slices.Reverse(ofRound)
		list = append(list, ofRound...)
	}
	return list, nil
}

// lastRoundsOfPairs returns the rounds that are the last one of some pair, ascending.
func lastRoundsOfPairs(entries []store.Entry) []consensus.Round {
	last := map[price.Pair]consensus.Round{}
	for _, entry := range entries {
		for _, pair := range entry.Pairs {
			last[pair] = entry.Round
		}
	}
	return slices.Compact(slices.Sorted(maps.Values(last)))
}

// storedPrices returns those prices of a certificate that are in the price store.
func storedPrices(kept store.Kept) []history.StoredPrice {
	prices := make([]history.StoredPrice, len(kept.Stored))
	for i, pair := range kept.Stored {
		prices[i] = history.StoredPrice{Round: kept.Round, Pair: pair, Row: kept.Rows[pair]}
	}
	return prices
}
