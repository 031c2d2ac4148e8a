package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// PairSources is what this node's price sources answered when it last fetched a pair in a round.
type PairSources struct {
	Pair     price.Pair     `json:"pair"`
	Answers  []SourceAnswer `json:"answers"`            // in the order of GP_SOURCES
	Recorded bool           `json:"recorded,omitempty"` // the prices are replayed, not live
}

// SourceAnswer is what one price source answered for a pair.
type SourceAnswer struct {
	Source string       `json:"source"`
	Price  *price.Price `json:"price"`           // null: it gave none
	Ms     int64        `json:"ms"`              // from the start of the fetch to the answer, in milliseconds
	Error  string       `json:"error,omitempty"` // why there is no price
	Far    bool         `json:"far,omitempty"`   // beyond GP_MAXDEVIATION from the other sources' median
}

// Join returns the answers in words, such as "kraken 3280.5 in 42 ms".
func (p PairSources) Join(separator string) string {
	texts := make([]string, len(p.Answers))
	for i, a := range p.Answers {
		if a.Price == nil {
			texts[i] = a.Source + ": " + a.Error
		} else {
			texts[i] = fmt.Sprintf("%s %s in %d ms", a.Source, a.Price, a.Ms)
		}
		if a.Far {
			texts[i] += " but far from the others"
		}
	}
	return strings.Join(texts, separator)
}

// SourceState is how a price source did in the last round.
type SourceState struct {
	Source   string
	Distance int64  // from the median of the other sources, for the worst pair, in millionths
	Rounds   int    // how many rounds in a row its oldest problem has lasted; 0: it has none
	Problem  string // that problem in words
	Frozen   string // a price that has not moved for an hour and six rounds, in words; empty: there is none
	NotAsked int    // pairs that it was not asked for, because they were too many
}

// Fetched adds what the price sources answered in an attempt. Each quote must list the same sources in the
// same order. The quotes may be those of some pairs only: what is known of the other pairs stays.
func (h *History) Fetched(wanted consensus.Attempt, quotes []price.Quote) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	a := h.ensureAttempt(wanted)
	a.fetched = newFetched(quotes)
	h.trimMemory(a)

	// Only the first fetch of a round counts: later attempts ask only for the pairs that are still open.
	if wanted.Round != h.sources.round && len(quotes) > 0 {
		h.sources.recordRound(&h.policy, wanted.Round, quotes)
	}
}

// Sources returns how each price source did lately, in the order of GP_SOURCES.
func (h *History) Sources() []SourceState {
	h.mu.Lock()
	defer h.mu.Unlock()
	var states []SourceState
	for i := range h.sources.trackers {
		states = append(states, h.sources.trackers[i].SourceState)
	}
	return states
}

// describeSources returns the last answers of the sources in a round, ordered by pair.
func (h *History) describeSources(attempts []*attempt, only price.Pair) []PairSources {
	var list []PairSources
	for _, a := range slices.Backward(attempts) {
		for i, pair := range a.fetched.pairs {
			if only == "" || pair == only {
				list = append(list, SourcesOf(a.fetched.quote(i), h.policy.MaxDeviation))
			}
		}
	}
	byPair := func(a, b PairSources) int { return cmp.Compare(a.Pair, b.Pair) }
	slices.SortStableFunc(list, byPair)
	return slices.CompactFunc(list, func(a, b PairSources) bool { return a.Pair == b.Pair })
}

// SourcesOf returns what a quote says of its sources. maxDeviation is GP_MAXDEVIATION in ppm.
func SourcesOf(q price.Quote, maxDeviation uint64) PairSources {
	p := PairSources{Pair: q.Pair, Answers: []SourceAnswer{}, Recorded: q.Recorded}
	all := mediansOf(q.Sources)
	for _, s := range q.Sources {
		far := all.distance(s.Price) > int64(maxDeviation)
		a := SourceAnswer{Source: s.Source, Ms: s.Took.Milliseconds(), Far: far}
		if !s.Price.IsZero() {
			a.Price = &s.Price
		} else if s.Err != nil {
			a.Error = s.Err.Error()
		}
		p.Answers = append(p.Answers, a)
	}
	return p
}

// medians are the middle prices of all sources of a pair. An odd number of prices has only one.
type medians struct {
	lower, upper price.Price
	prices       int // how many sources have one
}

func mediansOf(sources []price.SourcePrice) medians {
	prices := make([]price.Price, 0, 16) // stays on the stack
	for i := range sources {
		if !sources[i].Price.IsZero() {
			prices = append(prices, sources[i].Price)
		}
	}
	if len(prices) == 0 {
		return medians{}
	}
	lower := price.LowerMedian(prices) // sorts them
	return medians{lower: lower, upper: prices[len(prices)/2], prices: len(prices)}
}

// distance returns how far one of the prices is from the median of the others, in millionths. An even number
// of other prices has two medians, and a price between them has distance 0. So of three sources only the
// outlier is far, and two sources that differ are both far.
func (m *medians) distance(own price.Price) int64 {
	switch {
	case own.IsZero():
		return 0
	case own.Compare(m.upper) < 0: // without this price, the upper median of all is the lower one of the rest
		return m.upper.Parts(own, m.upper)
	}
	return m.lower.Parts(m.lower, own)
}
