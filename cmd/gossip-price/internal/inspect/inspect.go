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

// askTimeout bounds all questions of a command to a node together.
const askTimeout = 5 * time.Second

// askRounds asks a node for rounds, the newest first.
func askRounds(ctx context.Context, node *api.Client, query url.Values) ([]history.Round, error) {
	var answer struct{ Rounds []history.Round }
	err := node.Get(ctx, "/v1/rounds", query, &answer)
	return answer.Rounds, err
}

// newestDecided returns the newest round in which no price is still to come, or the oldest of the rounds.
func newestDecided(rounds []history.Round) *history.Round {
	for i := range rounds {
		if !slices.ContainsFunc(rounds[i].Prices, func(p history.Price) bool { return p.State == history.Open }) {
			return &rounds[i]
		}
	}
	return &rounds[len(rounds)-1]
}
