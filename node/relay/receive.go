package relay

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/relay/internal/providers"
)

// receive verifies and caches a node's rows in each lane. It returns an error if no lane finds them all valid.
func (r *Relay) receive(ctx context.Context, node string, rows ...consensus.Row) error {
	outcomes := make([]error, len(r.lanes))
	for i, l := range r.lanes {
		if outcomes[i] = l.cacheRows(node, rows); errors.Is(outcomes[i], global.ErrQuorum) {
			l.isUnsure.Store(true) // the owner may have changed the signers
			global.Notify(l.wake)
		}
	}
	if slices.Contains(outcomes, nil) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, providers.CallTimeout)
	defer cancel()
	l := r.snapshot().lane
	if err := outcomes[slices.Index(r.lanes, l)]; !errors.Is(err, global.ErrQuorum) || l.readSettings(ctx) != nil {
		return err // the next poll reports any RPC error
	}
	return l.cacheRows(node, rows)
}

// cacheRows caches the valid rows and returns the error for the first invalid one.
func (l *lane) cacheRows(node string, rows []consensus.Row) (first error) {
	for _, row := range rows {
		l.noteUnpushed(row)
		added, err := l.cache.Add(node, row, time.Now())
		if added || err == nil && l.cache.Recall(row, time.Now()) { // anyone can still push a superseded row
			global.Notify(l.wake)
		}
		first = cmp.Or(first, err)
	}
	return first
}
