package api

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// Thresholds is the response from /v1/thresholds. It says how far the market can move from a pair's latest price
// before the network signs another.
type Thresholds struct {
	Default uint64                `json:"default_ppm" jsonschema:"in parts per million; 0 if every round is signed"`
	Pairs   map[price.Pair]uint64 `json:"pairs_ppm,omitempty" jsonschema:"the pairs that have their own threshold"`
}

// Of returns a pair's threshold, in ppm.
func (t *Thresholds) Of(pair price.Pair) uint64 { return cmp.Or(t.Pairs[pair], t.Default) }

// MedianThresholds returns the lower median of each threshold in the responses, of which there must be at least one.
// They aren't signed, and one faulty node must not be able to make a relay pay for every round.
func MedianThresholds(responses []*Thresholds) *Thresholds {
	medianOf := func(pair price.Pair) uint64 {
		var reported []uint64
		for _, response := range responses {
			reported = append(reported, response.Of(pair))
		}
		slices.Sort(reported)
		return reported[(len(reported)-1)/2]
	}
	const unlisted = "" // no response has a threshold of its own for this pair
	median := &Thresholds{Default: medianOf(unlisted), Pairs: map[price.Pair]uint64{}}
	for _, response := range responses {
		for pair := range response.Pairs {
			median.Pairs[pair] = medianOf(pair)
		}
	}
	return median
}

func getThresholds(ctx context.Context, n Node, r *request) (Thresholds, error) {
	policy := n.Policy()
	thresholds := Thresholds{Default: policy.DeviationThreshold}
	if thresholds.Default > 0 { // otherwise the pairs' own don't apply
		thresholds.Pairs = maps.Clone(policy.Thresholds)
	}
	for pair, ppm := range thresholds.Pairs {
		thresholds.Pairs[pair] = max(ppm, 1) // for a pair that is signed in every round, because 0 would mean the default
	}
	return thresholds, r.acquire(ctx, r.queues.memory)
}
