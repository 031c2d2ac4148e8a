package relay

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
)

const (
	// reconnectAfter is the pause after a fault of a node.
	reconnectAfter = 10 * time.Second
	// maxFetches bounds the requests to a node that run at once.
	maxFetches = 16
)

// follow takes the prices of a node until ctx ends.
func (r *Relay) follow(ctx context.Context, node *api.Client) {
	warnings := newThrottle()
	announce := true
	for ctx.Err() == nil {
		err := r.readStream(ctx, node, func() {
			r.update(func(s *status) { s.nodeErr = nil })
			warnings.Recovered()
			if announce {
				r.Log.Info("a node sends prices", "node", node.URL())
			}
			announce = false
		})
		if ctx.Err() != nil {
			return
		}
		err = fmt.Errorf("%.500s", err.Error())
		r.update(func(s *status) { s.nodeErr = err })
		if warnings.Allow(err.Error(), time.Now()) {
			r.Log.Warn("no prices from a node", "node", node.URL(), "error", err.Error())
			announce = true
		}
		global.Wait(ctx, reconnectAfter)
	}
}

// readStream takes the prices of a node until it fails or sends one that does not hold, and returns why.
func (r *Relay) readStream(ctx context.Context, node *api.Client, opened func()) error {
	open := false
	defer func() {
		if open {
			r.streams.Add(-1)
		}
	}()
	catchUp := func() error {
		rows, err := r.fetchLatest(ctx, node) // the next price may come in an hour
		if err = errors.Join(err, r.receive(ctx, rows...)); err != nil {
			return err
		}
		open = true
		r.streams.Add(1)
		opened()
		return nil
	}
	return node.Follow(ctx, catchUp, func(row consensus.Row) error { return r.receive(ctx, row) })
}

// fetchLatest returns a node's latest row of each pair. Those that it did not get are empty.
func (r *Relay) fetchLatest(ctx context.Context, node *api.Client) ([]consensus.Row, error) {
	rows := make([]consensus.Row, len(r.Pairs))
	fetches, ctx := errgroup.WithContext(ctx)
	fetches.SetLimit(maxFetches)
	for i, pair := range r.Pairs {
		fetches.Go(func() error {
			var answer struct{ Proof consensus.Row }
			err := node.Get(ctx, "/v1/prices/latest", url.Values{"pair": {string(pair)}}, &answer)
			if errors.Is(err, api.ErrNotFound) {
				return nil
			}
			rows[i] = answer.Proof
			return err
		})
	}
	return rows, fetches.Wait()
}

// receive holds rows, and returns an error if the contract would not take one of them.
func (r *Relay) receive(ctx context.Context, rows ...consensus.Row) error {
	err := r.hold(rows)
	if !errors.Is(err, global.ErrQuorum) {
		return err
	}
	// The owner may have changed the signers since the last poll.
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if r.readSettings(ctx) != nil {
		return err // the next poll reports the chain's fault
	}
	return r.hold(rows)
}

// hold keeps the valid rows, and returns the error of the first invalid one.
func (r *Relay) hold(rows []consensus.Row) error {
	var first error
	for _, row := range rows {
		added, err := r.held.Add(row, time.Now())
		if added {
			global.Notify(r.wake)
		}
		if first == nil {
			first = err
		}
	}
	return first
}
