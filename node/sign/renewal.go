package sign

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// toRenew returns the pairs to observe in an attempt even if they are quiet, in no order (rule 7.7). Call it when the
// attempt begins, because the engine soon drops the previous one.
//
// A member that restarts in the middle of a round observes alone, because the others have found the pairs quiet. So if
// the previous attempt had too few observations, all members observe the pairs that are outdated for its observers.
func (o *Observer) toRenew(a consensus.Attempt) (pairs []price.Pair) {
	if o.Policy.DeviationThreshold == 0 || o.Policy.Open() {
		return nil
	}
	for _, previous := range o.Engine.Attempts() {
		isPrevious := previous.Round == a.Round && previous.Number+1 == a.Number
		if !isPrevious || len(previous.Observations) >= o.Policy.In(a.Round).Quorum {
			continue
		}
		witnesses := o.Syncer.Evidence().Witnesses
		for _, observation := range previous.Observations {
			// A price from before the observer's last unrecorded round would itself be outdated. Without a statement, any is.
			if lastUnrecorded := witnesses[observation.Observer].LastUnrecorded(); a.Round >= lastUnrecorded {
				pairs = append(pairs, o.lastSignedBefore(lastUnrecorded, observation.Pairs)...)
			}
		}
	}
	return pairs
}

// lastSignedBefore returns those of the pairs that are in GP_PAIRS, and have no certificate from the round or later.
func (o *Observer) lastSignedBefore(round consensus.Round, pairs []price.Pair) []price.Pair {
	return slices.DeleteFunc(slices.Clone(pairs), func(pair price.Pair) bool {
		_, isConfigured := slices.BinarySearch(o.Policy.Pairs, pair)
		return !isConfigured || o.Engine.LastPrice(pair).Round >= round
	})
}
