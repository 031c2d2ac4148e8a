package history

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// MaxBytes is the memory limit for a History's attempts. It fits hours of one-second rounds with one pair and
// four nodes, or ten attempts with 1,000 pairs and 31 observers. The latest row of each pair is kept in
// addition to this limit.
const MaxBytes = 32 << 20

// Long rounds would take weeks to reach MaxBytes, so attempts also expire.
const (
	maxAge      = 72 * time.Hour // covers a weekend
	minAttempts = 500            // about as many are kept regardless of their age, for a full page of /v1/rounds
)

// Estimated sizes of an attempt's parts, in bytes, rounded up.
const (
	partSize      = 640 // the attempt itself, or one report, observation or stored price
	medianSize    = 208 // a median in a report, including two Merkle tree hashes
	signatureSize = 160 // including its arrival time
	observedSize  = 66  // a price in an observation, including its encoded text
	quietSize     = 64  // a pair that needed no certificate
	fetchedSize   = 116 // a fetched pair
	sourceSize    = 28  // one source's response
	errorSize     = 20  // one error slot; most error values are shared
	convertedSize = 96  // one conversion slot, including a share of its leg
)

// trimMemory recomputes the size of the changed attempts, then evicts the oldest attempts until the total is
// within MaxBytes.
func (h *History) trimMemory(changed ...*attempt) {
	for _, a := range changed {
		h.bytes -= a.bytes
		a.bytes = a.size()
		h.bytes += a.bytes
	}
	for h.bytes > MaxBytes {
		h.evictOldest()
	}
}

// expire evicts the attempts that are more than maxAge older than a round that has just ended.
func (h *History) expire(ended consensus.Round) {
	for len(h.attempts) > minAttempts && ended.Start().Sub(h.attempts[0].Round.Start()) > maxAge {
		h.evictOldest()
	}
}

// evictOldest evicts the oldest round, because part of a round would misreport its prices. The only round left is
// evicted one attempt at a time.
func (h *History) evictOldest() {
	oldest := inRound(h.attempts, h.attempts[0].Round)
	if len(oldest) == len(h.attempts) {
		oldest = oldest[:1]
	}
	for _, a := range slices.Backward(oldest) { // a pair's first certificate has the last word
		h.release(a)
	}
	clear(oldest) // otherwise the underlying array would keep them alive
	h.attempts = h.attempts[len(oldest):]
}

// release does the bookkeeping for an attempt that is about to be removed. If the attempt holds a pair's
// latest price, the row is copied to evictedRows.
func (h *History) release(a *attempt) {
	for _, c := range a.certificates {
		for pair, newest := range h.newestOfAll(c.Pairs) {
			if newest.certified == a.Round {
				h.evictedRows[pair] = a.priceRow(h.policy.Network, pair)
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
		size += partSize + medianSize*len(r.Answers)
		size += signatureSize * len(r.Observations) // about one for each observer
		for _, o := range r.Observations {
			observations[o] = true
		}
	}
	for o := range observations {
		size += partSize + observedSize*len(o.Pairs)
	}
	f := &a.fetched
	return size + fetchedSize*len(f.pairs) + sourceSize*(len(f.results)+len(f.uncapped)) + errorSize*len(f.errs) +
		convertedSize*len(f.conversions)
}

// Forget reverses Certified for certificates that do not reach the quorum of a new roster. Each affected
// pair's latest price falls back to the newest remaining certificate.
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
	delete(h.decided, c.Round)
	h.rejudge(c.Round)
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

// History assumes that a higher round is newer. After the clock is set back, the highest rounds are in the
// future and would hide current rounds until the clock caught up. The functions below discard them.

// lastStarted returns the latest round that can have started, allowing for GP_CLOCKSKEW. Any later round is
// in the future. The result isn't rounded down, because the interval may have changed.
func (h *History) lastStarted() consensus.Round {
	return consensus.Round(h.now().Add(h.policy.ClockSkew).Unix())
}

// forgetFutureAttempts discards future attempts that have no certificate. Certified ones are kept until a
// quorum confirms the clock, because the clock may have been correct before and be slow now.
func (h *History) forgetFutureAttempts() {
	lastStarted := h.lastStarted()
	if h.began > lastStarted {
		h.began = h.policy.RoundAt(lastStarted.Start())
		h.started = h.began.Start()
	}
	for i := len(h.attempts) - 1; i >= 0 && h.attempts[i].Round > lastStarted; i-- {
		if len(h.attempts[i].certificates) == 0 {
			h.release(h.attempts[i])
			h.attempts = slices.Delete(h.attempts, i, i+1)
		}
	}
}

// confirmsClock reports whether c's round started within two intervals of the current time, which shows that
// a quorum agrees with this node's clock.
func (h *History) confirmsClock(c *consensus.Certificate) bool {
	return h.now().Sub(c.Round.Start()).Abs() < 2*h.policy.Interval
}

// forgetFuturePrices discards all future attempts once c has confirmed the clock. Pairs that c does not cover
// keep their latest price until they get a new certificate.
func (h *History) forgetFuturePrices(c *consensus.Certificate) {
	lastStarted := h.lastStarted()
	for i := len(h.attempts) - 1; i >= 0 && h.attempts[i].Round > lastStarted; i-- {
		h.release(h.attempts[i])
		h.attempts = slices.Delete(h.attempts, i, i+1)
	}
	for _, newest := range h.newestOfAll(c.Pairs) {
		for _, round := range []*consensus.Round{&newest.certified, &newest.quiet, &newest.halted} {
			if *round > lastStarted {
				*round = 0
			}
		}
	}
}
