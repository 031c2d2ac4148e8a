package history

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// StoredPrice says that the price of a pair and round is in the price store.
type StoredPrice struct {
	Round consensus.Round
	Pair  price.Pair
	By    signing.Address // the member that says so; zero: this node has seen or written the row itself
	Row   *consensus.Row  // the row that was seen, if it is not that of the node's own certificate
}

// Stored records that prices are in the price store, and returns the rows for which that is news. Once the
// store's row was seen, its price is shown. Prices of forgotten attempts are ignored.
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
		bringsRow := s.Row != nil && previous.Row == nil
		if !known || bringsRow {
			a.markStored(s)
		}
		if !known {
			rows = append(rows, a.answer(h.policy.Network, s.Pair).row)
		}
		if !slices.Contains(changed, a) {
			changed = append(changed, a)
		}
	}
	h.trimMemory(changed...)
	return rows
}

// StoredUntil records that a member has seen all rows up to a round in the price store that it shares with
// this node. It returns the rows of this node's certificates for which that is news.
func (h *History) StoredUntil(until consensus.Round, by signing.Address) (rows []consensus.Row) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var changed []*attempt
	for _, a := range h.attempts {
		if a.Round > until {
			break
		}
		unstored := a.certifiedPairs() - len(a.stored)
		if unstored <= 0 { // true of nearly all attempts, which keeps a call for each heartbeat cheap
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

// NextUnstored returns the first attempt after a round that has a certified price of which neither this node
// nor any member has seen a row.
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

// certifiedPairs returns how many pairs the attempt's certificates have.
func (a *attempt) certifiedPairs() int {
	pairs := 0
	for _, c := range a.certificates {
		pairs += len(c.Pairs)
	}
	return pairs
}
