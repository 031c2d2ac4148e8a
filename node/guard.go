package node

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/internal/environment"
)

var (
	errTrial = errors.New("this network has signed recorded prices, which would pass for live ones: set a new GP_NETWORK")
	errLive  = errors.New("recorded prices would enter a live network's history: for a trial, set a new GP_NETWORK")
)

// guard keeps a network's prices either live or recorded, because their signatures don't say which. An exchange's
// first price decides, and marks the journal and the database. It is safe for concurrent use.
type guard struct {
	stores
	env     environment.Env
	isNew   bool                    // the journal had neither a mark nor a price at startup
	stop    context.CancelCauseFunc // stops the node, once it runs
	isTrial atomic.Bool             // the journal or the database has recorded prices

	mu       sync.Mutex // guards the fields below
	kind     store.Kind // what the node may sign
	isMarked bool       // the journal has kind
}

// open reads the marks. It fails if it can tell, without a fetch, that the node would mix both kinds.
func (g *guard) open(ctx context.Context) error {
	own, err := g.journal.Kind(ctx)
	if err != nil {
		return err
	}
	g.isMarked, g.isNew = own != "", g.isNew && own == ""
	g.adopt(ctx, own)
	switch cfg := &g.env.Config; {
	case g.isMarked && g.kind != own: // the node would refill a live database from a trial's journal
		return errLive
	case cfg.PriceURL != "": // only a response tells a proxy from a replay
		return nil
	case g.kind == store.Recorded:
		return errTrial
	case len(cfg.Feeds.ExchangeMarkets(cfg.Pairs, cfg.Sources)) == 0: // no exchange will respond
		return g.admit(ctx, false)
	}
	return nil
}

// adopt marks the database with kind, unless it has a mark, and decides what the node may sign. Another node's mark
// never stops a node that may have been signing live prices, and neither does a database that is down.
func (g *guard) adopt(ctx context.Context, kind store.Kind) {
	ctx, cancel := context.WithTimeout(ctx, startupQueryTimeout)
	defer cancel()
	stored, err := g.prices.Mark(ctx, g.env.Config.Network, kind)
	if err != nil {
		g.env.Log.Warn("failed to mark prices as live or recorded", "err", err)
	}
	g.kind = kind
	if stored == store.Live || g.isNew {
		g.kind = cmp.Or(stored, kind)
	}
	g.isTrial.Store(g.kind == store.Recorded || stored == store.Recorded)
}

// admit rejects an exchange's response of the wrong kind. A live node keeps running, to sign the next live price.
func (g *guard) admit(ctx context.Context, isRecorded bool) error {
	kind := store.Live
	if isRecorded {
		kind = store.Recorded
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.kind == "" {
		g.adopt(ctx, kind)
	}
	switch {
	case g.kind != kind && isRecorded:
		return errLive
	case g.kind != kind:
		g.stop(errTrial)
		return errTrial
	case !g.isMarked:
		g.isMarked = true
		if err := g.journal.SetKind(ctx, kind); err != nil {
			g.env.Log.Warn("failed to mark prices as live or recorded", "err", err) // a full disk must not stop prices
		}
	}
	return nil
}
