package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
)

// Candles is the answer of /v1/candles, the newest first.
type Candles struct {
	Time    consensus.Time `json:"time"` // of this answer
	Source  string         `json:"source,omitempty"`
	Candles []store.Candle `json:"candles"`
	Next    *string        `json:"next"` // the cursor of the next page; null on the last page
}

func listCandles(ctx context.Context, n Node, r *request) (Candles, error) {
	q, err := candleQuery(n, r)
	if err != nil {
		return Candles{}, err
	}
	page, err := readCandles(ctx, n, r, q)
	if err != nil {
		return Candles{}, err
	}
	var next *string
	if !page.Next.IsZero() {
		next = new(page.Next.Format(time.RFC3339))
	}
	return Candles{
		Time:    n.Network().Time,
		Source:  sourceLabel(n.Recorded()),
		Candles: nonNil(page.Candles),
		Next:    next,
	}, nil
}

// candleQuery returns what a request asks for. It may leave out the pair if the node has only one.
func candleQuery(n Node, r *request) (store.CandleQuery, error) {
	q := store.CandleQuery{Pair: r.pair, Every: r.every, Since: r.since, Until: r.until, Limit: r.limit}
	if q.Pair == "" {
		pairs := MarketOf(n).Pairs()
		if len(pairs) > 1 {
			return q, problemf(http.StatusBadRequest,
				"pair is missing: want one such as %s; /v1/pairs lists all %d", pairs[0], len(pairs))
		}
		q.Pair = pairs[0]
	}
	if r.cursor != "" {
		until, err := input.Time(string(r.cursor))
		if err != nil {
			return q, problemf(http.StatusBadRequest, "cursor is %.80q: want what an answer has as next", r.cursor)
		}
		q.Until = until
	}
	return q, nil
}

// readCandles returns a page of candles. A pair that was taken out of GP_PAIRS still has its candles, and a
// pair that never had a price is not found.
func readCandles(ctx context.Context, n Node, r *request, q store.CandleQuery) (store.CandlePage, error) {
	if err := r.waitFor(ctx, r.queues.store); err != nil {
		return store.CandlePage{}, err
	}
	market := MarketOf(n)
	page, err := market.Series().Candles(ctx, q)
	if err != nil || len(page.Candles) > 0 || slices.Contains(market.Pairs(), q.Pair) {
		return page, err
	}
	some, err := n.StoredPrices(ctx, store.Query{Pair: q.Pair, Limit: 1})
	if err == nil && len(some.Rows) == 0 {
		err = fmt.Errorf("%w: this network has no pair %s; /v1/pairs lists its pairs", ErrNotFound, q.Pair)
	}
	return page, err
}
