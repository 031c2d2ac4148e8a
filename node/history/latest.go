package history

import (
	"iter"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// Latest is the current price of a pair: the price of the newest round with a certificate.
type Latest struct {
	Pair      price.Pair     `json:"pair"`
	Price     price.Price    `json:"price"`
	RoundTime consensus.Time `json:"round_time"`
	Age       int64          `json:"age"`     // milliseconds since it was observed, by this node's clock
	Stale     bool           `json:"stale"`   // the round after it is over, and has no price though one was due
	Lowest    price.Price    `json:"lowest"`  // of the observations, as Highest; not signed
	Highest   price.Price    `json:"highest"` // not signed
	Spread    int64          `json:"spread"`  // highest less lowest, in millionths of the price
	Observers int            `json:"observers"`
	Signers   int            `json:"signers"`
	Stored    bool           `json:"stored"` // the row is known to be in the price store
	Next      consensus.Time `json:"next"`   // start of the next round
	Proof     consensus.Row  `json:"proof"`  // what 'gossip-price verify' checks
}

// newestRounds has the newest rounds of a pair. Zero is none.
type newestRounds struct {
	certified consensus.Round // with a certificate
	quiet     consensus.Round // in which a quorum saw no move
}

// newestOf returns the newest rounds of a pair. A pair outside GP_PAIRS has none.
func (h *History) newestOf(pair price.Pair) newestRounds {
	position, found := slices.BinarySearch(h.policy.Pairs, pair)
	if !found {
		return newestRounds{}
	}
	return h.newest[position]
}

// newestOfAll yields those of the pairs that are in GP_PAIRS, each with its newest rounds.
func (h *History) newestOfAll(pairs []price.Pair) iter.Seq2[price.Pair, *newestRounds] {
	return func(yield func(price.Pair, *newestRounds) bool) {
		own := cursor{pairs: h.policy.Pairs}
		for _, pair := range pairs {
			position, found := own.find(pair)
			if found && !yield(pair, &h.newest[position]) {
				return
			}
		}
	}
}

// Latest returns the current price of a pair, from the certificates that Certified was given. ok is false if
// no round has one.
func (h *History) Latest(pair price.Pair, now time.Time) (latest Latest, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	round := h.newestOf(pair).certified
	if round == 0 {
		return Latest{}, false
	}
	var newest answer
	if a := firstCertified(inRound(h.attempts, round), pair); a != nil {
		newest = a.answer(h.policy.Network, pair)
	} else {
		newest = h.evictedRows[pair] // its attempt has made room for newer ones
	}
	latest = LatestOf(&h.policy, newest.row, now)
	latest.Stored = newest.stored
	latest.Stale = latest.Stale || h.unconfirmed(pair, now)
	return latest, true
}

// LatestStored reports whether the current price of a pair is known to be in the price store, as
// Latest.Stored does, but without the cost of a row. ok is false if no round has a price.
func (h *History) LatestStored(pair price.Pair) (stored, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	round := h.newestOf(pair).certified
	if round == 0 {
		return false, false
	}
	a := firstCertified(inRound(h.attempts, round), pair)
	if a == nil {
		return h.evictedRows[pair].stored, true
	}
	_, stored = a.stored[pair]
	return stored, true
}

// LatestOf presents a row as the current price of its pair. Stored is left false.
func LatestOf(policy *consensus.Policy, row consensus.Row, now time.Time) Latest {
	staleAt := row.RoundTime.Add(policy.LongestPause() + policy.Interval + policy.ClockSkew)
	nextRound := policy.RoundAt(now).Start().Add(policy.Interval)
	return Latest{
		Pair:      row.Pair,
		Price:     row.Price,
		RoundTime: row.RoundTime,
		Age:       now.Sub(row.ObservedTime.Time).Milliseconds(),
		Stale:     !now.Before(staleAt),
		Lowest:    row.Lowest,
		Highest:   row.Highest,
		Spread:    row.Price.Parts(row.Lowest, row.Highest),
		Observers: row.Observers,
		Signers:   len(row.SignData),
		Next:      consensus.Time{Time: nextRound},
		Proof:     row,
	}
}

// unconfirmed reports whether no quorum has seen a pair's price lately. With GP_DEVIATIONTHRESHOLD an old
// certificate stays current only while quorums keep seeing that the price did not move.
func (h *History) unconfirmed(pair price.Pair, now time.Time) bool {
	if h.policy.DeviationThreshold == 0 {
		return false
	}
	newest := h.newestOf(pair)
	confirmed := max(newest.certified, newest.quiet, h.began)
	deadline := confirmed.Start().Add(3*h.policy.Interval + h.policy.ClockSkew)
	return !now.Before(deadline)
}

// LastRounds returns the newest round of each pair of GP_PAIRS that has a certificate, or in which a quorum
// saw that none was needed. It leaves out a pair whose newest round lies in the future.
func (h *History) LastRounds() map[price.Pair]consensus.Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	lastBegun := h.lastBegun()
	last := make(map[price.Pair]consensus.Round, len(h.newest))
	for i, newest := range h.newest {
		if round := max(newest.certified, newest.quiet); round != 0 && round <= lastBegun {
			last[h.policy.Pairs[i]] = round
		}
	}
	return last
}
