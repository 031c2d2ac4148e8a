package history

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/agreement"
)

// New returns an empty History for a node whose first round is began. It always treats the highest round as the
// latest, even after the clock is set back.
//
// Deprecated: Use [NewWithClock].
func New(policy consensus.Policy, self signing.Address, began consensus.Round) *History {
	policy.Interval = max(policy.Interval, time.Second) // a caller that only records may leave it unset
	h := NewWithClock(policy, self, began.Start)
	h.began, h.started = began, time.Time{} // no attempt counts as part of the startup
	highest := began
	h.now = func() time.Time { // h.mu is held
		if len(h.attempts) > 0 {
			highest = max(highest, h.attempts[len(h.attempts)-1].Round)
		}
		return highest.Start()
	}
	return h
}

// minOutlierRounds is the minimum number of outlier rounds for a pair that is not observed every round.
const minOutlierRounds = 3

// farPairs returns Own.Far, which only programs other than the node read. It lists the pairs for which this node was
// an outlier in more than half of the compared rounds. Once a pair has been an outlier three times, it is compared only
// with the rounds in which this node observed it, because an overloaded node rotates through its pairs.
func (h *History) farPairs(compared int) (far []price.Pair) {
	if h.disagreements == 0 { // spares a healthy node the work
		return nil
	}
	for i, pair := range h.policy.Pairs {
		outliers := h.countVerdicts(i, h.isOutvoted)
		if 2*outliers > compared || outliers >= minOutlierRounds && 2*outliers > h.countVerdicts(i, h.hasOwnPrice) {
			far = append(far, pair)
		}
	}
	return far
}

func (h *History) hasOwnPrice(v *agreement.Verdict) bool { return !v.Of(h.self).Price.IsZero() }

// countVerdicts counts the compared rounds whose verdict matches, for the pair at a position in GP_PAIRS.
func (h *History) countVerdicts(position int, matches func(*agreement.Verdict) bool) (rounds int) {
	for _, t := range h.tallies {
		if t.compared && matches(&t.verdicts[position]) {
			rounds++
		}
	}
	return rounds
}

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
