package api

import (
	"context"
	"fmt"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/history"
)

// Rounds is the answer of /v1/rounds, the newest first.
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

// Round is the answer of /v1/rounds/{round}.
type Round struct {
	seen
	Source string `json:"source,omitempty"`
}

// seen renames the embedded field of Round. Under its own name it would hide the field history.Round.Round.
type seen = history.Round

// roundAtTime answers with the round that was running at a time.
func roundAtTime(ctx context.Context, n Node, r *request) (Round, error) {
	policy := n.Policy()
	round := policy.RoundAt(r.at)
	rounds, err := findRounds(ctx, n, r, history.Query{Pair: r.pair, Round: &round, Limit: 1})
	if err != nil {
		return Round{}, err
	}
	if len(rounds) == 0 {
		return Round{}, fmt.Errorf("%w: this node saw nothing of the round %d", ErrNotFound, round)
	}
	return Round{seen: rounds[0], Source: sourceLabel(n.Recorded())}, nil
}

// findRounds searches the node's memory first, and queues for a database only if that finds nothing.
func findRounds(ctx context.Context, n Node, r *request, q history.Query) ([]history.Round, error) {
	if err := r.waitFor(ctx, r.queues.memory); err != nil {
		return nil, err
	}
	wholeID := len(q.ID) == len(signing.Digest{})
	if q.Round == nil && !wholeID {
		return n.Rounds(ctx, q) // the databases are searched only for a round or a whole id
	}

	// A context that has ended keeps the node from waiting for a database.
	memoryOnly, cancel := context.WithCancel(ctx)
	cancel()
	rounds, err := n.Rounds(memoryOnly, q)
	if err == nil && len(rounds) > 0 {
		return rounds, nil
	}

	queue := r.queues.journal
	if wholeID {
		queue = r.queues.store // only the price store knows the round of an old id
	}
	if err := r.waitFor(ctx, queue); err != nil {
		return nil, err
	}
	return n.Rounds(ctx, q)
}
