package consensus

import (
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// This file bounds the size of reports: those that this node proposes, and those that it expects of peers.

// Generous estimates, in bytes.
const (
	bytesPerPrice    = 30  // a line of an observation, without the pair's name
	bytesPerObserver = 150 // an observation without its prices
)

// withoutOversized leaves out each oversized observation of another node, the longest first, if all pairs of
// the report stay supported and due without it (rule 4.9). Otherwise one member could inflate every
// certificate in every journal. The condition keeps prices coming while GP_PAIRS grows node by node.
func (e *Engine) withoutOversized(t *attempt, all []*Observation, pairs []price.Pair) []*Observation {
	kept := all
	for _, long := range e.oversized(all) {
		rest := slices.DeleteFunc(slices.Clone(kept), func(o *Observation) bool { return o == long })
		due, _ := e.dueAndQuietPairs(t, rest)
		if containsAll(due, pairs) {
			kept = rest
		}
	}
	return kept
}

// oversized returns the oversized observations of other nodes, the longest first.
func (e *Engine) oversized(observations []*Observation) []*Observation {
	// Rule 4.9: an observation is oversized if its prices are longer than twice that and 1 KiB.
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

// ReportSize returns how long an honest peer's report may be at present, in bytes; at most MaxReport. It is
// for rate limits. It follows from this node's pairs, and grows while the node holds longer messages.
func (e *Engine) ReportSize() int {
	size := e.policy.ReportSize()

	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.attempts {
		size = max(size, t.longestReport())
	}
	return min(MaxReport, size)
}

// ReportSize returns how long a report with this node's pairs and all observers may be, in bytes; at most
// MaxReport.
func (p *Policy) ReportSize() int {
	return min(MaxReport, p.MostObservers()*(bytesPerObserver+p.pricesSize()))
}

func (t *attempt) longestReport() int {
	// Rule 4.3: all observations held of an attempt count as one such report: honest peers pass on an
	// oversized observation even if no report has it.
	size := 0
	for _, o := range t.held {
		size += bytesPerObserver + o.pricesSize()
	}
	for _, p := range t.proposals {
		size = max(size, p.size)
	}
	return size
}

// pricesSize estimates the prices of one observation: a node's pairs need their names and 30 bytes each
// (rule 4.9).
func (p *Policy) pricesSize() int {
	size := 0
	for _, pair := range p.Pairs {
		size += len(pair) + bytesPerPrice
	}
	return size
}

func (o *Observation) pricesSize() int { return len(o.message.GetPrices()) }
