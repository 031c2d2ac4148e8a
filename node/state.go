package node

import (
	"context"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/api/metrics"
	"github.com/gossip-price/gossip-price/node/internal/average"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/keep"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/repair/finality"
	"github.com/gossip-price/gossip-price/node/sign"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/sources"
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
	core          *sign.Core
	rosterChanged chan struct{} // capacity 1; wakes the reconciler
	members       *membership.Members
	history       *history.History
	averages      *average.Averages
	sources       *sources.Tracker
	guard         *guard
	feed          *api.Feed
	metrics       *metrics.Metrics
	restored      consensus.Round // the newest round in the journal at startup, or 0; never changes
}

// forget removes certificates that do not reach the quorum of a new roster.
func (m *memory) forget(list []*consensus.Certificate) {
	m.history.Forget(list)
	m.averages.Forget(list)
}

// Recorded reports whether the node's source or its history has recorded prices.
func (m *memory) Recorded() bool { return m.guard.isTrial.Load() || m.sources.Latest().Recorded }

// knowsOfPrice reports whether the node has ever seen a signed price.
func (m *memory) knowsOfPrice() bool { return m.restored != 0 || len(m.history.LastRounds()) > 0 }

// openStores opens the journal and, if prices is nil, the database.
func openStores(ctx context.Context, env environment.Env, prices store.Prices, opened *closer) (stores, error) {
	journal, err := store.OpenJournal(ctx, env.Config.JournalPath(), env.Config.Network, env.Log)
	if err != nil {
		return stores{}, err
	}
	opened.add(journal.Close)
	attestations := openAttestations(env, opened)
	earlier, err := store.LoadEarlierLists(ctx, journal, &env.Policy, env.CurrentRound())
	if err != nil {
		env.Log.Warn("failed to record member list", "err", err) // not fatal, so a node can start on a full disk
	}
	if prices == nil {
		prices, err = store.Open(ctx, env.Config.StoreURL())
		if err != nil {
			return stores{}, err
		}
		opened.add(prices.Close)
	}
	return stores{journal: journal, prices: prices, earlier: earlier, attestations: attestations}, nil
}

// openAttestations opens the record of the node's unsettled attestations, and saves it when the node closes.
func openAttestations(env environment.Env, opened *closer) *finality.Record {
	record := finality.Open(env.Policy, filepath.Join(env.Config.DataDir, env.Config.Network+".unsettled.json"), env.Now)
	opened.add(func() error {
		if err := record.Save(); err != nil {
			env.Log.Debug("the next run will count earlier rounds as unsettled", "err", err) // as after a crash
		}
		return nil
	})
	return record
}

// restoreMemory creates the in-memory state and seeds it with the journal's latest certificates.
func restoreMemory(ctx context.Context, env environment.Env, s stores, registerer prometheus.Registerer) (memory, error) {
	others := membership.New(env.Policy, env.Address())
	env.Policy.OtherLimits = others.OtherLimits
	m := memory{
		core:          sign.NewCore(env),
		rosterChanged: make(chan struct{}, 1),
		members:       others,
		history:       history.NewWithClock(env.Policy, env.Address(), env.Now),
		sources:       sources.NewTracker(env.Policy),
	}
	restored, newest, err := keep.Restore(ctx, env, s.journal, s.attestations, m.core.Engine)
	if err != nil {
		return memory{}, err
	}
	for _, kept := range restored {
		m.history.Certified([]*consensus.Certificate{kept.Certificate})
		m.history.Stored(history.StoredPrices(kept))
	}
	m.guard = &guard{stores: s, env: env, isNew: newest == 0, stop: func(error) {}}
	if err := m.guard.open(ctx); err != nil {
		return memory{}, err
	}
	cadences, err := keep.RecordCadence(ctx, env, s.journal, newest)
	if err != nil {
		env.Log.Warn("failed to record round length", "err", err) // not fatal, so a node can start on a full disk
	}
	m.restored, m.averages = newest, average.New(env, cadences)
	m.feed, m.metrics = api.NewFeed(env.Now(), m.Recorded), newMetrics(env, registerer)
	return m, nil
}

// newMetrics creates the node's metrics. r may be nil.
func newMetrics(env environment.Env, r prometheus.Registerer) *metrics.Metrics {
	if r != nil {
		nodekey.Register(env.Key, r)
	}
	return metrics.New(metrics.Config{
		Settings:   env.Config,
		Policy:     env.Policy,
		Self:       env.Address(),
		Now:        env.Now,
		Registerer: r,
	})
}
