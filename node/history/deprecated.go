package history

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// NextCertified returns the first round after the given one that has a certificate, or 0.
//
// Deprecated: Use [History.Rounds].
func (h *History) NextCertified(after consensus.Round) consensus.Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	from, _ := slices.BinarySearchFunc(h.attempts, consensus.Attempt{Round: after + 1}, compareAttempt)
	for _, a := range h.attempts[from:] {
		if len(a.certificates) > 0 {
			return a.Round
		}
	}
	return 0
}

// StoredUntil marks every certified price up to and including round until as stored, based on a report from
// member by, which must use the same database as this node. It returns the rows that were not marked before.
//
// Deprecated: Look up the rows in the database, and pass them to [History.Stored].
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
//
// Deprecated: Use [History.Rounds], and look for prices in the state [Certified].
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
