package node

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/internal/environment"
)

// Source provides a node's prices. Fetch calls found once per pair, never concurrently, with a quote that has
// either a Price and its time At, or the reason why there is no price. It returns when ctx is done at the latest,
// with an error if any pair has no price.
type Source = fetch.Source

// startupQueryTimeout is how long a starting node waits for a query that it can do without.
const startupQueryTimeout = 2 * time.Second

// openSource returns given or, if that is nil, a Source for the configured sources.
func openSource(ctx context.Context, env environment.Env, m memory, series *store.Series, given Source, opened *closer) Source {
	if given != nil {
		return given
	}
	market := fetch.Market(env.Config, env.Now, func(name string, answers int, err error) {
		env.Log.Debug("source queried", "source", name, "answers", answers, "err", err)
		m.metrics.CountRequest(name, answers, err)
		m.sources.RecordRequest(name, err)
	})
	market.Admit = func(isRecorded bool) error { return m.guard.admit(context.WithoutCancel(ctx), isRecorded) }
	if env.Config.Feeds != nil { // otherwise no pair can be halted
		market.LastSigned = lastSigned(ctx, env, m, series)
	}
	for _, correction := range market.Corrections() {
		env.Log.Info("symbol corrected", "detail", correction, "remedy", "If you mean another coin, set symbols in GP_FEEDS.")
	}
	opened.add(func() error {
		market.Close()
		return nil
	})
	return market
}

// lastSigned looks up when each pair last had a price. It needs the database, because a halt can outlast GP_ARCHIVE.
// If the database is unavailable, it falls back to the journal.
func lastSigned(ctx context.Context, env environment.Env, m memory, series *store.Series) func(price.Pair) time.Time {
	ctx, cancel := context.WithTimeout(ctx, startupQueryTimeout)
	defer cancel()
	stored := map[price.Pair]time.Time{}
	tickers, _ := series.Tickers(ctx, env.Policy.Pairs, env.Now()) // the store check reports errors
	for _, ticker := range tickers {
		stored[ticker.Pair] = ticker.Newest.Time
	}
	return func(pair price.Pair) time.Time {
		if round := m.core.Engine.LastPrice(pair).Round; round != 0 && round.Start().After(stored[pair]) {
			return round.Start()
		}
		return stored[pair]
	}
}
