package relay

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
)

// confirmationLifetime is how long the confirmation of an old price counts while no node responds, as in a restart.
const confirmationLifetime = time.Minute

const silenceRemedy = "Run `gossip-price status` on each node in GP_RELAYNODES. " +
	"If they are healthy, restart the relay, and check maxAge with `gossip-price contract check`."

// latePair is the result of querying the nodes about a pair whose newest price is older than usual.
type latePair struct {
	round       time.Time // of that price
	confirmedAt time.Time // when the nodes last confirmed that no newer price is due
	unexplained bool      // they no longer do
}

// isMissed reports whether the relay has waited too long for a pair's next price, and knows of no halt. The contract's
// price may still be within GP_RELAYHEARTBEAT, but it no longer follows the market. The chain check warns about it.
func (r *Relay) isMissed(pair price.Pair) bool {
	s, round := r.snapshot(), r.newestRound(pair)
	limit := r.usualSilence(&s) + 2*haltInterval // gives a new halt time to reach the relay
	return !round.IsZero() && time.Since(round) > limit && time.Since(s.haltedAt[pair]) > limit
}

// isSilent reports whether a pair is missed, and the nodes don't confirm that it is only quiet. That raises an alert.
func (r *Relay) isSilent(pair price.Pair) bool {
	late := r.snapshot().late[pair]
	return r.isMissed(pair) && late.unexplained && late.round.Equal(r.newestRound(pair))
}

// pairsWhere returns the relay's pairs that meet a condition.
func (r *Relay) pairsWhere(condition func(price.Pair) bool) []price.Pair {
	return slices.DeleteFunc(slices.Clone(r.Pairs), func(pair price.Pair) bool { return !condition(pair) })
}

// newestRound returns the round of the newest price that the nodes have sent for a pair, or zero if there is none.
func (r *Relay) newestRound(pair price.Pair) time.Time {
	prices, _ := r.cache.Of(pair)
	if len(prices) == 0 {
		return time.Time{}
	}
	return prices[len(prices)-1].RoundTime.Time
}

// usualSilence returns the longest expected gap between two prices. That is maxAge, unless the rounds are longer.
func (r *Relay) usualSilence(s *status) time.Duration {
	if round := r.cache.RoundLength(r.Heartbeat); round < r.Heartbeat {
		return max(s.settings.MaxAge, round+time.Minute)
	}
	return s.settings.MaxAge
}

// lateRounds returns the newest round of each pair for which that is older than usual.
func (r *Relay) lateRounds(s *status) map[price.Pair]time.Time {
	rounds, usual := map[price.Pair]time.Time{}, r.usualSilence(s)
	for _, pair := range r.Pairs {
		if round := r.newestRound(pair); !round.IsZero() && time.Since(round) > usual {
			rounds[pair] = round
		}
	}
	return rounds
}

// queryLatePairs records whether the nodes can explain each late pair. The relay can't tell by itself, because it
// doesn't know the nodes' GP_HEARTBEAT, which may exceed maxAge.
func (r *Relay) queryLatePairs(ctx context.Context, nodes []*api.Client) {
	s := r.snapshot()
	rounds := r.lateRounds(&s)
	for pair := range rounds {
		if time.Since(s.haltedAt[pair]) < haltInterval { // already explained
			delete(rounds, pair)
		}
	}
	var responses []*api.Pairs
	if len(rounds) > 0 {
		responses = fetchPairs(ctx, nodes)
	}
	late := map[price.Pair]latePair{}
	for pair, round := range rounds {
		var confirmedAt time.Time
		if len(responses) == 0 {
			confirmedAt = s.late[pair].confirmedAt
		} else if isConfirmed(responses, pair, round) {
			confirmedAt = time.Now()
		}
		late[pair] = latePair{round, confirmedAt, time.Since(confirmedAt) > confirmationLifetime}
	}
	r.update(func(s *status) { s.late = late })
}

// fetchPairs returns /v1/pairs from each node that responds.
func fetchPairs(ctx context.Context, nodes []*api.Client) []*api.Pairs {
	responses := make([]*api.Pairs, len(nodes))
	var requests sync.WaitGroup
	for i, node := range nodes {
		requests.Go(func() {
			if response := new(api.Pairs); node.Get(ctx, "/v1/pairs", nil, response) == nil {
				responses[i] = response
			}
		})
	}
	requests.Wait()
	return slices.DeleteFunc(responses, func(response *api.Pairs) bool { return response == nil })
}

// isConfirmed reports whether at least half of the responses have the given round as the pair's latest, and don't
// expect a newer one yet.
func isConfirmed(responses []*api.Pairs, pair price.Pair, round time.Time) bool {
	confirms := func(p api.Pair) bool {
		return p.Pair == pair && p.RoundTime.Equal(round) && (p.Halted || p.Stale != nil && !*p.Stale)
	}
	votes := 0
	for _, response := range responses {
		if slices.ContainsFunc(response.Pairs, confirms) {
			votes++
		}
	}
	return 2*votes >= len(responses)
}

// reportSilence logs that pairs are silent, subject to throttling, and when none is any longer.
func (r *Relay) reportSilence() {
	warning := &r.reported.silence
	if silent := r.pairsWhere(r.isSilent); len(silent) > 0 {
		if names := health.Named(silent, ", "); warning.raise(names) {
			r.Log.Warn("nodes have stopped sending prices", "pairs", names, "remedy", silenceRemedy)
		}
	} else if warning.active {
		r.Log.Info("nodes are no longer silent")
		warning.resolve()
	}
}
