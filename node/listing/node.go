package listing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// Node reads prices from a node's HTTP API.
type Node struct {
	*api.Client
	Notes io.Writer // receives notices about the prices
}

// Pairs implements Source.
func (n Node) Pairs(ctx context.Context) ([]api.Pair, error) {
	response, err := n.getPairs(ctx)
	if err != nil {
		return nil, err
	}
	n.noteReplay(&response, "")
	return response.Pairs, nil
}

// Series lets the node reject unknown pairs, because its database may contain pairs that are not in GP_PAIRS.
func (n Node) Series(ctx context.Context, pair price.Pair) (CandleSeries, error) {
	response, err := n.getPairs(ctx)
	if err != nil {
		return CandleSeries{}, err
	}
	if pair == "" && len(response.Pairs) > 0 {
		pair = response.Pairs[0].Pair // the node lists them in GP_PAIRS order
	}
	n.noteReplay(&response, pair)
	return CandleSeries{Pair: pair, Candles: n.Candles}, nil
}

func (n Node) getPairs(ctx context.Context) (response api.Pairs, err error) {
	err = n.Get(ctx, "/v1/pairs", nil, &response)
	if errors.Is(err, api.ErrNotFound) {
		err = fmt.Errorf("%w; query a gossip node, or read its database with --database", err)
	}
	return response, err
}

// noteReplay prints a notice if the node's prices are not live. pair may be empty.
func (n Node) noteReplay(response *api.Pairs, pair price.Pair) {
	isMadeUp := func(p api.Pair) bool { return p.MadeUp && p.Pair == pair }
	switch {
	case slices.ContainsFunc(response.Pairs, isMadeUp):
		fmt.Fprintf(n.Notes, "demo mode: this node's %s prices are synthetic\n", pair)
	case response.Source != "":
		fmt.Fprintln(n.Notes, "demo mode: this node's prices are recorded, not live")
	}
}

// pendingRound returns the rows of the last round that started at or before at, sorted by pair. It returns none if
// all of them are stored. An empty pair means all pairs.
func (n Node) pendingRound(ctx context.Context, pair price.Pair, at time.Time) (rows []consensus.Row, err error) {
	pairs := []price.Pair{pair}
	if pair == "" {
		if pairs, err = n.pairsThatMayBePending(ctx, at); err != nil {
			return nil, err
		}
	}
	var newest consensus.Round
	for _, pair := range pairs {
		var response struct{ Proof consensus.Row }
		err := n.Get(ctx, "/v1/prices/latest", url.Values{"pair": {string(pair)}, "at": {global.RFC3339(at)}}, &response)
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
func (n Node) pairsThatMayBePending(ctx context.Context, at time.Time) (pairs []price.Pair, err error) {
	var network members.Network
	_ = n.Get(ctx, "/v1/network", nil, &network) // this only saves requests, and a public proxy hides the route
	for _, member := range network.Members {
		if member.Address == network.Self && !member.StoredUntil.Before(at) {
			return nil, nil
		}
	}
	var recent api.Rounds
	if err := n.Get(ctx, "/v1/rounds", url.Values{"limit": {"1"}}, &recent); err != nil {
		return n.listPairs(ctx) // a proxy may serve only prices
	}
	for _, round := range recent.Rounds {
		for _, result := range round.Prices {
			pairs = append(pairs, result.Pair)
		}
	}
	return pairs, nil
}

func (n Node) listPairs(ctx context.Context) (pairs []price.Pair, err error) {
	var response api.Pairs
	err = n.Get(ctx, "/v1/pairs", nil, &response)
	for _, listed := range response.Pairs {
		pairs = append(pairs, listed.Pair)
	}
	return pairs, err
}
