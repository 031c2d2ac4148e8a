package history

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	maxTallies   = 16   // Rule 8.7: heartbeats count the observations of the last 16 rounds.
	maxObservers = 1024 // the largest roster
	minFarRounds = 3    // for a pair that this node observes in some rounds only
)

// tally says whose observations arrived in a round, and how this node's own observation fared.
type tally struct {
	round     consensus.Round
	term      roster.Term              // as this node knew it then
	observers map[signing.Address]bool // at most maxObservers
	compared  bool                     // an attempt in which this node observed had an answer
	included  bool                     // such an answer used this node's observation
	observed  [][]price.Pair           // the pairs of this node's observations, each list ascending
	far       []price.Pair             // pairs whose price this node saw too far from the answer
}

// addToTally counts an attempt that is over.
func (h *History) addToTally(a *attempt) {
	t := h.ensureTally(a.Round)
	for _, o := range a.state.Observations {
		if len(t.observers) < maxObservers {
			t.observers[o.Observer] = true
		}
	}
	own := h.ownObservation(a.state.Observations)
	if own == nil {
		return
	}
	t.observed = append(t.observed, own.Pairs)
	for _, c := range a.certificates {
		t.compared = true
		// In an open network a report may have no room for all observations.
		mayBeLeftOut := h.policy.Open() || h.isNewMember(a.Round)
		if mayBeLeftOut || h.ownObservation(c.Observations) != nil {
			t.included = true
		}
		h.countFarAnswers(t, own, c)
	}
	seen := cursor{pairs: own.Pairs}
	for _, q := range a.state.Quiet {
		if !q.Quorum {
			continue
		}
		if !t.compared { // there is no certificate that could lack the observation
			t.compared = true
			t.included = true
		}
		if position, has := seen.find(q.Pair); has {
			h.countIfFar(t, q.Pair, q.Price, own.Prices[position])
		}
	}
}

// isNewMember reports whether this node joined within the tallied rounds. A proposer that got the roster late
// leaves its observations out, which says nothing about this node.
func (h *History) isNewMember(round consensus.Round) bool {
	tallied := maxTallies * h.policy.Interval
	return !h.policy.At(round.Start().Add(-tallied)).Has(h.self)
}

// ensureTally returns the tally of a round, and creates it if necessary.
func (h *History) ensureTally(round consensus.Round) *tally {
	for _, t := range h.tallies {
		if t.round == round {
			return t
		}
	}
	if len(h.tallies) == maxTallies {
		h.tallies = slices.Delete(h.tallies, 0, 1)
	}
	t := &tally{round: round, term: h.policy.In(round), observers: map[signing.Address]bool{}}
	h.tallies = append(h.tallies, t)
	return t
}

// ownObservation returns this node's observation in a list, or nil.
func (h *History) ownObservation(list []*consensus.Observation) *consensus.Observation {
	for _, o := range list {
		if o.Observer == h.self {
			return o
		}
	}
	return nil
}

// countFarAnswers compares this node's prices with the answers that a certificate has closed.
func (h *History) countFarAnswers(t *tally, own *consensus.Observation, c *consensus.Certificate) {
	closed := cursor{pairs: c.Pairs}
	seen := cursor{pairs: own.Pairs}
	for i := range c.Answers {
		answer := &c.Answers[i]
		_, counts := closed.find(answer.Pair)
		position, has := seen.find(answer.Pair)
		if counts && has {
			h.countIfFar(t, answer.Pair, answer.Price, own.Prices[position])
		}
	}
}

// countIfFar counts a disagreement if the price that this node saw is too far from the answer.
func (h *History) countIfFar(t *tally, pair price.Pair, answer, seen price.Price) {
	if !answer.Within(seen, h.policy.MaxDeviation) {
		t.far = append(t.far, pair)
		h.disagreements++
	}
}

// Received returns the figures for a heartbeat. rounds is how many rounds they cover, at most the last 16.
// counts says for each observer in how many of those rounds its observation arrived. Rounds before a new
// member joined count too: nothing of it was missed in them.
func (h *History) Received() (rounds int, counts map[signing.Address]int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	counts = map[signing.Address]int{}
	for _, t := range h.tallies {
		for observer := range t.observers {
			counts[observer]++
		}
		for _, joined := range h.runningTerm().Without(t.term) {
			counts[joined]++
		}
	}
	return len(h.tallies), counts
}

// runningTerm returns who counts at present. Without a clock it goes by the last tally, which must exist.
func (h *History) runningTerm() roster.Term {
	if h.now == nil {
		return h.tallies[len(h.tallies)-1].term
	}
	return h.policy.At(h.now())
}

// Own is how this node's own observations compare with the answers of the last 16 rounds.
type Own struct {
	Rounds  int // rounds with a certificate of an attempt in which this node observed
	Missing int // of them, those whose certificates lack this node's observation
	// Far has the pairs whose price was too far from the answer in more than half of them, ascending. For a
	// pair that was far three times, only the rounds count in which this node observed it.
	Far []price.Pair
	// Disagreements counts the prices since the start that were too far from the answer.
	Disagreements uint64
}

// Own returns how this node's own observations compare with the answers.
func (h *History) Own() Own {
	h.mu.Lock()
	defer h.mu.Unlock()
	own := Own{Disagreements: h.disagreements}
	far := map[price.Pair]int{}
	for _, t := range h.tallies {
		if !t.compared {
			continue
		}
		own.Rounds++
		if !t.included {
			own.Missing++
		}
		for _, pair := range t.far {
			far[pair]++
		}
	}
	for pair, rounds := range far {
		if 2*rounds > own.Rounds || (rounds >= minFarRounds && 2*rounds > h.comparedRounds(pair)) {
			own.Far = append(own.Far, pair)
		}
	}
	slices.Sort(own.Far)
	return own
}

// comparedRounds returns in how many tallied rounds with an answer this node has observed a pair. An
// overloaded node observes its pairs in turn.
func (h *History) comparedRounds(pair price.Pair) int {
	hasPair := func(pairs []price.Pair) bool {
		_, found := slices.BinarySearch(pairs, pair)
		return found
	}
	rounds := 0
	for _, t := range h.tallies {
		if t.compared && slices.ContainsFunc(t.observed, hasPair) {
			rounds++
		}
	}
	return rounds
}
