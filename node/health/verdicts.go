package health

import (
	"cmp"
	"slices"

	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// This file chooses, from the verdicts of the recent rounds, those that describe each pair now. A verdict is
//
//   - settled if the pair needs nothing more, because it was signed, quiet or halted;
//   - final if no further message can change it;
//   - conclusive if it is final, or is settled and waits only for members that are offline.

// Current returns, for each pair, the verdict that its safety margin is based on.
func (n *Network) Current() (current []*agreement.Verdict) {
	if len(n.Verdicts) == 0 {
		return nil
	}
	for pair := range n.Verdicts[0] {
		current = append(current, currentVerdict(n, pair))
	}
	return current
}

// currentVerdict returns a pair's latest conclusive verdict. If that one has no quorum, or there is none, a newer
// settled verdict is used instead, so that waiting for one member's observation doesn't look like an outage.
// The last resort is the newest verdict.
func currentVerdict(n *Network, pair int) *agreement.Verdict {
	var newestSettled *agreement.Verdict
	for _, round := range slices.Backward(n.Verdicts) {
		v := &round[pair]
		switch isConclusive := n.IsConclusive(v); {
		case isConclusive && v.Settled():
			return v
		case isConclusive:
			return cmp.Or(newestSettled, v)
		case v.Settled() && newestSettled == nil:
			newestSettled = v
		}
	}
	return cmp.Or(newestSettled, &n.Verdicts[len(n.Verdicts)-1][pair])
}

// IsConclusive reports whether a verdict says all that will be known about the members that are online.
func (n *Network) IsConclusive(v *agreement.Verdict) bool {
	return v.Final || v.Settled() && !slices.ContainsFunc(n.Members, func(m members.Member) bool {
		return !m.IsOffline() && v.Of(m.Address).Stance == agreement.Pending
	})
}
