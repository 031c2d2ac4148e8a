package history

import (
	"cmp"
	"errors"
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
	Far    bool         `json:"far,omitempty"`   // further than GP_MAXDEVIATION from the median of the other sources
}

// Join returns the answers in words, such as "kraken 3280.5 in 42 ms".
func (p PairSources) Join(separator string) string {
	texts := make([]string, len(p.Answers))
	for i, a := range p.Answers {
		if texts[i] = a.Source + ": " + a.Error; a.Price != nil {
			texts[i] = fmt.Sprintf("%s %s in %d ms", a.Source, a.Price, a.Ms)
		}
		if a.Far {
			texts[i] += " but far from the others"
		}
	}
	return strings.Join(texts, separator)
}

// SourcesOf returns what a quote says of its sources. maxDeviation is GP_MAXDEVIATION in ppm.
func SourcesOf(q price.Quote, maxDeviation uint64) PairSources {
	p := PairSources{Pair: q.Pair, Answers: []SourceAnswer{}, Recorded: q.Recorded}
	for i, s := range q.Sources {
		a := SourceAnswer{Source: s.Source, Ms: s.Took.Milliseconds(), Far: distance(q.Sources, i) > int64(maxDeviation)}
		if !s.Price.IsZero() {
			a.Price = &s.Price
		} else if s.Err != nil {
			a.Error = s.Err.Error()
		}
		p.Answers = append(p.Answers, a)
	}
	return p
}

// SourceState is how a price source did in the last round.
type SourceState struct {
	Source   string
	Distance int64  // how far it was from the median of the others, for the worst pair, in millionths
	Rounds   int    // for how many rounds in a row it has had a problem: the one that has lasted longest
	Problem  string // in words

	silent int                // rounds in a row in which it gave no price at all
	ill    map[price.Pair]int // rounds in a row in which its price was far or missing; of pairs that it ever had
}

// Fetched adds what the price sources answered in an attempt: for each pair the same sources, in the same order.
func (h *History) Fetched(wanted consensus.Attempt, quotes []price.Quote) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	a := h.attempt(wanted)
	a.quotes = quotes
	h.fit(a)
	if wanted.Round == h.fetched || len(quotes) == 0 { // later attempts ask only for pairs that lack a certificate
		return
	}
	h.fetched = wanted.Round
	if len(h.sources) != len(quotes[0].Sources) {
		h.sources = make([]SourceState, len(quotes[0].Sources))
	}
	for i, s := range quotes[0].Sources {
		h.sources[i].Source = s.Source
		h.sources[i].judge(i, quotes, h.policy.MaxDeviation)
	}
}

// Sources returns how each price source did lately, in the order of GP_SOURCES.
func (h *History) Sources() []SourceState {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.sources)
}

// judge looks at what source i answered in a round.
func (state *SourceState) judge(i int, quotes []price.Quote, maxDeviation uint64) {
	state.Distance, state.Rounds = 0, 0
	if !slices.ContainsFunc(quotes, func(q price.Quote) bool { return !q.Sources[i].Price.IsZero() }) {
		state.silent++
		asked := max(0, slices.IndexFunc(quotes, func(q price.Quote) bool {
			return !errors.Is(q.Sources[i].Err, price.ErrNotAsked)
		}))
		state.Rounds, state.Problem = state.silent, fmt.Sprintf("no price: %v", quotes[asked].Sources[i].Err)
		return
	}
	if state.silent = 0; state.ill == nil {
		state.ill = map[price.Pair]int{}
	}
	for _, q := range quotes {
		away, missing := distance(q.Sources, i), q.Sources[i].Price.IsZero()
		rounds, had := state.ill[q.Pair]
		if missing && !had || errors.Is(q.Sources[i].Err, price.ErrNotAsked) {
			continue
		}
		if rounds++; !missing && away <= int64(maxDeviation) {
			rounds = 0
		}
		state.ill[q.Pair], state.Distance = rounds, max(state.Distance, away)
		if rounds > state.Rounds {
			state.Rounds, state.Problem = rounds, fmt.Sprintf("%s is %.2f %% from the others", q.Pair, float64(away)/1e4)
			if missing {
				state.Problem = fmt.Sprintf("no price of %s: %v", q.Pair, q.Sources[i].Err)
			}
		}
	}
}

// distance returns how far the price of source i is from the median of the others, in millionths. Of an even number
// there are two medians, and nothing between them is far. So of three sources only the one that errs is, and of two
// that differ both are.
func distance(sources []price.SourcePrice, i int) int64 {
	others := make([]price.Price, 0, 16) // stays on the stack
	for j, s := range sources {
		if j != i && !s.Price.IsZero() {
			others = append(others, s.Price)
		}
	}
	own, n := sources[i].Price, len(others)
	if own.IsZero() || n == 0 {
		return 0
	}
	slices.SortFunc(others, price.Price.Compare)
	lower, upper := others[(n-1)/2], others[n/2]
	return max(lower.Parts(own, lower), upper.Parts(upper, own))
}

// pairSources returns what the sources answered in a round, by pair: for each the last answers.
func (h *History) pairSources(attempts []*attempt, pair price.Pair) []PairSources {
	var list []PairSources
	for _, a := range slices.Backward(attempts) {
		for _, q := range a.quotes {
			if len(q.Sources) > 0 && (pair == "" || q.Pair == pair) {
				list = append(list, SourcesOf(q, h.policy.MaxDeviation))
			}
		}
	}
	byPair := func(a, b PairSources) int { return cmp.Compare(a.Pair, b.Pair) }
	slices.SortStableFunc(list, byPair)
	return slices.CompactFunc(list, func(a, b PairSources) bool { return a.Pair == b.Pair })
}
