package api

import (
	"context"

	"github.com/gossip-price/gossip-price/global/price"
)

// Thresholds is the response from /v1/thresholds. It says how far the market can move from a pair's latest price
// before the network signs another.
type Thresholds struct {
	Default uint64                `json:"default_ppm" jsonschema:"in parts per million; 0 if every round is signed"`
	Pairs   map[price.Pair]uint64 `json:"pairs_ppm,omitempty" jsonschema:"the pairs that have their own threshold"`
}

func getThresholds(ctx context.Context, n Node, r *request) (Thresholds, error) {
	policy := n.Policy()
	thresholds := Thresholds{Default: policy.DeviationThreshold}
	if thresholds.Default > 0 { // otherwise the pairs' own don't apply
		thresholds.Pairs = policy.Thresholds
	}
	return thresholds, r.acquire(ctx, r.queues.memory)
}
