package monitor

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/internal/logattr"
	"github.com/gossip-price/gossip-price/node/internal/offline"
)

// Fetches holds the result of the latest fetch for the health checks. It is safe for concurrent use.
type Fetches struct {
	env        environment.Env
	everPriced atomic.Bool // a fetch has returned a price since the node started

	mu        sync.Mutex // guards the fields below
	last      health.Source
	synthetic map[price.Pair]bool // bounded by the node's pairs
}

// NewFetches returns the Fetches of a node that has just started.
func NewFetches(env environment.Env) *Fetches {
	return &Fetches{env: env, synthetic: map[price.Pair]bool{}}
}

// Record records the result of a fetch, and returns the sorted pairs that got no usable response. knowsOfPrice reports
// whether the node knows of a signed price.
func (s *Fetches) Record(f fetch.Result, knowsOfPrice func() bool) (missing []price.Pair) {
	result := health.SourceOf(&s.env.Policy, s.env.Now(), fetch.Without(f.Pairs, f.Old), f.Responses, f.Err)
	result.Old = f.Old
	if result.Err != nil && offline.WouldHelp(&s.env.Config, f.Responses) && !s.everPriced.Load() && !knowsOfPrice() {
		result.Err = offline.Error{Err: result.Err}
	}
	s.recordFetch(f, result)
	s.recordQuotes(f.Quotes)
	return result.Missing
}

func (s *Fetches) result() health.Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// IsReplay reports whether the source replays recorded prices.
func (s *Fetches) IsReplay() bool { return s.result().Recorded }

// IsSynthetic reports whether the source's latest price for a pair was synthetic.
func (s *Fetches) IsSynthetic(pair price.Pair) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.synthetic[pair]
}

// recordQuotes records which prices are synthetic.
func (s *Fetches) recordQuotes(quotes []price.Quote) {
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

// RecordRequest records request errors until the first fetch finishes. That fetch can be slow, and the price
// check needs a cause in the meantime.
func (s *Fetches) RecordRequest(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && s.last.Fetched.IsZero() && !errors.Is(err, price.ErrHalted) {
		s.last = health.Source{Err: fmt.Errorf("%s: %w", name, err)}
	}
}

// recordFetch records the result of a fetch, and logs any missing prices.
func (s *Fetches) recordFetch(f fetch.Result, result health.Source) {
	if result.Prices > 0 {
		s.everPriced.Store(true)
	}
	s.mu.Lock()
	before := s.last
	if f.Attempt.Number > 0 || len(f.Responses) == 0 { // assume that demo mode hasn't changed
		result.Recorded = result.Recorded || before.Recorded
	}
	result.Old = slices.Concat(fetch.Without(before.Old, f.Pairs), result.Old)
	s.last = keepMissing(result, before, f)
	s.mu.Unlock()

	if len(result.Missing) == 0 {
		return
	}
	log := s.env.Log.Warn
	if len(before.Missing) > 0 { // warn only the first time
		log = s.env.Log.Debug
	}
	fields := []any{
		"missing", len(result.Missing), "first", result.Missing[0], "round_time", logattr.RoundTime(f.Attempt.Round), "err", result.Err,
	}
	if err, ok := errors.AsType[offline.Error](result.Err); ok {
		fields = append(fields, "remedy", "Check this machine's internet access. "+err.Remedy())
	}
	log("prices missing", fields...)
}

// keepMissing carries over pairs that had no price before and weren't part of this fetch. An overloaded node
// fetches its pairs in rotation, so the checks would otherwise overlook them in most rounds.
func keepMissing(result, before health.Source, f fetch.Result) health.Source {
	kept := fetch.Without(before.Missing, f.Pairs)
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
