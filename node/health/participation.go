package health

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

const participationRounds = 16

// WithParticipation returns a copy of n that has, for each member, the rounds in which it had a price and its largest
// current deviation. Judge leaves them out, because they are expensive with many pairs, and no check needs them.
func (n *Network) WithParticipation() Network {
	result, current := *n, n.Current()
	result.Members = slices.Clone(n.Members)
	distinct := make([][]*agreement.Verdict, len(n.Verdicts))
	for k, round := range n.Verdicts {
		for i := range round {
			if (i == 0 || !isAlike(&round[i], &round[i-1])) && n.IsConclusive(&round[i]) {
				distinct[k] = append(distinct[k], &round[i])
			}
		}
	}
	for i := range n.Members {
		m, p := &result.Members[i], new(members.Participation)
		for k := len(distinct) - 1; k >= 0 && p.Rounds < participationRounds; k-- {
			countRound(p, m.Address, distinct[k])
		}
		for _, v := range current {
			d := v.Deviation(v.Of(m.Address))
			if d != nil && (p.Deviation == nil || max(*d, -*d) > max(*p.Deviation, -*p.Deviation)) {
				p.Deviation, p.Pair = d, v.Pair
			}
		}
		if p.Rounds > 0 {
			m.Participation = p
		}
	}
	return result
}

func countRound(p *members.Participation, member signing.Address, verdicts []*agreement.Verdict) {
	count := func(matches func(agreement.Vote) bool) int {
		if slices.ContainsFunc(verdicts, func(v *agreement.Verdict) bool { return matches(v.Of(member)) }) {
			return 1
		}
		return 0
	}
	p.Rounds += count(func(vote agreement.Vote) bool { return vote.Stance != agreement.NotAsked })
	p.Observed += count(func(vote agreement.Vote) bool { return !vote.Price.IsZero() })
	p.Outliers += count(agreement.Vote.IsOutlier)
}

// isAlike reports whether two pairs fared the same. Most do, so skipping them saves most of the work.
func isAlike(a, b *agreement.Verdict) bool {
	isUnanimous := a.IsUnanimous() && b.IsUnanimous()
	return a.Attempt == b.Attempt && a.Settled() && b.Settled() && (isUnanimous || a.HasSameStances(b))
}
