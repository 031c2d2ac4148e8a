package history

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/status/agreement"
)

const (
	maxTallies   = 16   // Rule 8.7: status heartbeats count observations from the last 16 rounds.
	maxObservers = 1024 // maximum roster size
)

// tally records a round's verdicts, whose observations arrived, and whether this node's own was used.
type tally struct {
	round     consensus.Round
	term      roster.Term              // the roster term known at the time
	verdicts  []agreement.Verdict      // parallel to GP_PAIRS; replaced, never modified
	observers map[signing.Address]bool // at most maxObservers
	compared  bool                     // an attempt that this node observed in produced a result
	included  bool                     // the first such result included this node's observation
}

// addToTally adds a finished attempt to its round's tally.
func (h *History) addToTally(a *attempt) {
	t := h.ensureTally(a.Round)
	h.rejudge(a.Round)
	for _, o := range a.state.Observations {
		if len(t.observers) < maxObservers {
			t.observers[o.Observer] = true
		}
	}
	if !h.hasOwn(a.state.Observations) {
		return
	}
	if !t.compared { // a retry for other pairs doesn't make up for having been left out
		t.compared, t.included = h.wasIncluded(a)
	}
	for i := range t.verdicts {
		if v := &t.verdicts[i]; v.Attempt == a.Attempt && h.isOutvoted(v) {
			h.disagreements++
		}
	}
}

// wasIncluded reports whether an attempt has a result, and whether that includes this node's observation.
func (h *History) wasIncluded(a *attempt) (hasResult, included bool) {
	if len(a.certificates) == 0 { // no certificate can have left it out
		isQuiet := slices.ContainsFunc(a.state.Quiet, func(q consensus.Quiet) bool { return q.Quorum })
		return isQuiet, isQuiet
	}
	// In an open network, a report may not have room for every observation.
	mayBeOmitted := h.policy.Open() || h.isNewMember(a.Round)
	hasOwn := func(c *consensus.Certificate) bool { return h.hasOwn(c.Observations) }
	return true, mayBeOmitted || slices.ContainsFunc(a.certificates, hasOwn)
}

// isOutvoted reports whether a quorum settled a pair while this node was an outlier.
func (h *History) isOutvoted(v *agreement.Verdict) bool {
	return !v.IsUnanimous() && v.Settled() && v.Of(h.self).IsOutlier()
}

// isNewMember reports whether this node joined within the tally window. A proposer that received the new
// roster late omits a new member's observations, which is not this node's fault.
func (h *History) isNewMember(round consensus.Round) bool {
	tallied := maxTallies * h.policy.Interval
	return !h.policy.At(round.Start().Add(-tallied)).Has(h.self)
}

// tallyOf returns the tally of a round, or nil.
func (h *History) tallyOf(round consensus.Round) *tally {
	for _, t := range h.tallies {
		if t.round == round {
			return t
		}
	}
	return nil
}

// ensureTally returns the tally of a round, and creates it if necessary.
func (h *History) ensureTally(round consensus.Round) *tally {
	if t := h.tallyOf(round); t != nil {
		return t
	}
	if len(h.tallies) == maxTallies {
		h.tallies = slices.Delete(h.tallies, 0, 1)
	}
	t := &tally{round: round, term: h.policy.In(round), observers: map[signing.Address]bool{}}
	h.tallies = append(h.tallies, t)
	return t
}

// hasOwn reports whether a list contains this node's observation.
func (h *History) hasOwn(list []*consensus.Observation) bool {
	return slices.ContainsFunc(list, func(o *consensus.Observation) bool { return o.Observer == h.self })
}

// Received returns the delivery statistics for a status heartbeat. rounds is the number of rounds covered, at
// most 16, and counts is the number of those rounds in which each observer's observation arrived. A new
// member is credited with the rounds before it joined, since none of its observations were lost in them.
func (h *History) Received() (rounds int, counts map[signing.Address]int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	counts = map[signing.Address]int{}
	for _, t := range h.tallies {
		for observer := range t.observers {
			counts[observer]++
		}
		for _, joined := range h.policy.At(h.now()).Without(t.term) {
			counts[joined]++
		}
	}
	return len(h.tallies), counts
}

// Own summarizes how this node's observations compare with the network's medians over the last 16 rounds.
type Own struct {
	Rounds   int  // rounds with a result from an attempt that this node observed in
	Included bool // the result of the latest finished round includes this node's observation
	Missing  int  // number of those rounds whose certificates omit this node's observation
	// Disagreements is the number of this node's prices that were outliers since startup.
	Disagreements uint64
}

// Own compares this node's recent observations with the network's medians.
func (h *History) Own() Own {
	h.mu.Lock()
	defer h.mu.Unlock()
	own := Own{Disagreements: h.disagreements}
	for _, t := range h.tallies {
		own.Included = t.included
		if !t.compared {
			continue
		}
		own.Rounds++
		if !t.included {
			own.Missing++
		}
	}
	return own
}
