// Package node is a whole gossip node: it observes prices, co-signs the answers of others and stores what a
// quorum signed.
//
// A price passes the observer, the signer, the keeper and the writer (in internal/writer). The syncer
// fetches what the node has missed. This file makes the parts, and runs them.
package node

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/dashboard"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/writer"
)

// Parts are what a node is made of besides its settings. Log and Now are needed. Other parts that are nil are
// made from the settings, or left out.
type Parts struct {
	// Log gets the node's log.
	Log *slog.Logger
	// Now is the wall clock. Tests skew it.
	Now func() time.Time
	// Source replaces the exchanges of GP_SOURCES.
	Source Source
	// Host replaces the host of the settings, for example by a simulated one. The node closes it.
	Host *gossip.Host
	// Peers replace discovery: they are dialled, and there is no DHT. Large simulations use this.
	Peers []peer.AddrInfo
	// Prices replaces the price store at GP_DATABASEURL. The caller closes it.
	Prices store.Prices
	// PairOrder replaces the order of GP_PAIRS, in which the page and the API list the pairs.
	PairOrder []price.Pair
	// Metrics takes the node's metrics.
	Metrics prometheus.Registerer
	// Version is the program's version, which heartbeats name.
	Version string
	// Observe is called with each Event, also by several goroutines at once. It must be quick.
	Observe func(Event)
}

// Node is a gossip node. Its methods are safe for concurrent use.
type Node struct {
	identity
	stores
	memory
	link      *link
	announcer *announcer
	opened    *closer

	// For readers.
	listedPairs []price.Pair
	series      *store.Series

	// Each of these parts runs in a goroutine of its own.
	observer    *observer
	signer      *signer
	keeper      *keeper
	writer      *writer.Writer
	syncer      *syncer
	reviewer    *reviewer
	heartbeater *heartbeater
	janitor     *janitor
	disk        *diskProbe

	// The checks and the page show the whole node, so they are made last.
	*health.Board
	page http.Handler
}

// New opens the stores and the host of a gossip node. The node does nothing before Run. Errors wrap
// global.ErrInUse, global.ErrSchema, or what the key file, the stores or libp2p return.
func New(ctx context.Context, cfg config.Config, parts Parts) (*Node, error) {
	opened := newCloser(parts.Host)
	n, err := assemble(ctx, cfg, parts, opened)
	if err != nil {
		return nil, errors.Join(err, opened.closeAll())
	}
	n.Board = newBoard(n.identity, n.snapshot, n.metrics)
	n.page = dashboard.New(n, parts.Version)
	n.registerReadings()
	return n, nil
}

// assemble makes each part from the parts above it.
func assemble(ctx context.Context, cfg config.Config, parts Parts, opened *closer) (*Node, error) {
	self, err := loadIdentity(cfg, parts)
	if err != nil {
		return nil, err
	}
	stores, err := openStores(ctx, self, parts.Prices, opened)
	if err != nil {
		return nil, err
	}
	memory, err := restoreMemory(ctx, self, stores.journal, parts.Metrics)
	if err != nil {
		return nil, err
	}
	known, err := loadPeers(ctx, stores.journal)
	if err != nil {
		return nil, err
	}
	announcer := newAnnouncer(self, memory, parts.Observe)
	keeper := newKeeper(self, memory, stores.journal, announcer)
	writer := writer.New(writer.Config{
		Policy:        self.policy,
		Self:          self.Address(),
		SettlePeriod:  cfg.SettlePeriod,
		FlushInterval: cfg.FlushInterval,
		Journal:       stores.journal,
		Prices:        stores.prices,
		Schedule:      memory.members,
		Now:           self.now,
		Log:           self.log,
		Stored:        announcer.announceStored,
	})

	// From here on messages arrive.
	link, err := joinNetwork(self, parts, memory.members, opened, gossip.Config{
		Known:  append(known, parts.Peers...),
		Static: parts.Peers != nil,
		Topics: append(roundTopics(self, memory), heartbeatTopic(self, memory.members, writer, announcer)),
		Serve:  []gossip.ServeConfig{syncService(self.policy, stores.journal)},
	})
	if err != nil {
		return nil, err
	}
	syncer := newSyncer(self, memory, link, stores.journal, keeper)
	source := openSource(self, memory, parts.Source, opened)
	return &Node{
		identity:    self,
		stores:      stores,
		memory:      memory,
		link:        link,
		announcer:   announcer,
		opened:      opened,
		listedPairs: listPairs(cfg, parts.PairOrder),
		series:      store.NewSeries(stores.prices, cfg.Network, store.PaceOf(&self.policy), self.now),
		observer:    newObserver(self, memory, link, source, syncer, announcer),
		signer:      newSigner(self, memory, link, keeper, announcer),
		keeper:      keeper,
		writer:      writer,
		syncer:      syncer,
		reviewer:    newReviewer(self, memory, stores.journal, keeper, syncer),
		heartbeater: newHeartbeater(self, memory, link, writer, parts.Version),
		janitor:     newJanitor(self, stores, link),
		disk:        newDiskProbe(self.cfg),
	}, nil
}

// Run runs the node until ctx ends, then finishes what has begun, writes what is due, and closes everything.
// It returns nil after a clean stop, and otherwise what made the node stop.
func (n *Node) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { n.observer.Run(ctx) })
	running.Go(func() { n.signer.Run(ctx) })
	running.Go(func() { n.keeper.Run(ctx) })
	running.Go(func() { n.writer.Run(ctx) })
	running.Go(func() { n.syncer.Run(ctx) })
	running.Go(func() { n.reviewer.Run(ctx) })
	running.Go(func() { n.watchRoster(ctx, n.applyRoster) })
	running.Go(func() { n.heartbeater.Run(ctx) })
	running.Go(func() { n.janitor.Run(ctx) })
	running.Go(func() { n.disk.Run(ctx) })
	running.Go(func() { logReadiness(ctx, n.Board, n.log) })
	err := n.link.network.Run(ctx)
	running.Wait()
	return errors.Join(err, n.shutDown(context.WithoutCancel(ctx)))
}

// shutDown saves what the parts have left, and closes everything.
func (n *Node) shutDown(ctx context.Context) error {
	n.janitor.savePeers(ctx)
	_ = n.link.network.Close() // no more messages arrive; closeAll returns the error
	n.signer.step(ctx)         // the last messages may have completed certificates
	n.keeper.keepWaiting(ctx)
	n.log.Info("node stopped")
	return n.opened.closeAll()
}

// Host returns the node's libp2p host.
func (n *Node) Host() host.Host { return n.link.host }

// Page returns the handler of the page for people.
func (n *Node) Page() http.Handler { return n.page }

// closer closes what a node has opened, the last thing first.
type closer struct {
	steps []func() error
}

// newCloser returns a closer that owns the host of Parts, if there is one.
func newCloser(given *gossip.Host) *closer {
	c := new(closer)
	if given != nil {
		c.add(given.Close)
	}
	return c
}

func (c *closer) add(step func() error) { c.steps = append(c.steps, step) }

func (c *closer) closeAll() (err error) {
	for _, step := range slices.Backward(c.steps) {
		err = errors.Join(err, step())
	}
	c.steps = nil
	return err
}
