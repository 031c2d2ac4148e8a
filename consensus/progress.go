package consensus

import (
	"cmp"
	"time"
)

// Progress describes an attempt that a node hasn't finished (rule 5.3).
type Progress struct {
	Attempt  Attempt
	Observed time.Time // when this node observed or, until then, when the latest observation arrived
	Quorum   time.Time // when the observations reached a quorum; zero until then
	Proposed bool      // the node has a report
	// Expected is false if the observations leave nothing to sign.
	Expected bool
}

// Unfinished returns the earliest attempt that is unfinished and hasn't ended, or false if there is none.
func (e *Engine) Unfinished(now time.Time) (Progress, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.attempts {
		if !now.Before(t.end) || !e.ledger.anyOpen(t.Round, e.known.pairs) {
			continue
		}
		// Without a certificate, peers need the observations to learn that there is nothing to sign.
		if expected := e.expectsCertificate(t); expected || t.firstCertificate.IsZero() {
			return Progress{t.Attempt, cmp.Or(t.observed, t.lastArrival), t.firstTurn, len(t.proposals) > 0, expected}, true
		}
	}
	return Progress{}, false
}

// expectsCertificate reports whether some node may sign one of the open pairs.
func (e *Engine) expectsCertificate(t *attempt) bool {
	if t.firstTurn.IsZero() {
		return true
	}
	// The proposer may have observations that support more pairs. Its report would have included them.
	mayLackSupport := t.firstCertificate.IsZero() && len(t.held) < len(t.observers)
	for pair, seen := range pricesByPair(t.observations(), e.ledger.openPairs(t.Round)) {
		current, supported := e.currentPrice(t, pair, seen)
		if (supported || mayLackSupport) && e.policy.IsDue(t.Round, pair, current, e.ledger.lastPrice(pair)) {
			return true
		}
	}
	return false
}
