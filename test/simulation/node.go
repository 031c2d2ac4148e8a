package simulation

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/fetch"
)

// Node is a simulated member. Its key, data directory and events are kept across restarts.
type Node struct {
	*node.Node              // the running instance, or the most recent one
	Number     int          // index in Network.Nodes
	Behaviour  Behaviour    // set it before starting the node
	Ahead      atomic.Int64 // clock offset, in nanoseconds
	Late       atomic.Bool  // simulates a hung source: prices arrive only at the fetch deadline
	PerPrice   atomic.Int64 // simulated processing time per observed price, in nanoseconds
	Metrics    *prometheus.Registry
	// Overrides edit the network's settings for this node, each time it starts.
	Overrides []func(*config.Config)
	// Claims edits each status heartbeat of a faulty node.
	Claims func(*wire.Status)
	// MoveKey, if set, returns the remote key that the node signs with instead of its local one.
	MoveKey func(local signing.Key) (signing.Key, error)
	// DatabaseDown makes the node's statements fail. DatabaseDiscards makes its inserts succeed without effect.
	DatabaseDown, DatabaseDiscards atomic.Bool

	network    *Network
	key        signing.Key
	database   store.Prices                     // nil if the node uses the shared one
	rosterFile string                           // if empty, the node uses Settings.Signers
	policy     atomic.Pointer[consensus.Policy] // policy at the most recent start
	stop       func() error                     // nil while the node isn't running

	mu     sync.Mutex // guards events
	events []node.Event
}

// Folder returns the node's data directory.
func (n *Node) Folder() string { return filepath.Join(n.network.dir, fmt.Sprint("node", n.Number)) }

// Now returns the current time on the node's clock.
func (n *Node) Now() time.Time { return time.Now().Add(time.Duration(n.Ahead.Load())) }

// Start starts the node with its existing data directory. It does nothing if the node is running or Dead.
func (n *Node) Start() {
	w := n.network
	w.T.Helper()
	if n.stop != nil || n.Behaviour == Dead {
		return
	}
	if n.Behaviour != Honest {
		n.stop = w.startFaulty(n)
		return
	}
	settings := w.Settings
	settings.PrivateKey, settings.DataDir = n.key, n.Folder()
	log := slog.New(slog.NewTextHandler(w.T.Output(), &slog.HandlerOptions{Level: w.Log})).With("number", n.Number)
	settings.Roster = nil
	settings.SignersFile = n.rosterFile
	for _, override := range n.Overrides {
		override(&settings)
	}
	n.Metrics = prometheus.NewRegistry()
	parts := node.Parts{
		Log: log, Now: n.Now, Source: &feed{n}, Host: w.newHost(n.Number, n.key, n.admission()),
		Prices: cmp.Or(n.database, w.shared), Version: "simulated", Observe: n.observe, Metrics: n.Metrics,
	}
	if !w.PlainDatabase {
		parts.Prices = countingStore{parts.Prices, n, &w.Statements, w.StoreLatency}
	}
	if w.Choose != nil {
		w.Choose(n.Number, &settings)
		parts.Source = nil
	}
	if w.Exchanges != nil {
		c := fetch.Market(settings, n.Now, nil).Config
		c.Transport = w.Exchanges
		parts.Source = source.New(c)
	}
	if w.Discovery {
		settings.BootstrapAddr = w.peers(func(number int) bool { return number == 0 })
	} else {
		parts.Peers = w.peers(nil)
	}
	var err error
	if n.MoveKey != nil {
		settings.PrivateKey, err = n.MoveKey(n.key)
		w.check(err)
	}
	n.Node, err = node.New(w.T.Context(), settings, parts)
	w.check(err)
	n.policy.Store(new(n.Policy()))
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error, 1)
	go func() { stopped <- n.Run(ctx) }()
	n.stop = func() error { cancel(); return <-stopped }
}

// Running reports whether the node has been started, and not stopped since.
func (n *Node) Running() bool { return n.stop != nil }

// Clone returns a stopped node that has the same key, but its own address and data directory. The caller must
// stop it.
func (n *Node) Clone() *Node {
	return &Node{Number: len(n.network.Nodes), network: n.network, key: n.key}
}

