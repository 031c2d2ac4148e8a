package history

import (
	"cmp"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// thinPair is a pair or leg that had too few sources for its tolerance when it was last fetched.
type thinPair struct {
	last   price.Quote
	rounds int
}

// recordThin counts the consecutive fetches in which a pair was thin.
func (t *sourceTrackers) recordThin(q *price.Quote) {
	if !q.Thin {
		delete(t.thin, q.Pair)
		return
	}
	t.thin[q.Pair] = thinPair{last: *q, rounds: t.thin[q.Pair].rounds + 1}
}

// Thin returns the latest quote of each pair or leg that is persistently thin (see [price.Quote]), sorted by pair.
// A leg's Pair is a description, such as "USDT-USD in conversions from USDT".
func (h *History) Thin() (quotes []price.Quote) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, pair := range h.sources.thin {
		if pair.rounds >= persistentRounds {
			quotes = append(quotes, pair.last)
		}
	}
	slices.SortFunc(quotes, func(a, b price.Quote) int { return cmp.Compare(a.Pair, b.Pair) })
	return OncePerPair(quotes, func(q price.Quote) price.Pair { return q.Pair })
}
