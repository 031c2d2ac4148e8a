package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/health"
)

// Source is where the node's own prices come from. Fetch calls found for each pair, one at a time: with a
// price, or with "no price" and the reason. It tries again until ctx ends, and returns an error if a pair has
// no price.
type Source interface {
	Fetch(ctx context.Context, pairs []price.Pair, found func(price.Quote)) error
}

// openSource returns the exchanges of the settings, unless a source is given.
func openSource(self identity, m memory, given Source, opened *closer) Source {
	if given != nil {
		return given
	}
	market := Market(self.cfg, self.now, func(name string, answers int, err error) {
		self.log.Debug("source asked", "source", name, "answers", answers, "err", err)
		m.metrics.countRequest(name, answers, err)
		m.lastFetch.recordRequest(name, err)
	})
	opened.add(func() error {
		market.Close()
		return nil
	})
	return market
}

// Market returns a Source that asks the exchanges of the settings. asked is source.Config.Asked.
func Market(
	cfg config.Config, now func() time.Time, asked func(source string, answers int, err error),
) *source.Market {
	return source.New(source.Config{
		Sources:      cfg.Sources,
		Rule:         cfg.PriceRule,
		Minimum:      cfg.MinimumSources,
		MaxDeviation: cfg.MaxDeviation,
		URL:          cfg.PriceURL,
		Now:          now,
		Asked:        asked,
		ClockSkew:    cfg.ClockSkew,
		Interval:     cfg.FetchPriceInterval,
	})
}

// fetchStatus remembers how the last fetch ended, for the checks.
type fetchStatus struct {
	log *slog.Logger

	mu     sync.Mutex // guards the fields below
	last   health.Source
	madeUp map[price.Pair]bool // bounded by the node's pairs
}

func (s *fetchStatus) result() health.Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// isReplay reports whether the source replays recorded prices.
func (s *fetchStatus) isReplay() bool { return s.result().Recorded }

// isMadeUp reports whether the source has invented the last price of a pair.
func (s *fetchStatus) isMadeUp(pair price.Pair) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.madeUp[pair]
}

// recordQuotes keeps which prices are invented.
func (s *fetchStatus) recordQuotes(quotes []price.Quote) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range quotes {
		if quotes[i].MadeUp {
			s.madeUp[quotes[i].Pair] = true
		} else {
			delete(s.madeUp, quotes[i].Pair)
		}
	}
}

// recordRequest keeps the error of a request until the first fetch has ended, which may take long.
func (s *fetchStatus) recordRequest(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && s.last.Fetched.IsZero() {
		s.last = health.Source{Err: fmt.Errorf("%s: %w", name, err)}
	}
}

// recordFetch keeps the result of a fetch, and logs if prices are missing.
func (s *fetchStatus) recordFetch(f fetchResult, result health.Source) {
	s.mu.Lock()
	before := s.last
	if len(f.answers) == 0 { // only an answer tells whether the source replays
		result.Recorded = before.Recorded
	}
	s.last = keepMissing(result, before, f.pairs)
	s.mu.Unlock()

	if len(result.Missing) == 0 {
		return
	}
	log := s.log.Warn
	if len(before.Missing) > 0 { // one warning is enough
		log = s.log.Debug
	}
	log("prices missing", "missing", len(result.Missing), "first", result.Missing[0],
		"round_time", roundTime(f.attempt.Round), "err", result.Err)
}

// keepMissing adds the pairs to a result that had no price before, and were not fetched this time. An
// overloaded node fetches its pairs in turn, and the checks would otherwise miss them in most rounds.
func keepMissing(result, before health.Source, fetched []price.Pair) health.Source {
	if len(before.Missing) == 0 {
		return result
	}
	wasFetched := make(map[price.Pair]bool, len(fetched))
	for _, pair := range fetched {
		wasFetched[pair] = true
	}
	kept := slices.DeleteFunc(slices.Clone(before.Missing), func(p price.Pair) bool { return wasFetched[p] })
	if len(kept) > 0 && len(result.Missing) == 0 { // Err must explain the first missing pair
		result.Err = errors.New("the sources gave none when they were last asked")
		if kept[0] == before.Missing[0] {
			result.Err = before.Err
		}
	}
	result.Missing = slices.Concat(result.Missing, kept)
	return result
}
