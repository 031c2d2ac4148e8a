package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/logattr"
	"github.com/gossip-price/gossip-price/node/internal/offline"
)

// Source provides a node's prices. Fetch calls found once per pair, never concurrently, with a quote that has
// either a Price and its time At, or the reason why there is no price. It returns when ctx is done at the latest,
// with an error if any pair has no price.
type Source interface {
	Fetch(ctx context.Context, pairs []price.Pair, found func(price.Quote)) error
}

// openSource returns given or, if that is nil, a Source for the configured sources.
func openSource(ctx context.Context, env environment, m memory, series *store.Series, given Source, opened *closer) Source {
	if given != nil {
		return given
	}
	market := Market(env.cfg, env.now, func(name string, answers int, err error) {
		env.log.Debug("source queried", "source", name, "answers", answers, "err", err)
		m.metrics.CountRequest(name, answers, err)
		m.lastFetch.recordRequest(name, err)
	})
	if env.cfg.Feeds != nil { // otherwise no pair can be halted
		market.LastSigned = lastSigned(ctx, env, m, series)
	}
	for _, correction := range market.Corrections() {
		env.log.Info("symbol corrected", "detail", correction, "remedy", "If you mean another coin, set symbols in GP_FEEDS.")
	}
	opened.add(func() error {
		market.Close()
		return nil
	})
	return market
}

// lastSigned looks up when each pair last had a price. It needs the database, because a halt can outlast GP_ARCHIVE.
// If the database is unavailable, it falls back to the journal.
func lastSigned(ctx context.Context, env environment, m memory, series *store.Series) func(price.Pair) time.Time {
	ctx, cancel := context.WithTimeout(ctx, fallbackTimeout)
	defer cancel()
	stored := map[price.Pair]time.Time{}
	tickers, _ := series.Tickers(ctx, env.policy.Pairs, env.now()) // the store check reports errors
	for _, ticker := range tickers {
		stored[ticker.Pair] = ticker.Newest.Time
	}
	return func(pair price.Pair) time.Time {
		latest, _ := m.history.Latest(pair, env.now())
		return slices.MaxFunc([]time.Time{stored[pair], latest.RoundTime.Time}, time.Time.Compare)
	}
}

// Market returns a Source that queries the configured sources. asked is passed on as source.Config.Asked.
func Market(
	cfg config.Config, now func() time.Time, asked func(source string, answers int, err error),
) *source.Market {
	return source.New(source.Config{
		Pairs:           cfg.Pairs,
		Sources:         cfg.Sources,
		Rule:            cfg.PriceRule,
		Minimum:         cfg.MinimumSources,
		MaxDeviation:    cfg.MaxDeviation,
		MedianTolerance: cfg.MedianTolerance,
		URL:             cfg.PriceURL,
		Now:             now,
		Asked:           asked,
		ClockSkew:       cfg.ClockSkew,
		Interval:        cfg.FetchPriceInterval,
		Feeds:           cfg.Feeds,
	})
}

// fetchStatus holds the result of the latest fetch for the health checks.
type fetchStatus struct {
	log        *slog.Logger
	everPriced atomic.Bool // a fetch has returned a price since the node started

	mu        sync.Mutex // guards the fields below
	last      health.Source
	synthetic map[price.Pair]bool // bounded by the node's pairs
}

func (s *fetchStatus) result() health.Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// isReplay reports whether the source replays recorded prices.
func (s *fetchStatus) isReplay() bool { return s.result().Recorded }

// isSynthetic reports whether the source's latest price for a pair was synthetic.
func (s *fetchStatus) isSynthetic(pair price.Pair) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.synthetic[pair]
}

// recordQuotes records which prices are synthetic.
func (s *fetchStatus) recordQuotes(quotes []price.Quote) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range quotes {
		if quotes[i].MadeUp {
			s.synthetic[quotes[i].Pair] = true
		} else {
			delete(s.synthetic, quotes[i].Pair)
		}
	}
}

// recordRequest records request errors until the first fetch finishes. That fetch can be slow, and the price
// check needs a cause in the meantime.
func (s *fetchStatus) recordRequest(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && s.last.Fetched.IsZero() && !errors.Is(err, price.ErrHalted) {
		s.last = health.Source{Err: fmt.Errorf("%s: %w", name, err)}
	}
}

// recordFetch records the result of a fetch, and logs any missing prices.
func (s *fetchStatus) recordFetch(f fetchResult, result health.Source) {
	if result.Prices > 0 {
		s.everPriced.Store(true)
	}
	s.mu.Lock()
	before := s.last
	if f.attempt.Number > 0 || len(f.responses) == 0 { // assume that demo mode hasn't changed
		result.Recorded = result.Recorded || before.Recorded
	}
	result.Old = slices.Concat(without(before.Old, f.pairs), result.Old)
	s.last = keepMissing(result, before, f)
	s.mu.Unlock()

	if len(result.Missing) == 0 {
		return
	}
	log := s.log.Warn
	if len(before.Missing) > 0 { // warn only the first time
		log = s.log.Debug
	}
	fields := []any{
		"missing", len(result.Missing), "first", result.Missing[0], "round_time", logattr.RoundTime(f.attempt.Round), "err", result.Err,
	}
	if err, ok := errors.AsType[offline.Error](result.Err); ok {
		fields = append(fields, "remedy", "Check this machine's internet access. "+err.Remedy())
	}
	log("prices missing", fields...)
}

// keepMissing carries over pairs that had no price before and weren't part of this fetch. An overloaded node
// fetches its pairs in rotation, so the checks would otherwise overlook them in most rounds.
func keepMissing(result, before health.Source, f fetchResult) health.Source {
	kept := slices.DeleteFunc(slices.Clone(before.Missing), f.requested)
	switch { // Err must explain the first missing pair
	case len(kept) == 0:
	case kept[0] == before.Missing[0]:
		result.Missing, result.Err = slices.Concat(kept, result.Missing), before.Err
	case len(result.Missing) == 0:
		result.Missing, result.Err = kept, errors.New("the sources returned no price when last queried")
	default:
		result.Missing = slices.Concat(result.Missing, kept)
	}
	return result
}
