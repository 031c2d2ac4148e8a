package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Candles is the answer of /v1/candles, the newest first.
type Candles struct {
	Time    consensus.Time `json:"time"` // of this answer
	Source  string         `json:"source,omitempty" jsonschema:"replay: the prices are not live"`
	MadeUp  bool           `json:"made_up,omitempty" jsonschema:"the source invents these prices"`
	Candles []store.Candle `json:"candles"`
	Next    *string        `json:"next" jsonschema:"the cursor of the next page; null on the last page"`
}

func listCandles(ctx context.Context, node Node, r *request) (Candles, error) {
	n := AsSeriesNode(node)
	q, err := candleQuery(n, r)
	if err != nil {
		return Candles{}, err
	}
	if err := r.waitFor(ctx, r.queues.store); err != nil {
		return Candles{}, err
	}
	if err := checkPair(ctx, n, q.Pair); err != nil {
		return Candles{}, err
	}
	page, err := n.Series().Candles(ctx, q)
	if err != nil {
		return Candles{}, err
	}
	var next *string
	if !page.Next.IsZero() {
		next = new(global.RFC3339(page.Next))
	}
	return Candles{
		Time:    n.Network().Time,
		Source:  sourceLabel(n.Recorded()),
		MadeUp:  n.MadeUp(q.Pair),
		Candles: nonNil(page.Candles),
		Next:    next,
	}, nil
}

// candleQuery returns what a request asks for. It may leave out the pair if the node has only one.
func candleQuery(n SeriesNode, r *request) (store.CandleQuery, error) {
	q := store.CandleQuery{Pair: r.pair, Every: r.every, Since: r.since, Until: r.until, Limit: r.limit}
	if q.Pair == "" {
		pairs := n.Pairs()
		if len(pairs) > 1 {
			return q, problemf(http.StatusBadRequest,
				"pair is missing: want one such as %s; /v1/pairs lists all %d", pairs[0], len(pairs))
		}
		q.Pair = pairs[0]
	}
	if r.cursor != "" {
		until, err := input.Time(string(r.cursor))
		if err != nil {
			return q, problemf(http.StatusBadRequest, "cursor is %.80q: want %s", r.cursor, aboutCursor)
		}
		q.Until = until
	}
	return q, nil
}

// checkPair returns an error that wraps ErrNotFound for a pair that is neither in GP_PAIRS nor in the price
// store. So a typing error does not pass for a range without prices. An empty pair stands for all.
func checkPair(ctx context.Context, n SeriesNode, pair price.Pair) error {
	if pair == "" || slices.Contains(n.Pairs(), pair) {
		return nil
	}
	some, err := n.StoredPrices(ctx, store.Query{Pair: pair, Limit: 1})
	if err == nil && len(some.Rows) == 0 {
		return fmt.Errorf("%w: this network has no pair %s; /v1/pairs lists its pairs", ErrNotFound, pair)
	}
	return err
}
