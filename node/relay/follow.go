package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

const (
	// reconnectAfter is the shortest time between two attempts to connect to a node. A stream that lasted longer is
	// reopened at once, because a load balancer may have another node.
	reconnectAfter = 10 * time.Second
	// maxFetches limits concurrent requests to one node.
	maxFetches = 16
)

// follow receives prices from a node, reconnecting after errors, until ctx is canceled.
func (r *Relay) follow(ctx context.Context, node *api.Client) {
	warnings := newThrottle()
	announce := true
	for ctx.Err() == nil {
		nextAttempt := time.Now().Add(reconnectAfter)
		err := r.readStream(ctx, node, func() {
			r.update(func(s *status) { s.nodeErr = nil })
			warnings.Recovered()
			if announce {
				r.Log.Info("receiving prices from node", "node", node.URL())
			}
			announce = false
		})
		if ctx.Err() != nil {
			return
		}
		err = fmt.Errorf("%.500s", err.Error())
		r.update(func(s *status) { s.nodeErr = err })
		if warnings.Allow(err.Error(), time.Now()) {
			r.Log.Warn("cannot get prices from node", "node", node.URL(), "error", err.Error())
			announce = true
		}
		global.Wait(ctx, time.Until(nextAttempt))
	}
}

// readStream receives prices from a node until the stream fails or delivers an invalid price, and returns
// that error.
func (r *Relay) readStream(ctx context.Context, node *api.Client, opened func()) error {
	var recalling sync.WaitGroup
	defer recalling.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	open := false
	defer func() {
		if open {
			r.streams.Add(-1)
		}
	}()
	catchUp := func() error {
		pairs := slices.Concat(r.Pairs, r.findOtherPair(ctx, node))
		rows, err := fetchLatest(ctx, node, pairs) // the next streamed price could be an hour away
		if err = errors.Join(err, r.receive(ctx, node.URL(), rows...)); err != nil {
			return err
		}
		open = true
		r.streams.Add(1)
		opened()
		recalling.Go(func() { r.recall(ctx, node) })
		return nil
	}
	return node.Follow(ctx, catchUp, func(row consensus.Row) error { return r.receive(ctx, node.URL(), row) })
}

// recall fetches the earlier prices that the contract would still accept, in case there was a move while the
// relay wasn't listening. A failure doesn't end the stream, which works without the node's database.
func (r *Relay) recall(ctx context.Context, node *api.Client) {
	since := global.RFC3339(time.Now().Add(-r.snapshot().settings.MaxAge))
	for _, pair := range r.Pairs {
		var page struct{ Prices []consensus.Row }
		err := node.Get(ctx, "/v1/prices", url.Values{"pair": {string(pair)}, "since": {since}, "limit": {"500"}}, &page)
		if err != nil {
			r.Log.Info("cannot check for missed moves", "node", node.URL(), "error", fmt.Sprintf("%.500s", err))
			return
		}
		for _, row := range page.Prices {
			if r.cache.Recall(row, time.Now()) {
				global.Notify(r.wake)
			}
		}
	}
}

// fetchLatest fetches a node's latest row for each pair. Rows that could not be fetched are left zero.
func fetchLatest(ctx context.Context, node *api.Client, pairs []price.Pair) ([]consensus.Row, error) {
	rows := make([]consensus.Row, len(pairs))
	fetches, ctx := errgroup.WithContext(ctx)
	fetches.SetLimit(maxFetches)
	for i, pair := range pairs {
		fetches.Go(func() error {
			var response struct{ Proof consensus.Row }
			err := node.Get(ctx, "/v1/prices/latest", url.Values{"pair": {string(pair)}}, &response)
			if errors.Is(err, api.ErrNotFound) {
				return nil
			}
			rows[i] = response.Proof
			return err
		})
	}
	return rows, fetches.Wait()
}

// receive verifies and caches a node's rows. It returns an error if any row is invalid.
func (r *Relay) receive(ctx context.Context, node string, rows ...consensus.Row) error {
	err := r.cacheRows(node, rows)
	if !errors.Is(err, global.ErrQuorum) {
		return err
	}
	// The owner may have changed the signers since the last poll.
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if r.readSettings(ctx) != nil {
		return err // the next poll reports the RPC error
	}
	return r.cacheRows(node, rows)
}

// cacheRows caches the valid rows and returns the error for the first invalid one.
func (r *Relay) cacheRows(node string, rows []consensus.Row) error {
	var first error
	for _, row := range rows {
		r.noteUnpushed(row)
		added, err := r.cache.Add(node, row, time.Now())
		if added || err == nil && r.cache.Recall(row, time.Now()) { // anyone can still push a superseded row
			global.Notify(r.wake)
		}
		first = cmp.Or(first, err)
	}
	return first
}

// findOtherPair returns at most one pair that the node has a current price for, but that is not in Pairs. Fetching
// that price lets noteUnpushed warn without waiting for the next round.
func (r *Relay) findOtherPair(ctx context.Context, node *api.Client) []price.Pair {
	var response api.Pairs
	if !r.AllPairs || node.Get(ctx, "/v1/pairs", nil, &response) != nil {
		return nil
	}
	for _, p := range response.Pairs {
		if p.Stale != nil && !*p.Stale && !slices.Contains(r.Pairs, p.Pair) {
			return []price.Pair{p.Pair}
		}
	}
	return nil
}

// noteUnpushed warns once if the relay is meant to push every pair, but doesn't know the pair of a valid row.
func (r *Relay) noteUnpushed(row consensus.Row) {
	if !r.AllPairs || slices.Contains(r.Pairs, row.Pair) || r.snapshot().unpushed != "" || !r.cache.IsValid(row) {
		return
	}
	r.update(func(s *status) { s.unpushed = row.Pair })
	r.Log.Warn("the nodes sign a pair that this relay doesn't push", "pair", row.Pair, "remedy", unpushedRemedy)
}

const unpushedRemedy = "Restart the relay with the network's current directory (`gossip-price relay DIR`), " +
	"or choose its pairs with GP_PAIRS."
