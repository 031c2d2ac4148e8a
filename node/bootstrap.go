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
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// Bootstrap is a bootstrap node: a DHT server that gossip nodes use to discover each other. It doesn't fetch,
// sign or store prices.
type Bootstrap struct {
	environment
	link    *link
	monitor *monitor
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
	link, err := joinNetwork(env, parts, opened, gossip.Config{})
	if err != nil {
		return nil, errors.Join(err, opened.closeAll())
	}
	// A bootstrap node receives no status heartbeats, so with a roster it would report every member as offline.
	withoutRoster := members.New(consensus.Policy{Network: cfg.Network}, env.Address())
	countPeers := func(s *health.Snapshot) { s.Peers = len(link.network.Peers()) }
	monitor := newMonitor(env, link, withoutRoster, countPeers, parts.Metrics)
	b := &Bootstrap{environment: env, link: link, monitor: monitor, Board: monitor.Board, opened: opened}
	b.page = dashboard.NewBootstrap(b, parts.Version, b.describe)
	return b, nil
}

// describe returns the paragraphs of the status page.
func (b *Bootstrap) describe() []string {
	return []string{
		"Gossip nodes use this bootstrap node to discover each other. It doesn't fetch, sign or store prices.",
		fmt.Sprintf("Connected peers: %d. Peer ID: %s", len(b.link.network.Peers()), b.link.host.ID()),
		"For prices and members, open a gossip node's status page.",
	}
}

// Run runs the bootstrap node until ctx is canceled, then closes it.
func (b *Bootstrap) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { b.monitor.Run(ctx, func([]health.Check) {}) })
	running.Go(func() { b.watchRoster(ctx, b.link.network.Search) })
	err := b.link.network.Run(ctx)
	running.Wait()
	b.log.Info("bootstrap node stopped")
	return errors.Join(err, b.opened.closeAll())
}

// Host returns the node's libp2p host.
func (b *Bootstrap) Host() host.Host { return b.link.host }

// Page returns the status page's handler.
func (b *Bootstrap) Page() http.Handler { return b.page }

// Process names the bootstrap node in /v1/summary.
func (*Bootstrap) Process() api.Process { return api.BootstrapProcess }
