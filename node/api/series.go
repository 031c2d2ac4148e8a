package api

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// SeriesNode is a Node with time series, as each node of this version is. These methods are not in Node,
// because programs may implement that as it was released. They do no I/O, and are called concurrently.
type SeriesNode interface {
	Node
	// Pairs returns the pairs in the order of GP_PAIRS. The caller must not change the list.
	Pairs() []price.Pair
	// MadeUp reports whether the node's source invents the prices of a pair.
	MadeUp(pair price.Pair) bool
	// Series returns the stored prices of the node's network.
	Series() *store.Series
}

// AsSeriesNode returns n if it is a SeriesNode. Any other Node gets its candles from StoredPrices, and has no
// change of pairs.
func AsSeriesNode(n Node) SeriesNode {
	if full, ok := n.(SeriesNode); ok {
		return full
	}
	return plainNode{n}
}

type plainNode struct{ Node }

func (n plainNode) Pairs() []price.Pair { return n.Policy().Pairs }

func (plainNode) MadeUp(price.Pair) bool { return false }

func (n plainNode) Series() *store.Series {
	policy := n.Policy()
	now := func() time.Time { return n.Network().Time.Time }
	return store.NewSeries(n, policy.Network, store.PaceOf(&policy), now)
}

// List implements store.Lister.
func (n plainNode) List(ctx context.Context, q store.Query) (store.Page, error) {
	return n.StoredPrices(ctx, q)
}
