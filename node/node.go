package node

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/store/writer"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/api/dashboard"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
	"github.com/gossip-price/gossip-price/node/repair/gaps"
)

// Parts holds a node's dependencies. Log and Now are required. Any other field that is nil is either derived
// from the settings or unused.
type Parts struct {
	// Log receives the node's log.
	Log *slog.Logger
	// Now is the wall clock. Tests skew it.
	Now func() time.Time
	// Source replaces the exchanges of GP_SOURCES.
	Source Source
	// Host replaces the libp2p host that the settings describe, for example with a simulated one. The node
	// closes it.
	Host *gossip.Host
	// Peers replaces discovery: the node dials these peers and runs no DHT. Large simulations use this.
	Peers []peer.AddrInfo
	// Prices replaces the database at GP_DATABASEURL. The caller closes it.
	Prices store.Prices
	// PairOrder overrides the order of GP_PAIRS, which is the order in which the status page and the API list
	// pairs.
	PairOrder []price.Pair
	// Metrics is where the node registers its metrics.
	Metrics prometheus.Registerer
	// Version is the program version reported in status heartbeats and on the status page.
	Version string
	// Observe is called for each Event, possibly from several goroutines concurrently. It must return quickly.
	Observe func(Event)
}

// Node is a gossip node. Its methods are safe for concurrent use.
type Node struct {
	environment
	stores
	memory
	link      *link
	announcer *announcer
	opened    *closer
	excused   atomic.Uint64 // a round; see excuseStart

	// Used to serve queries.
	listedPairs []price.Pair
	series      *store.Series

	// Each of these components runs in its own goroutine.
	observer    *observer
	signer      *signer
	keeper      *keeper
	writer      *writer.Writer
	syncer      *catchup.Syncer
	gaps        *gaps.Finder
	reconciler  *rosterReconciler
	heartbeater *heartbeater
	janitor     *janitor
	monitor     *monitor

	// The health checks and the status page read from the whole node, so they are created last.
	*health.Board
	page http.Handler
}

// New opens a gossip node's journal, database and libp2p host. Call Run to start the node. Errors wrap
// global.ErrInUse, global.ErrSchema, config.ErrInvalid if the roster has no quorum, or an error from the key file,
// the roster file, the journal, the database or libp2p.
func New(ctx context.Context, cfg config.Config, parts Parts) (*Node, error) {
	opened := newCloser(parts.Host)
	n, err := assemble(ctx, cfg, parts, opened)
	if err != nil {
		return nil, errors.Join(err, opened.closeAll())
	}
	n.excused.Store(uint64(excuseStart(ctx, n.environment, n.journal)))
	n.monitor = newMonitor(n.environment, n.link, n.members, n.completeSnapshot, parts.Metrics)
	n.Board = n.monitor.Board
	n.reportFitness(n.Ready())
	n.page = dashboard.New(n, parts.Version)
	n.metrics.Watch(n.Board, n.link.network)
	return n, nil
}

// assemble creates the components in dependency order.
func assemble(ctx context.Context, cfg config.Config, parts Parts, opened *closer) (*Node, error) {
	env, err := loadEnvironment(ctx, cfg, parts)
	if err != nil {
		return nil, err
	}
	if err := env.checkSettings(); err != nil {
		return nil, err
	}
	stores, err := openStores(ctx, env, parts.Prices, opened)
	if err != nil {
		return nil, err
	}
	memory, err := restoreMemory(ctx, env, stores, parts.Metrics)
	if err != nil {
		return nil, err
	}
	known, err := loadPeers(ctx, stores.journal)
	if err != nil {
		return nil, err
	}
	announcer := newAnnouncer(env, memory, parts.Observe)
	keeper := newKeeper(env, memory, stores, announcer)
	writer := writer.New(writer.Config{
		Policy:        env.policy,
		SettlePeriod:  cfg.SettlePeriod,
		FlushInterval: cfg.FlushInterval,
		Journal:       stores.journal,
		Prices:        stores.prices,
		Schedule:      memory.members,
		Now:           env.now,
		Log:           env.log,
		Stored:        announcer.announceStored,
	})

	direct := newDirectDelivery(env, memory.members)

	// Messages can arrive from this point on.
	link, err := joinNetwork(env, parts, opened, gossip.Config{
		Known:  append(known, parts.Peers...),
		Static: parts.Peers != nil,
		Topics: append(roundTopics(env, memory), heartbeatTopic(env, memory.members)),
		Serve:  []gossip.ServeConfig{syncService(env.policy, keeper), direct.service()},
	})
	if err != nil {
		return nil, err
	}
	syncer := newSyncer(env, memory, link, stores.journal, keeper)
	series := store.NewSeries(stores.prices, cfg.Network, store.PaceOf(&env.policy), env.now)
	source := openSource(ctx, env, memory, series, parts.Source, opened)
	heartbeater := newHeartbeater(env, memory, link, writer, direct, parts.Version)
	loadControl := newLoadControl(env, memory, link, syncer, heartbeater)
	return &Node{
		environment: env,
		stores:      stores,
		memory:      memory,
		link:        link,
		announcer:   announcer,
		opened:      opened,
		listedPairs: listPairs(cfg, parts.PairOrder),
		series:      series,
		observer:    newObserver(env, memory, link, source, loadControl, announcer),
		signer:      newSigner(env, memory, link, keeper, loadControl, announcer),
		keeper:      keeper,
		writer:      writer,
		syncer:      syncer,
		gaps:        newGapFinder(env, stores, syncer),
		reconciler:  newRosterReconciler(env, memory, stores.journal, keeper, syncer),
		heartbeater: heartbeater,
		janitor:     newJanitor(env, stores, link),
	}, nil
}

