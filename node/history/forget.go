package history

import (
	"math"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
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

// Forget undoes Certified for certificates that lack their quorum by a new roster. The latest price of a pair
// falls back to the newest certificate that remains.
func (h *History) Forget(list []*consensus.Certificate) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range list {
		h.removeCertificate(c)
		for pair, newest := range h.newestOfAll(c.Pairs) {
			if newest.certified == c.Round {
				newest.certified = h.lastCertified(pair)
			}
		}
	}
}

func (h *History) removeCertificate(c *consensus.Certificate) {
	i, found := slices.BinarySearchFunc(h.attempts, c.Attempt, compareAttempt)
	if !found {
		return
	}
	a := h.attempts[i]
	sameRoot := func(other *consensus.Certificate) bool { return other.Root == c.Root }
	a.certificates = slices.DeleteFunc(slices.Clone(a.certificates), sameRoot)
	for _, pair := range c.Pairs {
		delete(a.stored, pair)
	}
	h.trimMemory(a)
}

// lastCertified returns the newest round in memory that has a certificate for a pair, or 0.
func (h *History) lastCertified(pair price.Pair) consensus.Round {
	for _, a := range slices.Backward(h.attempts) {
		if a.certificate(pair) != nil {
			return a.Round
		}
	}
	return 0
}

// A History prefers higher rounds everywhere. After a clock was set back, the highest rounds lie in the
// future, and would hide the present until the clock reaches them again. This file keeps them out of the way.

// lastBegun returns the last round that may have begun, give or take GP_CLOCKSKEW. Later rounds lie in the
// future. Without a clock none does.
func (h *History) lastBegun() consensus.Round {
	if h.now == nil {
		return math.MaxInt64
	}
	return h.policy.RoundAt(h.now().Add(h.policy.ClockSkew))
}

// forgetFutureAttempts forgets the attempts of the future that have no certificate. The others stay until a
// quorum confirms the clock: it may have been right before, and be behind at present.
func (h *History) forgetFutureAttempts() {
	lastBegun := h.lastBegun()
	h.began = min(h.began, lastBegun)
	for i := len(h.attempts) - 1; i >= 0 && h.attempts[i].Round > lastBegun; i-- {
		if len(h.attempts[i].certificates) == 0 {
			h.release(h.attempts[i])
			h.attempts = slices.Delete(h.attempts, i, i+1)
		}
	}
}

// confirmsClock reports whether a certificate is of the running round or the one before, which shows that a
// quorum agrees with this node's clock.
func (h *History) confirmsClock(c *consensus.Certificate) bool {
	return h.now != nil && h.now().Sub(c.Round.Start()).Abs() < 2*h.policy.Interval
}

// forgetFuturePrices makes way for a certificate that confirms the clock. Pairs that it lacks keep their
// latest price until they get a certificate too.
func (h *History) forgetFuturePrices(c *consensus.Certificate) {
	lastBegun := h.lastBegun()
	for i := len(h.attempts) - 1; i >= 0 && h.attempts[i].Round > lastBegun; i-- {
		h.release(h.attempts[i])
		h.attempts = slices.Delete(h.attempts, i, i+1)
	}
	for _, newest := range h.newestOfAll(c.Pairs) {
		if newest.certified > lastBegun {
			newest.certified = 0
		}
		if newest.quiet > lastBegun {
			newest.quiet = 0
		}
	}
}
