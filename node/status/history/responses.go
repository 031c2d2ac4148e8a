package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// Fetched records the sources' responses in an attempt. quotes may cover only some pairs.
func (h *History) Fetched(wanted consensus.Attempt, quotes []price.Quote) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	a := h.ensureAttempt(wanted)
	a.fetched = newFetched(quotes)
	h.recordHalts(a, quotes)
	h.rejudge(a.Round)
	h.trimMemory(a)
}

// describeSources returns the sources' last responses for each pair in a round and for the legs that convert
// them, sorted by pair. A leg is shown as its oldest user saw it, so that a retry for another pair doesn't replace it.
func (h *History) describeSources(attempts []*attempt, only price.Pair) (list []sources.PairSources) {
	var quotes []price.Quote
	seen := map[price.Pair]bool{}
	for _, a := range slices.Backward(attempts) {
		for i, p := range a.fetched.pairs {
			if (only == "" || p.pair == only) && !seen[p.pair] && !h.isSignedBeforeStart(attempts, p.pair) {
				seen[p.pair] = true
				quotes = append(quotes, a.fetched.quote(i))
			}
		}
	}
	slices.Reverse(quotes)
	for _, q := range sources.OncePerPair(sources.WithLegs(quotes), func(q price.Quote) price.Pair { return q.Pair }) {
		q.Pair = sources.PairOf(q.Pair)
		if !h.isSignedBeforeStart(attempts, q.Pair) {
			list = append(list, sources.Describe(q, h.policy.MaxDeviation))
		}
	}
	slices.SortFunc(list, func(a, b sources.PairSources) int { return cmp.Compare(a.Pair, b.Pair) })
	return list
}

// isSignedBeforeStart reports whether a round's price for a pair rests only on observations from before the node
// started. Whatever the node has fetched since says nothing about that price, even if the certificate arrived later.
func (h *History) isSignedBeforeStart(attempts []*attempt, pair price.Pair) bool {
	a := firstCertified(attempts, pair)
	started := h.started.Truncate(time.Millisecond) // like an observation's time
	isSinceStart := func(o *consensus.Observation) bool { return !o.ObservedAt.Before(started) }
	return a != nil && !slices.ContainsFunc(a.certificate(pair).Observations, isSinceStart)
}
