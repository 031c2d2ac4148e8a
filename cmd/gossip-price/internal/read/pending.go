package read

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// nodeAPI is implemented by a cli.Source that reads from a node or a mirror.
type nodeAPI interface {
	Get(ctx context.Context, path string, query url.Values, result any) error
}

// pendingRound returns the rows of the last round that started at or before at, sorted by pair. It returns none if
// all of them are stored. An empty pair means all pairs.
func pendingRound(ctx context.Context, node nodeAPI, pair price.Pair, at time.Time) (rows []consensus.Row, err error) {
	pairs := []price.Pair{pair}
	if pair == "" {
		if pairs, err = pairsThatMayBePending(ctx, node, at); err != nil {
			return nil, err
		}
	}
	var newest consensus.Round
	for _, pair := range pairs {
		var response struct{ Proof consensus.Row }
		err := node.Get(ctx, "/v1/prices/latest", url.Values{"pair": {string(pair)}, "at": {global.RFC3339(at)}}, &response)
		if errors.Is(err, api.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, response.Proof)
		newest = max(newest, response.Proof.Round())
	}
	rows = slices.DeleteFunc(rows, func(row consensus.Row) bool { return row.Round() < newest })
	if !slices.ContainsFunc(rows, func(row consensus.Row) bool { return row.CreatedTime.IsZero() }) {
		return nil, nil
	}
	slices.SortFunc(rows, func(a, b consensus.Row) int { return cmp.Compare(a.Pair, b.Pair) })
	return rows, nil
}

// pairsThatMayBePending returns the node's pairs, unless it has stored all its prices up to at. It prefers routes
// that work without the database. A mirror has no rounds, and no pending prices.
func pairsThatMayBePending(ctx context.Context, node nodeAPI, at time.Time) (pairs []price.Pair, err error) {
	var network members.Network
	_ = node.Get(ctx, "/v1/network", nil, &network) // this only saves requests, and a public proxy hides the route
	for _, member := range network.Members {
		if member.Address == network.Self && !member.StoredUntil.Before(at) {
			return nil, nil
		}
	}
	var recent api.Rounds
	if err := node.Get(ctx, "/v1/rounds", url.Values{"limit": {"1"}}, &recent); err != nil {
		return listPairs(ctx, node) // a proxy may serve only prices
	}
	for _, round := range recent.Rounds {
		for _, result := range round.Prices {
			pairs = append(pairs, result.Pair)
		}
	}
	return pairs, nil
}

func listPairs(ctx context.Context, node nodeAPI) (pairs []price.Pair, err error) {
	var response api.Pairs
	err = node.Get(ctx, "/v1/pairs", nil, &response)
	for _, listed := range response.Pairs {
		pairs = append(pairs, listed.Pair)
	}
	return pairs, err
}
