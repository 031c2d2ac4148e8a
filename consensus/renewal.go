package consensus

import (
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// A node that starts without a record of its attestations gets each pair signed once more, so that new trades can become
// final while a member is down (rule 7.7).
//
// For example, a pair's last price is from 12:00, and one of four members is down. The other three crash, and restart
// at 12:34, in the round of 12:30. All rounds up to that one are unrecorded, so the three can't rule out that the fourth
// has a later price. The certificate of 12:00 is outdated: it can't be final for a trade at 12:45. A certificate of 12:30
// can, because the three know what they have attested to since.

// SetUnrecorded tells a new engine the last round for which the node has no record of its attestations. mustRenew is whether
// the node is known to have run in such rounds. A first start has unrecorded rounds too, but renews nothing.
func (e *Engine) SetUnrecorded(last Round, mustRenew bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lastUnrecorded, e.mustRenew = last, mustRenew
}

// noteOwnHistory looks for this node's observation in an outdated certificate. After the loss of the data directory, that
// is the only sign that the node has run before.
func (e *Engine) noteOwnHistory(c *Certificate) {
	isOwn := func(o *Observation) bool { return o.Observer == e.self }
	if c.Round < e.lastUnrecorded && slices.ContainsFunc(c.Observations, isOwn) {
		e.mustRenew = true
	}
}

// pairsToPropose returns the sorted pairs that the observations support, and that are due or outdated (rules 4.8 and 7.7).
func (e *Engine) pairsToPropose(t *attempt, observations []*Observation) []price.Pair {
	pairs, quiet := e.dueAndQuietPairs(t, observations)
	// If the clock was set back, a new certificate would be outdated too.
	if !e.mustRenew || t.term.Open || t.Round < e.lastUnrecorded {
		return pairs
	}
	for _, q := range quiet {
		if q.Quorum && q.Last.Round < e.lastUnrecorded {
			pairs = append(pairs, q.Pair)
		}
	}
	slices.Sort(pairs)
	return pairs
}
