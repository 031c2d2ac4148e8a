package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/dashboard"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/members"
)

// Serve runs a gossip node, or a bootstrap node if the settings say so, with its HTTP server until ctx ends. The server
// answers from before the node starts until after it has stopped. Serve returns nil after a clean stop.
func Serve(ctx context.Context, cfg config.Config, parts Parts, version string) error {
	server, err := api.Listen(ctx, api.Options{
		Addr: cfg.APIAddr, Version: version, Log: parts.Log, Origins: cfg.APIOrigins,
	})
	if err != nil {
		return err
	}
	parts.Metrics, parts.Version = server.Metrics(), version
	parts.Log.Info("HTTP server started", "addr", server.Addr(), "version", version)
	g, running := errgroup.WithContext(context.WithoutCancel(ctx))
	serving, stop := context.WithCancel(running)
	g.Go(func() error { return server.Run(serving) })
	g.Go(func() error {
		defer stop()
		nodeCtx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(running, cancel)() // a dead server stops the node
		return start(nodeCtx, cfg, parts, server)
	})
	return g.Wait()
}

func start(ctx context.Context, cfg config.Config, parts Parts, server *api.Server) (err error) {
	var n interface {
		api.Checker
		Run(ctx context.Context) error
	}
	if cfg.Bootstrap {
		n, err = NewBootstrap(cfg, parts)
	} else {
		n, err = New(ctx, cfg, parts)
	}
	if err == nil {
		server.Attach(n)
		return n.Run(ctx)
	}
	if ctx.Err() == nil {
		return err
	}
	return nil // it was stopped while it started: what it had opened is closed
}

// Bootstrap is a bootstrap node: a DHT server at which the others find each other. It has no price, no signature and no
// database.
type Bootstrap struct {
	common
	problems problemLog
}

// NewBootstrap starts the host of a bootstrap node. Of the parts it takes Log, Now, Host, Metrics and Version. Errors
// are those of the key file and of libp2p.
func NewBootstrap(cfg config.Config, parts Parts) (*Bootstrap, error) {
	b := new(Bootstrap)
	cfg.Bootstrap = true
	err := b.begin(cfg, parts)
	if err == nil {
		// Without a roster: no heartbeats come to a bootstrap node, so it can't say which members are silent.
		b.members = members.New(consensus.Policy{Network: cfg.Network}, b.Address())
		b.problems = problemLog{network: func() members.Network { return b.surveyNetwork(nil) }, log: b.log}
		err = b.join(gossip.Config{}, parts.Metrics)
	}
	if err != nil {
		return nil, errors.Join(err, b.close.all())
	}
	b.watch(func() health.Snapshot {
		return health.Snapshot{
			Now: b.now(), Policy: b.policy, Self: b.Address(), Peers: len(b.network.Peers()),
			Network: b.surveyNetwork(nil), Machine: *b.machine.Load(),
		}
	}, parts.Metrics)
	b.page = dashboard.NewBootstrap(b, parts.Version, func() []string {
		return []string{
			"The nodes of the network find each other here. This node fetches, signs and stores no prices.",
			fmt.Sprintf("Connected at present: %d. Its peer ID: %s", len(b.network.Peers()), b.host.ID()),
			"The pages of the gossip nodes show prices and members.",
		}
	})
	return b, nil
}

// Run runs the bootstrap node until ctx ends, and closes it.
func (b *Bootstrap) Run(ctx context.Context) error {
	var looking sync.WaitGroup
	looking.Go(func() { b.look(ctx, func(context.Context) {}) })
	looking.Go(func() {
		for global.Wait(ctx, b.members.Interval()) {
			b.problems.report()
		}
	})
	err := b.network.Run(ctx)
	looking.Wait()
	b.log.Info("bootstrap node stopped")
	return errors.Join(err, b.close.all())
}

