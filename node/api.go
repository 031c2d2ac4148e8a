package node

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
)

var _ api.Node = (*Node)(nil)

// Policy returns the node's consensus policy, with Roster and Quorum set for the current round.
func (n *Node) Policy() consensus.Policy {
	policy := n.Env.Policy
	term := policy.At(n.Now())
	policy.Roster = term.Members
	policy.Quorum = term.Quorum
	return policy
}

// Feed returns the event feed behind /v1/stream.
func (n *Node) Feed() *api.Feed { return n.feed }

// Pairs returns the pairs in GP_PAIRS order. The caller must not modify the slice.
func (n *Node) Pairs() []price.Pair { return n.listedPairs }

// listPairs returns the configured pairs in the given order, followed by any that order omits. A nil order
// means the order of GP_PAIRS.
func listPairs(cfg config.Config, order []price.Pair) []price.Pair {
	if order == nil {
		order = cfg.PairOrder()
	}
	var listed []price.Pair
	for _, pair := range slices.Concat(order, cfg.Pairs) {
		if slices.Contains(cfg.Pairs, pair) && !slices.Contains(listed, pair) {
			listed = append(listed, pair)
		}
	}
	return listed
}

// MadeUp reports whether the node's source generates synthetic prices for a pair.
func (n *Node) MadeUp(pair price.Pair) bool { return n.sources.IsSynthetic(pair) }

// Inputs returns what each pair is derived from. The caller must not modify the result.
func (n *Node) Inputs() price.Inputs { return n.inputs }

// Series returns the time series of the network's stored prices.
func (n *Node) Series() *store.Series { return n.series }

// Process names the node in /v1/summary.
func (*Node) Process() api.Process { return api.NodeProcess }

// Departure returns why a former member is not ready, or nil.
func (n *Node) Departure() *health.Check { return n.monitor.Departure() }
