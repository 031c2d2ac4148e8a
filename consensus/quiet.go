package consensus

import "github.com/gossip-price/gossip-price/global/price"

// This file decides which prices are due. With GP_DEVIATIONTHRESHOLD set, a pair whose price has barely moved
// is called quiet, and needs no certificate.

// LastPrice is the most recent certified price of a pair.
type LastPrice struct {
	Round Round
	Price price.Price
}

// LastPrice returns a pair's most recent certified price. It is zero if there is none, or if the pair isn't in GP_PAIRS.
func (e *Engine) LastPrice(pair price.Pair) LastPrice {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.ledger.lastPrice(pair)
}

// Quiet is a pair that needed no certificate in an attempt, because its price was not due.
type Quiet struct {
	Pair   price.Pair
	Price  price.Price // the median, or this node's own price if Quorum is false
	Quorum bool        // whether a quorum supports the median
	Last   LastPrice   // the certified price it was compared with
}

// recordQuietPairs marks the pairs that were not due when an attempt ended, so that later attempts in the
// round skip them (rule 4.7). Only the first call for an attempt has any effect.
func (e *Engine) recordQuietPairs(t *attempt) {
	if t.finished {
		return
	}
	t.finished = true
	if e.policy.DeviationThreshold == 0 { // every pair is due
		return
	}
	_, t.quiet = e.dueAndQuietPairs(t, t.observations())
	pairs := make([]price.Pair, len(t.quiet))
	for i, q := range t.quiet {
		pairs[i] = q.Pair
	}
	e.ledger.record(t.Round, pairs, notDue)
}

// dueAndQuietPairs classifies the open pairs using the given observations. It returns the pairs that are both
// supported and due (rule 4.8), and the pairs that are not due. A pair that is due but unsupported is in
// neither list. Both lists are sorted.
func (e *Engine) dueAndQuietPairs(t *attempt, observations []*Observation) (due []price.Pair, quiet []Quiet) {
	for pair, seen := range pricesByPair(observations, e.ledger.openPairs(t.Round)) {
		current, supported := e.currentPrice(t, pair, seen)
		if last := e.ledger.lastPrice(pair); !e.policy.IsDue(t.Round, pair, current, last) {
			quiet = append(quiet, Quiet{Pair: pair, Price: current, Quorum: supported, Last: last})
		} else if supported {
			due = append(due, pair)
		}
	}
	return due, quiet
}

// currentPrice returns the price to judge a pair by: its median if that is supported, and otherwise this node's own
// price, if any (rule 4.7).
func (e *Engine) currentPrice(t *attempt, pair price.Pair, seen []price.Price) (current price.Price, supported bool) {
	if e.policy.supported(t.Round, e.policy.Limits[pair], seen, t.term.Quorum) {
		return price.LowerMedian(seen), true
	}
	if own := t.held[e.self]; own != nil {
		current, _ = own.Price(pair)
	}
	return current, false
}

// IsDue reports whether a pair needs a certificate in a round. last is zero if the pair has never had one.
func (p *Policy) IsDue(round Round, pair price.Pair, current price.Price, last LastPrice) bool {
	// Rule 4.6: an open pair without a threshold is due in every round.
	threshold := p.Threshold(pair)
	if threshold == 0 {
		return true
	}
	// Rule 4.6: a pair without a certificate is due.
	if last.Price.IsZero() {
		return true
	}
	// Rule 4.6: a pair is due if its newest certificate is at least GP_HEARTBEAT old.
	if round.Start().Sub(last.Round.Start()) >= p.maxQuiet() {
		return true
	}
	// Rule 4.6: a pair is due after a roster change. A contract that has revoked a key rejects the earlier certificate.
	if !p.In(round).Equal(p.In(last.Round)) {
		return true
	}
	// Rule 4.6: a pair is due if its price has moved by more than its threshold since then.
	return !current.Within(last.Price, threshold)
}
