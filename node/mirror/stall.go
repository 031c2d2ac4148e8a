package mirror

import (
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// isStalled reports whether the mirror has stopped getting prices for no good reason. Unlike the price check, it looks
// only at the newest round of the pairs that aren't halted, so that it ignores the progress of a backfill.
func (s *service) isStalled(ctx context.Context, nodes []*api.Client) bool {
	s.mu.Lock()
	var newest time.Time
	for pair := range s.latest {
		if round := s.latest[pair].RoundTime.Time; round.After(newest) && !s.halted[pair] {
			newest = round
		}
	}
	anyHalted := len(s.halted) > 0
	s.mu.Unlock()
	if newest.IsZero() {
		return !anyHalted
	}
	overdue := slices.DeleteFunc(s.Pairs(), func(pair price.Pair) bool {
		latest, _ := s.Latest(pair)
		return !latest.RoundTime.Equal(newest) || !latest.Stale || latest.Halted
	})
	switch {
	case len(overdue) == 0:
		return false
	case len(nodes) == 0: // a database or a file can't report a halt, so only a failure counts
		return len(s.Ready()) > 0
	default:
		return !confirmRound(ctx, nodes, overdue, newest)
	}
}

// confirmRound reports whether, for each pair, at least half of the nodes that list it expect no price after the given
// round yet. They know the network's GP_HEARTBEAT, which the mirror may not. A pair that none lists is retired.
func confirmRound(ctx context.Context, nodes []*api.Client, pairs []price.Pair, round time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, minPause)
	defer cancel()
	responses := api.GetFromAll[api.Pairs](ctx, nodes, "/v1/pairs")
	// A source that lists no pair, such as a mirror that is still empty, hasn't retired any.
	responses = slices.DeleteFunc(responses, func(response *api.Pairs) bool { return len(response.Pairs) == 0 })
	for _, pair := range pairs {
		listings, votes := 0, 0
		for _, response := range responses {
			i := slices.IndexFunc(response.Pairs, func(p api.Pair) bool { return p.Pair == pair })
			if i < 0 {
				continue
			}
			listings++
			if response.Pairs[i].Confirms(round) {
				votes++
			}
		}
		if 2*votes < listings {
			return false
		}
	}
	return len(responses) > 0
}
