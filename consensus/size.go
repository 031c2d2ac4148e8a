package consensus

import (
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// This file limits the size of the reports that this node proposes, and estimates the size of its peers'
// reports.

// Generous estimates, in bytes.
const (
	bytesPerPrice    = 30  // one price line, excluding the pair name
	bytesPerObserver = 150 // one observation, excluding its prices
)

// withoutOversized removes other nodes' oversized observations, longest first, so that one member cannot
// inflate every certificate in every journal (rule 4.9). An observation is kept if any of the pairs would
// stop being supported or due without it. That keeps prices flowing while a larger GP_PAIRS is rolled out
// node by node.
func (e *Engine) withoutOversized(t *attempt, all []*Observation, pairs []price.Pair) []*Observation {
	kept := all
	for _, long := range e.oversized(all) {
		rest := slices.DeleteFunc(slices.Clone(kept), func(o *Observation) bool { return o == long })
		if containsAll(e.pairsToPropose(t, rest), pairs) {
			kept = rest
		}
	}
	return kept
}

// oversized returns other nodes' oversized observations, longest first.
func (e *Engine) oversized(observations []*Observation) []*Observation {
	// The limit is twice the size expected for this node's pairs, plus 1 KiB.
	limit := 2*e.policy.pricesSize() + 1<<10
	var long []*Observation
	for _, o := range observations {
		if o.Observer != e.self && o.pricesSize() > limit {
			long = append(long, o)
		}
	}
	slices.SortStableFunc(long, func(a, b *Observation) int { return b.pricesSize() - a.pricesSize() })
	return long
}

func containsAll(ascending, wanted []price.Pair) bool {
	for _, pair := range wanted {
		if _, found := slices.BinarySearch(ascending, pair); !found {
			return false
		}
	}
	return true
}

// ReportSize estimates the largest report that an honest peer might currently send, in bytes, for rate
// limiting. The estimate is based on this node's pairs, rises while the engine retains larger messages, and
// is capped at MaxReport.
func (e *Engine) ReportSize() int {
	size := e.policy.ReportSize()

	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.attempts {
		size = max(size, t.longestReport())
	}
	return min(MaxReport, size)
}

// ReportSize estimates the size in bytes of a report in which every observer has all of this node's pairs. It
// is capped at MaxReport.
func (p *Policy) ReportSize() int {
	return min(MaxReport, p.MostObservers()*(bytesPerObserver+p.pricesSize()))
}

func (t *attempt) longestReport() int {
	// Rule 4.3: treat the attempt's observations as one report, because honest peers forward an oversized
	// observation even if no report includes it.
	size := 0
	for _, o := range t.held {
		size += bytesPerObserver + o.pricesSize()
	}
	for _, p := range t.proposals {
		size = max(size, p.size)
	}
	return size
}

// pricesSize estimates the size of an observation's prices as the name plus 30 bytes for each configured pair
// (rule 4.9).
func (p *Policy) pricesSize() int {
	size := 0
	for _, pair := range p.Pairs {
		size += len(pair) + bytesPerPrice
	}
	return size
}

func (o *Observation) pricesSize() int { return len(o.message.GetPrices()) }
