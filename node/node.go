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

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/heartbeat"
	"github.com/gossip-price/gossip-price/node/keep"
	"github.com/gossip-price/gossip-price/node/link"
	"github.com/gossip-price/gossip-price/node/monitor"
	"github.com/gossip-price/gossip-price/node/query"
	"github.com/gossip-price/gossip-price/node/repair"
	"github.com/gossip-price/gossip-price/node/sign"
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
	// ExampleRoster is the absolute path of a roster file for the status page's examples. The page shows it to anyone.
	ExampleRoster string
	// Observe is called for each Event, possibly from several goroutines concurrently. It must return quickly.
	Observe func(Event)
}

// EventKind identifies the type of an Event.
type EventKind string

// Event kinds. Each comment lists the Event fields that are set.
const (
	Observed  EventKind = "observed"  // the node fetched its prices: Attempt, Quotes
	Certified EventKind = "certified" // a certificate was written to the journal: Certificate
	Stored    EventKind = "stored"    // the node saw the rows in the database: Rows
)

// Event reports a node's progress to devnets and tests.
type Event struct {
	Kind        EventKind
	Attempt     consensus.Attempt
	Quotes      []price.Quote
	Certificate *consensus.Certificate
	Rows        []consensus.Row
}

// Node is a gossip node. Its methods are safe for concurrent use.
type Node struct {
	*query.Reader
	*health.Board
	memory
	link   *link.Link
	opened *closer

	// Used to serve requests.
	listedPairs []price.Pair
	inputs      price.Inputs
	series      *store.Series
	page        http.Handler

	// Each of these runs in its own goroutine, as do the Reader's writer, syncer and gap finder.
	observer   *sign.Observer
	signer     *sign.Signer
	keeper     *keep.Keeper
	loader     *keep.AverageLoader
	janitor    *keep.Janitor
	reconciler *repair.Reconciler
	heartbeats *heartbeat.Sender
	facts      *monitor.Node
	monitor    *monitor.Monitor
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
	return n, nil
}

// Run runs the node until ctx is canceled. It then finishes in-flight work, stores the due prices if it is
// the writer for the current flush window, and closes everything. Any other prices stay pending in the
// journal. It returns nil after a clean shutdown, or the error that stopped the node.
func (n *Node) Run(ctx context.Context) error {
	ctx, n.guard.stop = context.WithCancelCause(ctx)
	defer n.guard.stop(nil)
	var running sync.WaitGroup
	running.Go(func() { n.observer.Run(ctx) })
	running.Go(func() { n.signer.Run(ctx) })
	running.Go(func() { n.keeper.Run(ctx) })
	running.Go(func() { n.loader.Run(ctx) })
	running.Go(func() { n.Writer.Run(ctx) })
	running.Go(func() { n.janitor.Run(ctx) })
	running.Go(func() { n.Syncer.Run(ctx) })
	running.Go(func() { n.Gaps.Run(ctx) })
	running.Go(func() { n.reconciler.Run(ctx) })
	running.Go(func() { n.WatchRoster(ctx, n.applyRoster) })
	running.Go(func() { n.heartbeats.Run(ctx) })
	running.Go(func() { n.monitor.Run(ctx, n.reportChanges) })
	running.Go(func() { n.facts.ConfirmStart(ctx) })
	err := n.link.Network.Run(ctx)
	running.Wait()
	if errors.Is(context.Cause(ctx), errTrial) {
		err = errors.Join(err, errTrial)
	}
	return errors.Join(err, n.shutDown(context.WithoutCancel(ctx)))
}

// applyRoster notifies the node's parts that the roster file has changed.
func (n *Node) applyRoster() {
	n.link.Network.Search() // look for newly admitted members
	n.metrics.LabelMembers(n.Env.Policy.Admitted(n.Now()))
	n.heartbeats.SendSoon()
	global.Notify(n.rosterChanged)
}

// reportChanges sends a status heartbeat if the other members must know of a change before the next one is due.
func (n *Node) reportChanges(failing []health.Check) {
	n.heartbeats.SetBlockedBy(monitor.BlockedBy(failing, n.observer.HasTestedSources()))
	n.heartbeats.CheckHearing(n.link.Connected())
}

// shutDown persists the parts' remaining state and closes everything.
func (n *Node) shutDown(ctx context.Context) error {
	n.janitor.SavePeers(ctx)
	_ = n.link.Network.Close() // stops incoming messages; closeAll reports the error
	n.signer.Step(ctx)         // the last messages may have completed certificates
	n.keeper.KeepWaiting(ctx)
	n.Log.Info("node stopped")
	return n.opened.closeAll()
}

// Host returns the node's libp2p host.
func (n *Node) Host() host.Host { return n.link.Host }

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
