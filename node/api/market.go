package api

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// Market is what a Node may offer besides: its pairs as people listed them, and their history. Its methods do
// no I/O, and are called concurrently.
type Market interface {
	// Pairs returns the pairs in the order of GP_PAIRS. The caller must not change the list.
	Pairs() []price.Pair
	// MadeUp reports whether the node's source invents the prices of a pair.
	MadeUp(pair price.Pair) bool
	// Series returns the stored prices of the node's network.
	Series() *store.Series
}

// MarketOf returns the Market of a node. For a Node that is no Market it makes one of Policy and
// StoredPrices, which knows no change of pairs.
func MarketOf(n Node) Market {
	if market, ok := n.(Market); ok {
		return market
	}
	return plainMarket{n}
}

type plainMarket struct{ node Node }

func (m plainMarket) Pairs() []price.Pair { return m.node.Policy().Pairs }

func (plainMarket) MadeUp(price.Pair) bool { return false }

func (m plainMarket) Series() *store.Series {
	return store.NewSeries(m, m.node.Policy().Network, time.Now)
}

// List implements store.Lister.
func (m plainMarket) List(ctx context.Context, q store.Query) (store.Page, error) {
	return m.node.StoredPrices(ctx, q)
}

// HoldOf returns how long a price stays in force after its round, as store.Series.Tickers takes it.
func HoldOf(policy *consensus.Policy) time.Duration {
	if policy.DeviationThreshold == 0 {
		return 0
	}
	return policy.LongestPause()
}
