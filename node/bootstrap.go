package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/dashboard"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/members"
)

// Bootstrap is a bootstrap node: a DHT server at which the others find each other. It has no price, no
// signature and no database.
type Bootstrap struct {
	identity
	link   *link
	disk   *diskProbe
	opened *closer

	// The checks and the page show the whole node, so they are made last.
	*health.Board
	page http.Handler
}

// NewBootstrap starts the host of a bootstrap node. Of the parts it takes Log, Now, Host, Metrics and
// Version. Errors are those of the key file and of libp2p.
func NewBootstrap(cfg config.Config, parts Parts) (*Bootstrap, error) {
	cfg.Bootstrap = true
	opened := newCloser(parts.Host)
	self, err := loadIdentity(cfg, parts)
	if err != nil {
		return nil, errors.Join(err, opened.closeAll())
	}
	// No heartbeats come to a bootstrap node. With a roster it would call all members silent.
	withoutRoster := members.New(consensus.Policy{Network: cfg.Network}, self.Address())
	link, err := joinNetwork(self, parts, withoutRoster, opened, gossip.Config{})
	if err != nil {
		return nil, errors.Join(err, opened.closeAll())
	}
	b := &Bootstrap{identity: self, link: link, disk: newDiskProbe(self.cfg), opened: opened}
	b.Board = newBoard(self, b.snapshot, parts.Metrics)
	b.page = dashboard.NewBootstrap(b, parts.Version, b.describe)
	return b, nil
}

// snapshot collects the facts that the checks need.
func (b *Bootstrap) snapshot() health.Snapshot {
	return health.Snapshot{
		Now:       b.now(),
		Policy:    b.policy,
		Self:      b.Address(),
		Peers:     len(b.link.network.Peers()),
		Network:   b.link.survey(),
		RosterErr: b.rosterErr(),
		Machine:   b.disk.lastResult(),
	}
}

// describe returns the paragraphs of the page.
func (b *Bootstrap) describe() []string {
	return []string{
		"The nodes of the network find each other here. This node fetches, signs and stores no prices.",
		fmt.Sprintf("Connected at present: %d. Its peer ID: %s", len(b.link.network.Peers()), b.link.host.ID()),
		"The pages of the gossip nodes show prices and members.",
	}
}

// Run runs the bootstrap node until ctx ends, and closes it.
func (b *Bootstrap) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { b.disk.Run(ctx) })
	running.Go(func() { logReadiness(ctx, b.Board, b.log) })
	running.Go(func() { b.watchRoster(ctx, b.link.network.Search) })
	running.Go(func() { b.logProblems(ctx) })
	err := b.link.network.Run(ctx)
	running.Wait()
	b.log.Info("bootstrap node stopped")
	return errors.Join(err, b.opened.closeAll())
}

func (b *Bootstrap) logProblems(ctx context.Context) {
	problems := problemLog{log: b.log}
	for global.Wait(ctx, b.link.members.Interval()) {
		problems.logChanges(b.link.survey().Problems)
	}
}

// Host returns the node's libp2p host.
func (b *Bootstrap) Host() host.Host { return b.link.host }

// Page returns the handler of the page for people.
func (b *Bootstrap) Page() http.Handler { return b.page }
