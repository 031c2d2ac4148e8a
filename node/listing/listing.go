// Package listing lists stored prices, candles and pairs from either a node or a database, and says what a list leaves
// out. It may use the store, the settings and the API's client, and it verifies nothing.
package listing

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// Source provides the prices of one network, from either a node or a database.
type Source interface {
	// List returns a page of prices. The source sets the query's network.
	store.Lister
	// Pairs returns every pair with its latest price and 24-hour change.
	Pairs(ctx context.Context) ([]api.Pair, error)
	// Series returns the candles of a pair, or of the network's only pair if pair is empty.
	Series(ctx context.Context, pair price.Pair) (CandleSeries, error)
}

// CandleSeries reads the candles of one pair.
type CandleSeries struct {
	Pair    price.Pair // empty if the network has no prices
	Pace    store.Pace // zero for a node, which applies its own
	Candles func(context.Context, store.CandleQuery) (store.CandlePage, error)
}

// Request selects prices or candles.
type Request struct {
	Pair         price.Pair
	Since, Until time.Time // as in store.Query
	Limit        int       // at least 1
	Notes        io.Writer // receives notices about omitted or partial data
}

// noteOmitted prints a notice if a list is empty, or ends at the limit.
func (r *Request) noteOmitted(shown int, hasMore bool) {
	switch {
	case hasMore:
		fmt.Fprintf(r.Notes, "showing the newest %d; use --limit or --all to see more\n", shown)
	case shown > 0:
	case !r.Since.IsZero() && r.Since.Equal(r.Until):
		fmt.Fprintln(r.Notes, "no prices found: the time range is empty; use a later --to")
	default:
		fmt.Fprintln(r.Notes, "no prices found")
	}
}
