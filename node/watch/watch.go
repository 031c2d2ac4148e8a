// Package watch compares the prices that consumers read on chain with the market. It may use the price sources and read
// a chain, but has no key, and never talks to a node or a relay.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
//
// Each poll reads the chain and the sources (watch.go), judges each feed (feed.go) within the limits (limits.go), and
// sums up in a Report (report.go), which serve.go publishes.
package watch

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

const (
	pollTimeout = 15 * time.Second // so that a hanging RPC can't keep a healthy report alive
	maxCalls    = 16               // concurrent reads of feeds
)

// Options holds a watcher's settings and dependencies.
type Options struct {
	Policy consensus.Policy
	Relay  config.Relay // from ParsePushing
	Limits Limits       // a zero field follows from the settings
	Market *source.Market
	Chain  admin.Reader

	Contract        signing.Address // if zero, only Others are watched
	Owner, Guardian signing.Address // if zero, the contract's first one is expected
	Others          []Feed          // only Pair and Address are set
}

// Watcher judges feeds. Its reports may be read concurrently.
type Watcher struct {
	Options
	feeds   []*feed      // the contract's pairs, followed by Others
	toFetch []price.Pair // those that the last poll skipped come first

	blockTime  time.Duration
	knowsRoles bool
	healthyAt  time.Time
	report     atomic.Pointer[Report]
}

// New returns a watcher that hasn't polled yet.
func New(o Options) *Watcher {
	w := &Watcher{Options: o}
	for _, pair := range o.Policy.Pairs {
		if o.Contract != (signing.Address{}) {
			w.feeds = append(w.feeds, &feed{Feed: Feed{Pair: pair}, isOwn: true})
		}
	}
	for _, other := range o.Others {
		w.feeds = append(w.feeds, &feed{Feed: other})
	}
	for _, f := range w.feeds {
		f.average = o.Market.Feeds.Averages([]price.Pair{f.Pair})[f.Pair]
		w.toFetch = append(w.toFetch, f.input())
	}
	w.toFetch = slices.Compact(slices.Sorted(slices.Values(w.toFetch)))
	return w
}

// Run polls until ctx is canceled or reported returns false. The polls begin with the nodes' attempts, so that both see
// the same market.
func (w *Watcher) Run(ctx context.Context, reported func(*Report) (goOn bool)) {
	period := min(max(w.Policy.Interval/3, 5*time.Second), 15*time.Second).Truncate(5 * time.Second)
	for pause := time.Duration(0); global.Wait(ctx, pause); pause = global.UntilTick(period) {
		report := w.poll(ctx)
		if ctx.Err() != nil {
			return
		}
		if w.report.Store(report); !reported(report) {
			return
		}
	}
}

func (w *Watcher) poll(ctx context.Context) *Report {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	quotes := map[price.Pair]price.Quote{}
	var fetching sync.WaitGroup
	fetching.Go(func() {
		_ = w.Market.Fetch(ctx, w.toFetch, func(q price.Quote) { quotes[q.Pair] = q }) // each quote has its own error
	})
	state, err := w.readChain(ctx)
	fetching.Wait()
	queried := func(pair price.Pair) float64 { return global.OneIf(!isSkipped(quotes[pair])) }
	slices.SortStableFunc(w.toFetch, func(a, b price.Pair) int { return cmp.Compare(queried(a), queried(b)) })

	report := &Report{Time: time.Now().UTC()}
	chain := w.checkChain(state.Head, err, report.Time)
	for _, f := range w.feeds {
		if chain.verdict != Healthy {
			f.reset(Unknown, noView)
		}
		f.judge(quotes[f.input()], w.limitsOf(f.Pair), report.Time)
		if !slices.ContainsFunc(report.Feeds, func(o Feed) bool { return o.Pair == f.Pair && o.Address == f.Address }) {
			report.Feeds = append(report.Feeds, f.Feed) // only once, or it would break the metrics
		}
	}
	w.summarize(report, chain, &state)
	return report
}

// readChain reads the contract, and then each feed.
func (w *Watcher) readChain(ctx context.Context) (admin.State, error) {
	state, err := w.Chain.Read(ctx, w.Contract, admin.Query{Pairs: w.Policy.Pairs})
	if err := cmp.Or(err, state.PairsErr); err != nil {
		return state, err
	}
	var calls errgroup.Group
	calls.SetLimit(maxCalls)
	for _, f := range w.feeds {
		calls.Go(func() error {
			f.read(ctx, state.Chain, state.Pairs[f.Pair], w.Chain.RPC)
			return nil
		})
	}
	w.measureBlockTime(ctx, state.Chain, state.Head)
	return state, calls.Wait()
}
