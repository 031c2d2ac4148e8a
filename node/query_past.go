package node

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// PriceAt returns the stored price of the newest round that began at or before a time. Rows that lack the
// quorum of their round are passed over. If the node can't know who counted then, it says so instead of
// giving an older price. Errors wrap api.ErrNotFound.
func (n *Node) PriceAt(ctx context.Context, pair price.Pair, at time.Time) (consensus.Row, error) {
	signatures := consensus.NewVerifier(func(signing.Address) bool { return true }, 0)
	var undecided []consensus.Row // by signers who may have been members; at most maxRivals
	for row, err := range n.rowsUntil(ctx, pair, at) {
		if err != nil {
			return consensus.Row{}, err
		}
		if !n.namesQuorum(&row) {
			if n.mayBeOfUnknownMembers(row.Round()) && len(undecided) < maxRivals {
				undecided = append(undecided, row)
			}
			continue
		}
		if signatures.Verify(&row) != nil {
			continue
		}
		for _, newer := range undecided {
			if newer.Round() > row.Round() && signatures.Verify(&newer) == nil {
				return consensus.Row{}, unknownMembersError(&newer)
			}
		}
		return row, nil
	}
	return consensus.Row{}, fmt.Errorf(
		"%w: the price store has no older price of %s by members that this node knows", api.ErrNotFound, pair)
}

// rowsUntil yields the rows of the rounds that began at or before a time, the newest first, of two pages.
// If entries can't be read, it ends with an error that says so.
func (n *Node) rowsUntil(ctx context.Context, pair price.Pair, at time.Time) iter.Seq2[consensus.Row, error] {
	nextSecond := at.Truncate(time.Second).Add(time.Second)
	query := store.Query{Network: n.cfg.Network, Pair: pair, Until: nextSecond}
	return func(yield func(consensus.Row, error) bool) {
		// The second page is larger: the first may be full of false rows.
		unreadable := 0
		for _, limit := range []int{maxRivals, store.MaxRows} {
			query.Limit = limit
			page, err := n.prices.List(ctx, query)
			if err != nil {
				yield(consensus.Row{}, err)
				return
			}
			for _, row := range page.Rows {
				if !yield(row, nil) {
					return
				}
			}
			unreadable += page.Junk
			if page.Next == "" {
				break
			}
			query.Below = page.Next
		}
		if unreadable > 0 {
			yield(consensus.Row{}, fmt.Errorf("%w: no older price of %s was found, but %d entries can't be read",
				api.ErrNotFound, pair, unreadable))
		}
	}
}

// namesQuorum reports whether a row names a quorum of its round. It verifies no signature, so rows of
// strangers cost next to nothing.
func (n *Node) namesQuorum(row *consensus.Row) bool {
	return consensus.HasQuorum(row.SignData, n.policy.In(row.Round())) || n.earlier.NameQuorum(row)
}

// mayBeOfUnknownMembers reports whether a round exists, but is too old for the node to know its members.
func (n *Node) mayBeOfUnknownMembers(round consensus.Round) bool {
	_, _, exists := n.policy.Times(consensus.Attempt{Round: round})
	return exists && n.earlier.Unknown(round)
}

func unknownMembersError(row *consensus.Row) error {
	return fmt.Errorf("%w: the price of %s at %s is not by a quorum that this node knows; if the members have "+
		"changed, give GP_SIGNERS a roster with dates",
		api.ErrNotFound, row.Pair, global.RFC3339(row.RoundTime.Time))
}
