// Package inspect implements the commands that report on a node's health: status, why, doctor and
// healthcheck.
package inspect

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
)

// requestTimeout is the total time allowed for a command's requests to a node.
const requestTimeout = 5 * time.Second

// fetchRounds fetches rounds from a node, newest first.
func fetchRounds(ctx context.Context, node *api.Client, query url.Values) ([]history.Round, error) {
	var response struct{ Rounds []history.Round }
	err := node.Get(ctx, "/v1/rounds", query, &response)
	return response.Rounds, err
}

// newestDecided returns the newest round in which every pair has an outcome. If there is no such round, it
// returns the oldest.
func newestDecided(rounds []history.Round) *history.Round {
	for i := range rounds {
		if !slices.ContainsFunc(rounds[i].Prices, func(p history.Price) bool { return p.State == history.Open }) {
			return &rounds[i]
		}
	}
	return &rounds[len(rounds)-1]
}
