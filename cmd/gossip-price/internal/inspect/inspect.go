// Package inspect implements the commands that report on a node's health: status, why, doctor and healthcheck. It
// only parses flags and prints, and may use a node's API, package doctor and the types of their results.
package inspect

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// requestTimeout is the total time allowed for a command's requests to a node.
const requestTimeout = 5 * time.Second

// fetchRounds fetches rounds from a node, newest first.
func fetchRounds(ctx context.Context, node *api.Client, query url.Values) ([]history.Round, error) {
	var response struct{ Rounds []history.Round }
	err := node.Get(ctx, "/v1/rounds", query, &response)
	return response.Rounds, err
}

// latestRound returns the newest round that is decided or stalled, so that a healthy network always shows a
// result, and a failing one its present state. If there is no such round, it returns the oldest.
func latestRound(rounds []history.Round) *history.Round {
	for i := range rounds {
		if r := &rounds[i]; len(unpriced(r)) == 0 || !r.Running || isStalled(r) {
			return r
		}
	}
	return &rounds[len(rounds)-1]
}

// isStalled reports whether a round's last finished attempt failed: it had no observations, or it signed nothing
// although an open pair was observed. A healthy round can take several attempts too, if a source is rate-limited.
func isStalled(r *history.Round) bool {
	if len(r.Attempts) < 2 {
		return false
	}
	finished, open := &r.Attempts[len(r.Attempts)-2], unpriced(r)
	isOpen := func(p history.ObservedPrice) bool { return slices.Contains(open, p.Pair) }
	hasOpen := func(o history.Observation) bool { return slices.ContainsFunc(o.Prices, isOpen) }
	isRelevant := len(finished.Observations) == 0 || slices.ContainsFunc(finished.Observations, hasOpen)
	return isRelevant && !hasCertificate(finished)
}

func hasCertificate(a *history.Attempt) bool {
	return slices.ContainsFunc(a.Proposals, func(p history.Proposal) bool { return p.Certified })
}

// unpriced returns the pairs that need a price in a round, but have none.
func unpriced(r *history.Round) (pairs []price.Pair) {
	for i := range r.Prices {
		if p := &r.Prices[i]; p.State == history.Open || p.State == history.Missing {
			pairs = append(pairs, p.Pair)
		}
	}
	return pairs
}
