package history

import (
	"github.com/gossip-price/gossip-price/consensus"
)

// MaxBytes bounds the memory that a History uses for attempts. That is hours of one-second rounds with one
// pair and four nodes, or ten attempts with 1,000 pairs and 31 observers. In addition a History keeps one row
// for each of the node's pairs.
const MaxBytes = 32 << 20

// The memory that the parts of an attempt use, in bytes and rounded up.
const (
	partSize      = 640 // the attempt itself, a report, an observation, a stored price
	answerSize    = 208 // with two hashes of the tree
	signatureSize = 160 // with its time of arrival
	observedSize  = 66  // a price in an observation, with its line of text
	quietSize     = 64  // a pair that needed no certificate
	fetchedSize   = 20  // a pair that the sources were asked for
	sourceSize    = 28  // the answer of one source
	errorSize     = 20  // room for an error of one source; most errors are shared
)

// trimMemory measures attempts that have changed, and forgets the oldest attempts until the rest fits into
// MaxBytes.
func (h *History) trimMemory(changed ...*attempt) {
	for _, a := range changed {
		h.bytes -= a.bytes
		a.bytes = a.size()
		h.bytes += a.bytes
	}
	for h.bytes > MaxBytes {
		h.release(h.attempts[0])
		h.attempts[0] = nil // otherwise the underlying array would keep it alive
		h.attempts = h.attempts[1:]
	}
}

// release prepares the removal of an attempt. It saves the rows that are the latest of their pairs.
func (h *History) release(a *attempt) {
	for _, c := range a.certificates {
		for pair, newest := range h.newestOfAll(c.Pairs) {
			if newest.certified == a.Round {
				h.evictedRows[pair] = a.answer(h.policy.Network, pair)
			}
		}
	}
	h.bytes -= a.bytes
}

// size estimates the memory that an attempt uses.
func (a *attempt) size() int {
	size := partSize * (1 + len(a.stored))
	size += quietSize * len(a.state.Quiet)
	observations := map[*consensus.Observation]bool{} // a set, because reports share them
	for _, o := range a.state.Observations {
		observations[o] = true
	}
	for _, r := range a.proposals() {
		size += partSize + answerSize*len(r.Answers)
		size += signatureSize * len(r.Observations) // about one for each observer
		for _, o := range r.Observations {
			observations[o] = true
		}
	}
	for o := range observations {
		size += partSize + observedSize*len(o.Pairs)
	}
	f := &a.fetched
	return size + fetchedSize*len(f.pairs) + sourceSize*len(f.answers) + errorSize*len(f.errs)
}
