package history

import (
	"math"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
)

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
