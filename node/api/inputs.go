package api

import (
	"context"

	"github.com/gossip-price/gossip-price/global/price"
)

// Inputs is the response from /v1/inputs.
type Inputs struct {
	Network string       `json:"network"`
	Pairs   price.Inputs `json:"pairs"`
}

// deriver is a node that computes prices itself, which a mirror doesn't.
type deriver interface {
	Node
	Inputs() price.Inputs
}

func getInputs(ctx context.Context, n deriver, r *request) (Inputs, error) {
	return Inputs{Network: n.Policy().Network, Pairs: n.Inputs()}, r.acquire(ctx, r.queues.memory)
}
