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

// PairSources holds the responses from this node's sources to its last fetch of a pair in a round.
type PairSources struct {
	Pair     price.Pair     `json:"pair"`
	Answers  []SourceAnswer `json:"answers"`            // in GP_SOURCES order
	Recorded bool           `json:"recorded,omitempty"` // the prices are replayed, not live
}

// SourceAnswer is one source's response for a pair.
type SourceAnswer struct {
	Source string       `json:"source"`
	Price  *price.Price `json:"price"`           // null if the source returned no price
	Ms     int64        `json:"ms"`              // milliseconds from the start of the fetch to the response
	Error  string       `json:"error,omitempty"` // why there is no price
	Far    bool         `json:"far,omitempty"`   // beyond GP_MAXDEVIATION from the other sources' median
}

// Join formats each response, as in "kraken 3280.5 in 42 ms", and joins them with separator.
func (p PairSources) Join(separator string) string {
	texts := make([]string, len(p.Answers))
	for i, a := range p.Answers {
		if a.Price == nil {
			texts[i] = a.Source + ": " + a.Error
		} else {
			texts[i] = fmt.Sprintf("%s %s in %d ms", a.Source, a.Price, a.Ms)
		}
		if a.Far {
			texts[i] += " (outlier)"
		}
	}
	return strings.Join(texts, separator)
}

// SourceState is a price source's health as of the last round.
type SourceState struct {
	Source   string
	Distance int64  // largest deviation of any pair from the other sources' median, in ppm
	Rounds   int    // consecutive rounds with the longest-running problem; 0 if there is none
	Problem  string // description of that problem
	Frozen   string // describes a price unchanged for at least an hour and six rounds; empty if none
	NotAsked int    // pairs skipped because of the source's rate limit
}

// Fetched records the sources' responses in an attempt. Every quote must list the same sources in the same
// order. quotes may cover only some pairs; the state of the others is kept.
func (h *History) Fetched(wanted consensus.Attempt, quotes []price.Quote) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	a := h.ensureAttempt(wanted)
	a.fetched = newFetched(quotes)
	h.trimMemory(a)

	// Track source health from a round's first fetch only. Later attempts fetch just the pairs without a
	// price.
	if wanted.Round != h.sources.round && len(quotes) > 0 {
		h.sources.recordRound(&h.policy, wanted.Round, quotes)
	}
}

// Sources returns the current health of each price source, in GP_SOURCES order.
func (h *History) Sources() []SourceState {
	h.mu.Lock()
	defer h.mu.Unlock()
	var states []SourceState
	for i := range h.sources.trackers {
		states = append(states, h.sources.trackers[i].SourceState)
	}
	return states
}

// describeSources returns the sources' last responses for each pair in a round, sorted by pair.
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

// SourcesOf returns the per-source details of a quote. maxDeviation is GP_MAXDEVIATION in ppm.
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

// medians holds the lower and upper median of a pair's source prices. They are equal for an odd count.
type medians struct {
	lower, upper price.Price
	prices       int // number of sources with a price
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

// distance returns how far own is from the median of the other prices, in ppm. With an even number of other
// prices, anything between their two medians has distance 0. As a result, only the outlier among three
// sources is flagged, while two sources that disagree are both flagged.
func (m *medians) distance(own price.Price) int64 {
	switch {
	case own.IsZero():
		return 0
	case own.Compare(m.upper) < 0: // excluding own, m.upper is the lower median of the rest
		return m.upper.Parts(own, m.upper)
	}
	return m.lower.Parts(m.lower, own)
}

// fetched is a compact copy of an attempt's quotes. It uses half the memory and has few pointers for the
// garbage collector to scan.
type fetched struct {
	sources  []string // in GP_SOURCES order
	pairs    []price.Pair
	recorded []bool         // parallel to pairs
	results  []sourceResult // one per pair and source, grouped by pair
	errs     []error        // parallel to results; nil if there are no errors
}

type sourceResult struct {
	price price.Price
	took  time.Duration
}

// newFetched copies the quotes, skipping any whose number of sources differs from the first quote's.
func newFetched(quotes []price.Quote) fetched {
	if len(quotes) == 0 || len(quotes[0].Sources) == 0 {
		return fetched{}
	}
	f := fetched{
		pairs:    make([]price.Pair, 0, len(quotes)),
		recorded: make([]bool, 0, len(quotes)),
		results:  make([]sourceResult, 0, len(quotes)*len(quotes[0].Sources)),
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
				f.errs = make([]error, cap(f.results))
			}
			f.errs[len(f.results)] = s.Err
		}
		f.results = append(f.results, sourceResult{price: s.Price, took: s.Took})
	}
}

// quote reconstructs the quote for pair i from the retained fields.
func (f *fetched) quote(i int) price.Quote {
	q := price.Quote{Pair: f.pairs[i], Recorded: f.recorded[i]}
	for k, name := range f.sources {
		at := i*len(f.sources) + k
		s := price.SourcePrice{Source: name, Price: f.results[at].price, Took: f.results[at].took}
		if f.errs != nil {
			s.Err = f.errs[at]
		}
		q.Sources = append(q.Sources, s)
	}
	return q
}
