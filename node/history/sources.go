package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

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

// fetched is what the price sources answered in an attempt. It takes half the memory of the quotes, and the
// garbage collector has few pointers to follow in it.
type fetched struct {
	sources  []string // in the order of GP_SOURCES
	pairs    []price.Pair
	recorded []bool         // for each pair
	answers  []sourceAnswer // for each pair, one of each source
	errs     []error        // for each answer; nil if none has an error
}

type sourceAnswer struct {
	price price.Price
	took  time.Duration
}

// newFetched keeps the quotes that list the same number of sources as the first one.
func newFetched(quotes []price.Quote) fetched {
	if len(quotes) == 0 || len(quotes[0].Sources) == 0 {
		return fetched{}
	}
	f := fetched{
		pairs:    make([]price.Pair, 0, len(quotes)),
		recorded: make([]bool, 0, len(quotes)),
		answers:  make([]sourceAnswer, 0, len(quotes)*len(quotes[0].Sources)),
	}
	for _, s := range quotes[0].Sources {
		f.sources = append(f.sources, s.Source)
	}
	for i := range quotes {
		if len(quotes[i].Sources) == len(f.sources) {
			f.add(&quotes[i])
		}
	}
	return f
}

func (f *fetched) add(q *price.Quote) {
	f.pairs = append(f.pairs, q.Pair)
	f.recorded = append(f.recorded, q.Recorded)
	for i := range q.Sources {
		s := &q.Sources[i]
		if s.Err != nil {
			if f.errs == nil {
				f.errs = make([]error, cap(f.answers))
			}
			f.errs[len(f.answers)] = s.Err
		}
		f.answers = append(f.answers, sourceAnswer{price: s.Price, took: s.Took})
	}
}

// quote returns what is kept of the quote for pair i.
func (f *fetched) quote(i int) price.Quote {
	q := price.Quote{Pair: f.pairs[i], Recorded: f.recorded[i]}
	for k, name := range f.sources {
		at := i*len(f.sources) + k
		s := price.SourcePrice{Source: name, Price: f.answers[at].price, Took: f.answers[at].took}
		if f.errs != nil {
			s.Err = f.errs[at]
		}
		q.Sources = append(q.Sources, s)
	}
	return q
}
