package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// Rounds is the response from /v1/rounds, sorted newest first.
type Rounds struct {
	Source string          `json:"source,omitempty"`
	Rounds []history.Round `json:"rounds"`
}

func listRounds(ctx context.Context, n Node, r *request) (Rounds, error) {
	rounds, err := findRounds(ctx, n, r, history.Query{Pair: r.pair, ID: r.id, Limit: r.limit})
	if err != nil {
		return Rounds{}, err
	}
	return Rounds{Source: sourceLabel(n.Recorded()), Rounds: nonNil(rounds)}, nil
}

// Round is the response from /v1/rounds/{round}.
type Round struct {
	roundData
	Source string `json:"source,omitempty"`
}

// roundData gives Round's embedded field a different name. A field named Round would shadow
// history.Round.Round.
type roundData = history.Round

// roundAtTime returns the round that contains the requested time. A round of an earlier interval is found by its start.
func roundAtTime(ctx context.Context, n Node, r *request) (Round, error) {
	policy := n.Policy()
	current := policy.RoundAt(r.at)
	for _, round := range slices.Compact([]consensus.Round{consensus.Round(max(0, r.at.Unix())), current}) {
		rounds, err := findRounds(ctx, n, r, history.Query{Pair: r.pair, Round: &round, Limit: 1})
		if err != nil {
			return Round{}, err
		}
		if len(rounds) > 0 {
			return Round{roundData: rounds[0], Source: sourceLabel(n.Recorded())}, nil
		}
	}
	return Round{}, fmt.Errorf("%w: this node has no data for round %d", ErrNotFound, current)
}

// findRounds searches memory first, and queues for the journal or the database only on a miss.
func findRounds(ctx context.Context, n Node, r *request, q history.Query) ([]history.Round, error) {
	if err := r.acquire(ctx, r.queues.memory); err != nil {
		return nil, err
	}
	fullID := len(q.ID) == len(signing.Digest{})
	if q.Round == nil && !fullID {
		return n.Rounds(ctx, q) // other queries are always served from memory
	}

	rounds, err := n.Rounds(withoutWaiting(ctx), q)
	if err == nil && len(rounds) > 0 {
		return rounds, nil
	}

	queue := r.queues.journal
	if fullID {
		queue = r.queues.store // only the database can map an old ID to its round
	}
	if err := r.acquire(ctx, queue); err != nil {
		return nil, err
	}
	return n.Rounds(ctx, q)
}
