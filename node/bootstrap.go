package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/api/dashboard"
	"github.com/gossip-price/gossip-price/node/api/metrics"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/link"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/monitor"
)

// Bootstrap is a bootstrap node: a DHT server that gossip nodes use to discover each other. It doesn't fetch,
// sign or store prices.
type Bootstrap struct {
	env     environment.Env
	link    *link.Link
	monitor *monitor.Monitor
	opened  *closer

	// The health checks and the status page read from the whole node, so they are created last.
	*health.Board
	page http.Handler
}

// NewBootstrap starts a bootstrap node's libp2p host. It uses the Log, Now, Host, Metrics and Version fields
// of parts. Errors come from the key file, the roster file or libp2p.
func NewBootstrap(cfg config.Config, parts Parts) (*Bootstrap, error) {
	cfg.Bootstrap = true
	opened := newCloser(parts.Host)
	env, err := loadEnvironment(context.Background(), cfg, parts)
	if err != nil {
		return nil, errors.Join(err, opened.closeAll())
	}
	joined, err := joinNetwork(env, parts, opened, gossip.Config{})
	if err != nil {
		return nil, errors.Join(err, opened.closeAll())
	}
	// A bootstrap node receives no status heartbeats, so with a roster it would report every member as offline.
	withoutRoster := membership.New(consensus.Policy{Network: cfg.Network}, env.Address())
	b := &Bootstrap{env: env, link: joined, opened: opened}
	b.monitor = monitor.New(env, joined, withoutRoster, func(s *health.Snapshot) { s.Peers = len(joined.Network.Peers()) })
	b.Board = b.monitor.Board
	if parts.Metrics != nil {
		parts.Metrics.MustRegister(metrics.CheckCollector(b.Board))
	}
	b.page = dashboard.NewBootstrap(b, parts.Version, b.describe)
	return b, nil
}

// describe returns the paragraphs of the status page.
func (b *Bootstrap) describe() []string {
	return []string{
		"Gossip nodes use this bootstrap node to discover each other. It doesn't fetch, sign or store prices.",
		fmt.Sprintf("Connected peers: %d. Peer ID: %s", len(b.link.Network.Peers()), b.link.Host.ID()),
		"For prices and members, open a gossip node's status page.",
	}
}

// Run runs the bootstrap node until ctx is canceled, then closes it.
func (b *Bootstrap) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { b.monitor.Run(ctx, func([]health.Check) {}) })
	running.Go(func() { b.env.WatchRoster(ctx, b.link.Network.Search) })
	err := b.link.Network.Run(ctx)
	running.Wait()
	b.env.Log.Info("bootstrap node stopped")
	return errors.Join(err, b.opened.closeAll())
}

// Host returns the node's libp2p host.
func (b *Bootstrap) Host() host.Host { return b.link.Host }

// Page returns the status page's handler.
func (b *Bootstrap) Page() http.Handler { return b.page }

// Process names the bootstrap node in /v1/summary.
func (*Bootstrap) Process() api.Process { return api.BootstrapProcess }