// loadKey returns the node's key: from the settings, from the key file, or a new one where neither exists.
func loadKey(cfg config.Config, log *slog.Logger) (signing.Key, error) {
	if !cfg.PrivateKey.IsZero() {
		return cfg.PrivateKey, nil
	}
	if cfg.KeyFile != "" {
		return signing.LoadKey(cfg.KeyFile)
	}
	// A node that has lost its key must not get a new one: that is a new identity.
	_, missing := os.Stat(cfg.KeyPath())
	if used, _ := fs.Glob(os.DirFS(cfg.DataDir), "*.db"); len(used) > 0 && errors.Is(missing, fs.ErrNotExist) {
		return signing.Key{}, errors.New("load key: this folder was used with a key that is not named any more: set " +
			"GP_PRIVATEKEY or GP_KEYFILE as before, or take a new GP_DATADIR")
	}
	key, created, err := signing.LoadOrCreateKey(cfg.KeyPath())
	if created {
		log.Info("key made", "file", cfg.KeyPath(), "address", key.Address())
	}
	return key, err
}

// PeerID returns the libp2p peer ID of a key: the same public key that the address stands for.
func PeerID(key signing.Key) (peer.ID, error) {
	identity, err := gossip.IdentityKey(key.Secret())
	if err != nil {
		return "", fmt.Errorf("derive peer ID: %w", err)
	}
	return peer.IDFromPrivateKey(identity)
}

// PeerAddress returns the signer address that a peer ID stands for: both are the same public key.
func PeerAddress(id peer.ID) (signing.Address, error) {
	public, err := gossip.PublicKey(id)
	if err != nil {
		return signing.Address{}, err
	}
	return signing.PublicKeyAddress(public)
}

// admission returns who may connect: the roster, the bootstrap nodes and the allowed peers. Nil, where there is no
// roster, lets in everybody.
func admission(cfg config.Config) func(peer.ID) bool {
	if len(cfg.Signers) == 0 {
		return nil
	}
	extra := slices.Clone(cfg.AllowedPeers)
	for _, info := range cfg.BootstrapAddr {
		extra = append(extra, info.ID)
	}
	return func(id peer.ID) bool {
		if slices.Contains(extra, id) {
			return true
		}
		address, err := PeerAddress(id)
		return err == nil && slices.Contains(cfg.Signers, address)
	}
}

// common is what a gossip node and a bootstrap node have in common: a key, a host and checks.
type common struct {
	*health.Board
	cfg     config.Config
	policy  consensus.Policy
	log     *slog.Logger
	now     func() time.Time
	key     signing.Key
	host    *gossip.Host
	network *gossip.Network
	members *members.Members
	machine atomic.Pointer[health.Machine] // as it was last looked at
	page    http.Handler
	close   closer

	addresses addresses
}

// Policy returns the settings that decide about prices.
func Policy(cfg config.Config) consensus.Policy {
	return consensus.Policy{
		Network: cfg.Network, Pairs: cfg.Pairs, Interval: cfg.FetchPriceInterval, Quorum: cfg.MinimumSignerCount,
		Roster:       slices.SortedFunc(slices.Values(cfg.Signers), signing.Address.Compare),
		MaxDeviation: cfg.MaxDeviation, ClockSkew: cfg.ClockSkew,
		DeviationThreshold: cfg.DeviationThreshold, Heartbeat: cfg.Heartbeat,
	}
}

// begin takes the parts and loads the key.
func (c *common) begin(cfg config.Config, parts Parts) (err error) {
	c.cfg, c.log, c.now, c.host = cfg, parts.Log, parts.Now, parts.Host
	c.addresses = newAddresses()
	if c.host != nil {
		c.close.later(c.host.Close)
	}
	c.policy = Policy(cfg)
	c.cfg.Signers = c.policy.Roster // nodes may name the members in different orders
	c.key, err = loadKey(cfg, c.log)
	c.log = c.log.With("node", c.key.Address().Short())
	return err
}

// maxNodes is how many connections a bootstrap node holds: all nodes of the largest roster.
const maxNodes = 1024