// CopyDatabase gives the node its own database. It starts as a copy of the shared one, including its ID.
func (n *Node) CopyDatabase() {
	w, path := n.network, n.Folder()+"-prices.db"
	w.T.Helper()
	shared, err := sql.Open("sqlite", filepath.Join(w.dir, "prices.db"))
	w.check(err)
	_, err = shared.ExecContext(w.T.Context(), "VACUUM INTO ?", path)
	w.check(errors.Join(err, shared.Close()))
	n.openDatabase(path)
}

// UseOwnDatabase gives the node a new database.
func (n *Node) UseOwnDatabase() { n.openDatabase(n.Folder() + "-prices.db") }

func (n *Node) openDatabase(path string) {
	var err error
	n.database, err = store.Open(n.network.T.Context(), "sqlite:"+path)
	n.network.check(err)
	n.network.T.Cleanup(func() { _ = n.database.Close() })
}

// Rows returns all rows in the node's database, newest round first.
func (n *Node) Rows() []consensus.Row { return n.network.rowsOf(cmp.Or(n.database, n.network.shared)) }

// Stop stops the node if it is running, and waits for it to exit.
func (n *Node) Stop() {
	if n.stop == nil {
		return
	}
	if err := n.stop(); err != nil {
		n.network.T.Errorf("node %d: %v", n.Number, err)
	}
	n.stop = nil
}

func (n *Node) observe(e node.Event) {
	if work := n.PerPrice.Load() * int64(len(e.Quotes)); work > 0 {
		<-time.After(time.Duration(work))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.events = append(n.events, e)
}

// Events returns all of the node's events of one kind, including those from before a restart.
func (n *Node) Events(kind node.EventKind) (list []node.Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range n.events {
		if e.Kind == kind {
			list = append(list, e)
		}
	}
	return list
}

// Certificates returns the certificates that the node accepted for a round.
func (n *Node) Certificates(round consensus.Round) (list []*consensus.Certificate) {
	for _, e := range n.Events(node.Certified) {
		if e.Certificate.Round == round {
			list = append(list, e.Certificate)
		}
	}
	return list
}

// feed is a price source backed by Network.Feed, with simulated latency.
type feed struct{ *Node }

func (s *feed) Fetch(ctx context.Context, pairs []price.Pair, found func(price.Quote)) error {
	late := s.Late.Load()
	if late {
		<-ctx.Done()
	}
	quotes := s.quotes(ctx, pairs)
	if ctx.Err() != nil && !late {
		return fmt.Errorf("%w: %w", source.ErrSource, ctx.Err())
	}
	for _, q := range quotes {
		found(q)
	}
	return nil
}

func (n *Node) quotes(ctx context.Context, pairs []price.Pair) (quotes []price.Quote) {
	ms := 40 + 80*n.network.Links.Random()
	if n.network.QuickSources {
		ms /= 40
	}
	global.Wait(ctx, time.Duration(ms*float64(time.Millisecond)))
	policy := consensus.Policy{Interval: n.network.Settings.FetchPriceInterval}
	for _, pair := range pairs {
		if n.network.sourcesOff.Load() {
			break
		}
		if p, err := price.Parse(n.network.Feed(n.Number, policy.RoundAt(n.Now()), pair)); err == nil {
			quotes = append(quotes, price.Quote{Pair: pair, Price: p, At: n.Now()})
		}
	}
	return quotes
}

// countingStore wraps the database to count the writers' statements, and to add latency and faults.
type countingStore struct {
	store.Prices
	node       *Node
	statements *atomic.Int64
	latency    time.Duration
}

var errDatabaseDown = errors.New("simulated outage")

// Check implements store.Prices.
func (c countingStore) Check(ctx context.Context) (string, error) {
	if c.node.DatabaseDown.Load() {
		return "", errDatabaseDown
	}
	return c.Prices.Check(ctx)
}

// Read implements store.Prices, and counts as one statement.
func (c countingStore) Read(ctx context.Context, own []consensus.Row, also []string) ([]store.Found, error) {
	c.statements.Add(1)
	if c.node.DatabaseDown.Load() {
		return nil, errDatabaseDown
	}
	found, err := c.Prices.Read(ctx, own, also)
	<-time.After(c.latency)
	return found, err
}

// Insert implements store.Prices, and counts as one statement per store.MaxInsert rows.
func (c countingStore) Insert(ctx context.Context, rows []consensus.Row) (store.Inserted, error) {
	c.statements.Add(int64((len(rows) + store.MaxInsert - 1) / store.MaxInsert))
	if c.node.DatabaseDiscards.Load() {
		return store.Inserted{}, nil
	}
	return c.Prices.Insert(ctx, rows)
}
