// Package average prices the pairs that are time-weighted averages of another pair, their base, from its signed prices.
// It may use consensus and the settings, but does no I/O: the announcer and package keep supply the prices.
package average

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/environment"
)

// Averages computes a node's averages. It is safe for concurrent use.
type Averages struct {
	env     environment.Env
	defined map[price.Pair]price.Average
	bases   map[price.Pair]*series // by base
	windows map[price.Pair]*window // by average

	loaded    chan struct{}
	closeOnce sync.Once
	hasNewGap atomic.Bool

	mu sync.Mutex // guards the series and windows, but not the maps, which never change
}

// New returns the averages among a node's pairs. They have no price before EndLoading. earlier is in ascending order.
func New(env environment.Env, earlier []consensus.Cadence) *Averages {
	a := &Averages{
		env:     env,
		defined: env.Config.Feeds.Averages(env.Policy.Pairs),
		bases:   map[price.Pair]*series{},
		windows: map[price.Pair]*window{},
		loaded:  make(chan struct{}),
	}
	for pair, average := range a.defined {
		longest := env.Policy.Interval
		for _, c := range earlier {
			if c.Until > env.RoundAgo(average.Window) {
				longest = max(longest, c.Longest)
			}
		}
		if a.bases[average.Of] == nil {
			a.bases[average.Of] = &series{interval: seconds(env.Policy.Interval), earlier: earlier}
		}
		s, w := a.bases[average.Of], new(window)
		s.span = max(s.span, seconds(average.Window+longest))
		s.windows, a.windows[pair] = append(s.windows, w), w
	}
	return a
}

func seconds(d time.Duration) consensus.Round { return consensus.Round(d / time.Second) }

// Bases returns the sorted pairs whose signed prices are needed.
func (a *Averages) Bases() []price.Pair { return slices.Sorted(maps.Keys(a.bases)) }

// Oldest returns the oldest round of a base that may still count.
func (a *Averages) Oldest(base price.Pair) consensus.Round {
	return a.env.RoundAgo(time.Duration(a.bases[base].span) * time.Second)
}

// CompleteFrom returns the earliest round from which a base has a price in every round before until.
func (a *Averages) CompleteFrom(base price.Pair, until consensus.Round) consensus.Round {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.bases[base].completeFrom(until)
}

// Has reports whether a base has a price in a round.
func (a *Averages) Has(base price.Pair, round consensus.Round) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, found := a.bases[base].search(round)
	return found
}

// Certified records the prices of a certificate, except in rounds that have one.
func (a *Averages) Certified(c *consensus.Certificate) {
	for base := range a.bases {
		if _, found := slices.BinarySearch(c.Pairs, base); found {
			a.add(base, point{c.Round, c.Answer(base).Price}, false)
		}
	}
}

// Stored records a valid row from the database. It replaces the price of the node's own certificate, so that all nodes
// average the same prices (rule 4.11).
func (a *Averages) Stored(row *consensus.Row) {
	if a.bases[row.Pair] != nil {
		a.add(row.Pair, point{row.Round(), row.Price}, true)
	}
}

func (a *Averages) add(base price.Pair, p point, replace bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.bases[base]
	// Only the newest price reveals a gap, so that each is reported once.
	if last := len(s.points) - 1; last < 0 || s.expiry(s.points[last].round) < p.round {
		a.hasNewGap.Store(true)
	}
	s.add(p, replace)
	s.prune(a.env.CurrentRound())
}

// FoundGap reports whether a base has resumed after a gap since the last call. Peers may have the missing prices.
func (a *Averages) FoundGap() bool { return a.hasNewGap.Swap(false) }

// Forget reverses Certified for certificates that do not reach the quorum of a new roster.
func (a *Averages) Forget(list []*consensus.Certificate) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range list {
		for _, pair := range c.Pairs {
			if s := a.bases[pair]; s != nil {
				s.remove(c.Round)
			}
		}
	}
}

// EndLoading declares that the prices from before the node's start have been recorded, as far as they can be read.
func (a *Averages) EndLoading() { a.closeOnce.Do(func() { close(a.loaded) }) }

// Loaded returns a channel that EndLoading closes.
func (a *Averages) Loaded() <-chan struct{} { return a.loaded }

// Input returns the pair that the sources must price for a pair to have a price: its base, or else the pair itself.
func (a *Averages) Input(pair price.Pair) price.Pair {
	if average, found := a.defined[pair]; found {
		return average.Of
	}
	return pair
}

// Inputs returns the Input of each pair, in order and without duplicates.
func (a *Averages) Inputs(pairs []price.Pair) (inputs []price.Pair) {
	if len(a.defined) == 0 {
		return pairs
	}
	seen := map[price.Pair]bool{}
	for _, pair := range pairs {
		if input := a.Input(pair); !seen[input] {
			seen[input] = true
			inputs = append(inputs, input)
		}
	}
	return inputs
}

// Quotes returns the quotes of the pairs in a round, in order, given the sources' quotes of their Inputs.
func (a *Averages) Quotes(round consensus.Round, pairs []price.Pair, inputs []price.Quote) (quotes []price.Quote) {
	if len(a.defined) == 0 {
		return inputs
	}
	byPair := map[price.Pair]price.Quote{}
	for _, q := range inputs {
		byPair[q.Pair] = q
	}
	for _, pair := range pairs {
		input, found := byPair[a.Input(pair)]
		if a.windows[pair] != nil {
			quotes = append(quotes, a.quote(round, pair, input))
		} else if found {
			quotes = append(quotes, input)
		}
	}
	return quotes
}

// quote prices an average. It needs a current price of the base, although that isn't part of the window. Otherwise a
// long average would be signed as fresh for hours of an outage.
func (a *Averages) quote(round consensus.Round, pair price.Pair, base price.Quote) price.Quote {
	sum := a.sum(round, pair)
	coverage := &price.Coverage{Average: a.defined[pair], Covered: time.Duration(sum.Weight()) * time.Second}
	q := price.Quote{Pair: pair, At: base.At, Recorded: base.Recorded, MadeUp: base.MadeUp, Average: coverage}
	mean, limits := sum.Price(price.ComputedDigits), a.env.Policy.Limits[pair]
	switch {
	case errors.Is(base.Err, price.ErrHalted):
		q.Err = fmt.Errorf("%s is %w", coverage.Of, price.ErrHalted)
	case base.Price.IsZero():
		q.Err = fmt.Errorf("this node has no current %s price", coverage.Of)
	case !a.isLoaded():
		q.Err = fmt.Errorf("the signed %s prices are still being read from the journal and the database", coverage.Of)
	default:
		q.Err = cmp.Or(coverage.Check(), limits.Check(mean))
	}
	if q.Err == nil {
		q.Err = a.windows[pair].capTrial.Check(mean, limits.Cap, round.Start())
	}
	if q.Err == nil {
		q.Price, q.Uncapped = mean.Capped(limits.Cap.At(round.Start()))
	}
	return q
}

// sum returns the weighted prices in the window of an average, which ends at the start of a round.
func (a *Averages) sum(round consensus.Round, pair price.Pair) price.Mean {
	a.mu.Lock()
	defer a.mu.Unlock()
	average, w := a.defined[pair], a.windows[pair]
	a.bases[average.Of].move(w, round-min(round, seconds(average.Window)), round)
	return w.sum
}

func (a *Averages) isLoaded() bool {
	select {
	case <-a.loaded:
		return true
	default:
		return false
	}
}