// join starts the host, unless it was given, and joins the network. Without metrics libp2p counts nothing.
func (c *common) join(network gossip.Config, metrics prometheus.Registerer) error {
	if c.host == nil {
		identity, err := gossip.IdentityKey(c.key.Secret())
		if err != nil {
			return fmt.Errorf("make identity: %w", err)
		}
		peers := 0 // the default
		if c.cfg.Bootstrap {
			peers = maxNodes
		}
		c.host, err = gossip.NewHost(gossip.HostConfig{
			Key: identity, Listen: c.cfg.ConnectionAddr, External: c.cfg.ExternalAddr, NetworkKey: c.cfg.NetworkKey,
			Allow: admission(c.cfg), MaxPeers: peers, Metrics: metrics,
		})
		if err != nil {
			return err
		}
		c.close.later(c.host.Close)
		c.log.Info("host started", "peer_id", c.host.ID().String(), "announced", c.host.Addrs())
	}
	network.Network, network.Bootstrap, network.Log = c.cfg.Network, c.cfg.BootstrapAddr, c.log
	var err error
	if c.network, err = gossip.New(c.host, network); err == nil {
		c.close.later(c.network.Close)
	}
	return err
}

// watch makes the checks, and logs what is wrong with the settings.
func (c *common) watch(snapshot func() health.Snapshot, metrics prometheus.Registerer) {
	c.lookAtMachine(health.Machine{})
	c.Board = health.NewBoard(snapshot, c.now, c.cfg.Bootstrap)
	c.Look()
	if metrics != nil {
		metrics.MustRegister(checkReadings(c.Checks))
	}
	for _, check := range health.FromSettings(c.policy, c.key.Address(), c.cfg.Bootstrap) {
		if check.State != health.OK {
			c.log.Warn(check.Detail, "check", check.Name, "remedy", check.Remedy)
		}
	}
}

// lookAtMachine finds out what the checks need to know of disk and key file.
func (c *common) lookAtMachine(m health.Machine) {
	m.Free, m.FreeErr = health.FreeSpace(c.cfg.DataDir)
	if c.cfg.PrivateKey.IsZero() {
		m.KeyFile = c.cfg.KeyPath()
		m.KeyErr = signing.CheckKeyFile(m.KeyFile)
	}
	c.machine.Store(&m)
}

// cleanUpPeriod is how often a node cleans up.
const cleanUpPeriod = 10 * time.Minute

// unready is how long a node is not ready until its log says why: most nodes need some seconds to start.
const unready = 20 * time.Second

// look judges the node's state now and then until ctx ends, so that a check is shown as it has lasted though nobody
// asks, and logs why the node is not ready.
func (c *common) look(ctx context.Context, cleanUp func(context.Context)) {
	cleaned, ready, logged := time.Time{}, time.Now(), false
	for global.Wait(ctx, health.Period) {
		c.lookAtMachine(*c.machine.Load())
		if time.Since(cleaned) >= cleanUpPeriod {
			cleaned = time.Now()
			cleanUp(ctx)
		}
		if failing := c.Ready(); len(failing) == 0 {
			if logged {
				c.log.Info("the node is ready")
			}
			ready, logged = time.Now(), false
		} else if first := failing[0]; !logged && time.Since(ready) >= unready {
			c.log.Warn("the node is not ready: "+first.Detail, "check", first.Name, "remedy", first.Remedy)
			logged = true
		}
	}
}

// Host returns the node's libp2p host.
func (c *common) Host() host.Host { return c.host }

// Address returns the node's signer address.
func (c *common) Address() signing.Address { return c.key.Address() }

// Page returns what serves the page for people.
func (c *common) Page() http.Handler { return c.page }

// closer closes what was opened, the last thing first.
type closer []func() error

func (c *closer) later(f func() error) { *c = append(*c, f) }

func (c *closer) all() (err error) {
	for _, f := range slices.Backward(*c) {
		err = errors.Join(err, f())
	}
	*c = nil
	return err
}
