package history

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// StoredPrice is a confirmation that a pair's price for a round is in the database.
type StoredPrice struct {
	Round consensus.Round
	Pair  price.Pair
	By    signing.Address // the member that reported it; zero if this node read or wrote the row
	Row   *consensus.Row  // the database row, if it differs from this node's certificate
}

// Stored marks prices as stored, and returns the rows that were not marked before. If an entry includes a
// Row, queries return that row from then on. Prices from evicted attempts are ignored.
func (h *History) Stored(list []StoredPrice) (rows []consensus.Row) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var changed []*attempt
	rows = make([]consensus.Row, 0, len(list))
	for _, s := range list {
		a := firstCertified(inRound(h.attempts, s.Round), s.Pair)
		if a == nil {
			continue
		}
		previous, known := a.stored[s.Pair]
		addsRow := s.Row != nil && previous.Row == nil
		if !known || addsRow {
			a.markStored(s)
		}
		if !known {
			rows = append(rows, a.priceRow(h.policy.Network, s.Pair).row)
		}
		if !slices.Contains(changed, a) {
			changed = append(changed, a)
		}
	}
	h.trimMemory(changed...)
	return rows
}

// StoredUntil marks every certified price up to and including round until as stored, based on a report from
// member by, which must use the same database as this node. It returns the rows that were not marked before.
//
// Deprecated: nodes look up rows themselves instead of relying on what other members report.
func (h *History) StoredUntil(until consensus.Round, by signing.Address) (rows []consensus.Row) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var changed []*attempt
	for _, a := range h.attempts {
		if a.Round > until {
			break
		}
		unstored := a.certifiedPairs() - len(a.stored)
		if unstored <= 0 { // the common case; keeps the call cheap enough for every status heartbeat
			continue
		}
		before := len(rows)
		rows = slices.Grow(rows, unstored)
		for _, c := range a.certificates {
			for _, pair := range c.Pairs {
				if _, known := a.stored[pair]; known {
					continue
				}
				a.markStored(StoredPrice{Round: a.Round, Pair: pair, By: by})
				rows = append(rows, c.Row(h.policy.Network, pair))
			}
		}
		if len(rows) > before {
			changed = append(changed, a)
		}
	}
	h.trimMemory(changed...)
	return rows
}

// NextUnstored returns the first attempt after the given round with a certified price that no node has
// confirmed as stored.
func (h *History) NextUnstored(after consensus.Round) (next consensus.Attempt, found bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	from, _ := slices.BinarySearchFunc(h.attempts, consensus.Attempt{Round: after + 1}, compareAttempt)
	for _, a := range h.attempts[from:] {
		if a.hasUnstored() {
			return a.Attempt, true
		}
	}
	return consensus.Attempt{}, false
}

func (a *attempt) hasUnstored() bool {
	for _, c := range a.certificates {
		for _, pair := range c.Pairs {
			if _, known := a.stored[pair]; !known {
				return true
			}
		}
	}
	return false
}

func (a *attempt) markStored(s StoredPrice) {
	if a.stored == nil {
		a.stored = make(map[price.Pair]StoredPrice, a.certifiedPairs())
	}
	a.stored[s.Pair] = s
}

// certifiedPairs returns the total number of pairs in the attempt's certificates.
func (a *attempt) certifiedPairs() int {
	pairs := 0
	for _, c := range a.certificates {
		pairs += len(c.Pairs)
	}
	return pairs
}