// syncService returns the service for peers' requests for certificates. It marks invalid ones, so that gossip penalizes
// their senders.
func syncService(policy consensus.Policy, k *keeper) gossip.ServeConfig {
	service := catchup.Service(policy, k.journal, k)
	serve := service.Handler
	service.Handler = func(ctx context.Context, id peer.ID, request []byte) ([]byte, error) {
		response, err := serve(ctx, id, request)
		return response, blameSender(err)
	}
	return service
}

func newSyncer(env environment, m memory, l *link, journal *store.Journal, k *keeper) *catchup.Syncer {
	since := m.restored
	if env.policy.DeviationThreshold > 0 { // the last price of a pair that was just added can be this old
		since = min(since, env.roundAgo(env.policy.Heartbeat))
	}
	return catchup.New(catchup.Config{
		Policy:       env.policy,
		Self:         env.Address(),
		HasBootstrap: len(env.cfg.BootstrapAddr) > 0,
		Since:        since,
		Peers:        l,
		Engine:       m.engine,
		Journal:      journal,
		Keeper:       k,
		Now:          env.now,
		Log:          env.log,
		Synced:       m.metrics.CountSync,
	})
}

func newGapFinder(env environment, s stores, peers *catchup.Syncer) *gaps.Finder {
	return gaps.New(gaps.Config{
		Policy:      env.policy,
		Archive:     env.cfg.Archive,
		Path:        filepath.Join(env.cfg.DataDir, env.cfg.Network+".gaps.json"),
		Journal:     s.journal,
		Prices:      s.prices,
		Now:         env.now,
		Log:         env.log,
		FirstSigned: peers.FirstSigned,
		Command:     func(since consensus.Round) string { return gaps.MirrorCommand(&env.cfg, since) },
	})
}

// Run runs the node until ctx is canceled. It then finishes in-flight work, stores the due prices if it is
// the writer for the current flush window, and closes everything. Any other prices stay pending in the
// journal. It returns nil after a clean shutdown, or the error that stopped the node.
func (n *Node) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { n.observer.Run(ctx) })
	running.Go(func() { n.signer.Run(ctx) })
	running.Go(func() { n.keeper.Run(ctx) })
	running.Go(func() { n.writer.Run(ctx) })
	running.Go(func() { n.syncer.Run(ctx) })
	running.Go(func() { n.gaps.Run(ctx) })
	running.Go(func() { n.reconciler.Run(ctx) })
	running.Go(func() { n.watchRoster(ctx, n.applyRoster) })
	running.Go(func() { n.heartbeater.Run(ctx) })
	running.Go(func() { n.janitor.Run(ctx) })
	running.Go(func() { n.monitor.Run(ctx, n.reportChanges) })
	running.Go(func() { n.confirmStart(ctx) })
	err := n.link.network.Run(ctx)
	running.Wait()
	return errors.Join(err, n.shutDown(context.WithoutCancel(ctx)))
}

// shutDown persists the components' remaining state and closes everything.
func (n *Node) shutDown(ctx context.Context) error {
	n.janitor.savePeers(ctx)
	_ = n.link.network.Close() // stops incoming messages; closeAll reports the error
	n.signer.step(ctx)         // the last messages may have completed certificates
	n.keeper.keepWaiting(ctx)
	n.log.Info("node stopped")
	return n.opened.closeAll()
}

// Host returns the node's libp2p host.
func (n *Node) Host() host.Host { return n.link.host }

// Page returns the status page's handler.
func (n *Node) Page() http.Handler { return n.page }

// closer closes a node's resources in reverse order of opening.
type closer struct {
	steps []func() error
}

// newCloser returns a closer that owns the given host, if it is not nil.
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
