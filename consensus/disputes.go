package consensus

import (
	"math/bits"
	"slices"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// A member signs all of a report or none of it, so one pair that violates its limits would cost every other pair its
// signature. A proposer therefore chooses its pairs by the limits that the members have announced (rule 4.12).

// withoutDisputed returns those of the pairs that a quorum of the observers can sign together. After the first turn, a
// member that the quorum relied on may have failed to sign, so the undisputed pairs then go first, on their own.
func (e *Engine) withoutDisputed(t *attempt, observations []*Observation, pairs []price.Pair) []price.Pair {
	objectors := e.objectors(t, observations, pairs)
	if len(objectors) == 0 {
		return pairs
	}
	if t.turns[0] != e.self && len(objectors) < len(pairs) {
		return slices.DeleteFunc(pairs, func(pair price.Pair) bool { return objectors[pair] != 0 })
	}
	var signable []price.Pair
	var lost uint32
	for _, pair := range pairs {
		if len(observations)-bits.OnesCount32(lost|objectors[pair]) >= t.term.Quorum {
			signable, lost = append(signable, pair), lost|objectors[pair]
		}
	}
	return signable
}

// objectors returns the disputed pairs. Each has a bit set for every observation whose observer doesn't support it.
func (e *Engine) objectors(t *attempt, observations []*Observation, pairs []price.Pair) map[price.Pair]uint32 {
	objectors := map[price.Pair]uint32{}
	for i, o := range observations {
		differing := e.policy.LimitsOf(o.Observer)
		if len(differing) == 0 {
			continue
		}
		for pair, seen := range pricesByPair(observations, pairs) {
			if limits, differs := differing[pair]; differs && !e.policy.supported(t.Round, limits, seen, t.term.Quorum) {
				objectors[pair] |= 1 << i
			}
		}
	}
	return objectors
}

// LimitsOf calls OtherLimits, unless that is nil.
func (p *Policy) LimitsOf(member signing.Address) map[price.Pair]price.Limits {
	if p.OtherLimits == nil {
		return nil
	}
	return p.OtherLimits(member)
}
