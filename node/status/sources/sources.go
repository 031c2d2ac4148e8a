// Package sources tracks what a node's price sources have returned, for each pair and for each source, and puts their
// responses into words. It may use the results of package fetch, but does no I/O, and has no effect on what is fetched.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package sources

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
)

// Tracker is a node's record of its fetches. It is safe for concurrent use.
type Tracker struct {
	policy consensus.Policy

	mu        sync.Mutex // guards the fields below; all are bounded by GP_PAIRS, their legs and their sources
	latest    Latest
	synthetic map[price.Pair]bool
	round     consensus.Round  // the last round that counted
	sources   []*sourceTracker // in order of first use
	thin      map[price.Pair]thinPair
}

// Latest has the latest response for each pair that the node has fetched. A retry or an overloaded node fetches only some
// pairs, so the last fetch alone would hide the others' problems. Its slices must not be modified.
type Latest struct {
	fetch.Result           // only Pairs, Old, Responses and Err; until the first fetch ends, Err is a request's
	At           time.Time // when the last fetch ended; zero before the first
	Recorded     bool      // a source has replayed recorded prices
	EverPriced   bool      // a fetch has returned a price
}

// thinPair is a pair or leg that had too few sources for its tolerance when it was last fetched.
type thinPair struct {
	last   price.Quote
	rounds int // consecutive
}

// NewTracker returns the Tracker of a node that has just started.
func NewTracker(policy consensus.Policy) *Tracker {
	return &Tracker{policy: policy, synthetic: map[price.Pair]bool{}, thin: map[price.Pair]thinPair{}}
}

// RecordRequest records request errors until the first fetch ends. That fetch can be slow, and the price check needs a
// cause in the meantime.
func (t *Tracker) RecordRequest(source string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil && t.latest.At.IsZero() && !errors.Is(err, price.ErrHalted) {
		t.latest.Err = fmt.Errorf("%s: %w", source, err)
	}
}

// Record records a fetch that has just ended.
func (t *Tracker) Record(now time.Time, f fetch.Result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.latest.Result, t.latest.At = merge(t.latest.Result, f), now
	t.latest.EverPriced = t.latest.EverPriced || len(f.Quotes) > 0
	for i := range f.Responses {
		q := &f.Responses[i]
		t.latest.Recorded = t.latest.Recorded || q.Recorded
		if q.MadeUp {
			t.synthetic[q.Pair] = true
		} else if !q.Price.IsZero() {
			delete(t.synthetic, q.Pair)
		}
	}
	// Problems are counted in rounds, so only a round's first fetch counts. Later ones have just the pairs without a price.
	if f.Attempt.Round != t.round && len(f.Responses) > 0 {
		t.countRound(f.Attempt.Round, WithLegs(f.Responses))
	}
}

// merge returns a fetch, with what an earlier one says about the pairs that it left out.
func merge(earlier, f fetch.Result) fetch.Result {
	merged := fetch.Result{Pairs: f.Pairs, Old: f.Old, Responses: f.Responses, Err: f.Err}
	if len(earlier.Pairs) == 0 || slices.Equal(earlier.Pairs, f.Pairs) { // the usual case
		return merged
	}
	others := fetch.Without(earlier.Pairs, f.Pairs)
	merged.Pairs = slices.Sorted(slices.Values(slices.Concat(others, f.Pairs)))
	merged.Old = slices.Sorted(slices.Values(slices.Concat(fetch.Without(earlier.Old, f.Pairs), f.Old)))
	if len(others) > 0 {
		merged.Err = cmp.Or(f.Err, earlier.Err)
	}
	merged.Responses = slices.Clone(f.Responses)
	for _, q := range earlier.Responses {
		if _, isOther := slices.BinarySearch(others, q.Pair); isOther {
			merged.Responses = append(merged.Responses, q)
		}
	}
	return merged
}

func (t *Tracker) countRound(round consensus.Round, quotes []price.Quote) {
	t.round = round
	for k := range quotes {
		q := &quotes[k]
		if q.Thin {
			t.thin[q.Pair] = thinPair{last: *q, rounds: t.thin[q.Pair].rounds + 1}
		} else {
			delete(t.thin, q.Pair)
		}
		all := mediansOf(q)
		for i := range q.Sources {
			t.source(q.Sources[i].Source).recordResult(round, q, &q.Sources[i], &all)
		}
	}
	hasFetchedAll := len(t.latest.Pairs) >= len(t.policy.Pairs)
	for _, s := range t.sources {
		s.updateState(round, t.policy.MaxDeviation, hasFetchedAll)
	}
}

// source returns a source's tracker, creating it on first use.
func (t *Tracker) source(name string) *sourceTracker {
	for _, s := range t.sources {
		if s.Source == name {
			return s
		}
	}
	s := &sourceTracker{State: State{Source: name}}
	t.sources = append(t.sources, s)
	return s
}

// Latest returns the latest response for each pair.
func (t *Tracker) Latest() Latest {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.latest
}

// IsSynthetic reports whether the latest price for a pair was synthetic.
func (t *Tracker) IsSynthetic(pair price.Pair) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.synthetic[pair]
}

// States returns the current health of each price source, in order of first use.
func (t *Tracker) States() (states []State) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.sources {
		states = append(states, s.State)
	}
	return states
}

// Thin returns the latest quote of each pair or leg that is persistently thin (see [price.Quote]), sorted by pair.
// A leg's Pair is a description, such as "USDT-USD in conversions from USDT".
func (t *Tracker) Thin() (quotes []price.Quote) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, pair := range t.thin {
		if pair.rounds >= persistentRounds {
			quotes = append(quotes, pair.last)
		}
	}
	slices.SortFunc(quotes, func(a, b price.Quote) int { return cmp.Compare(a.Pair, b.Pair) })
	return OncePerPair(quotes, func(q price.Quote) price.Pair { return q.Pair })
}
