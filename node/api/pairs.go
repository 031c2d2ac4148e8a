package api

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

// ChangeRange is how far back the change of a pair goes.
const ChangeRange = 24 * time.Hour

// Pairs is the answer of /v1/pairs, in the order of GP_PAIRS.
type Pairs struct {
	Time   consensus.Time `json:"time"` // of this answer
	Source string         `json:"source,omitempty" jsonschema:"replay: the prices are not live"`
	Pairs  []Pair         `json:"pairs"`
}

// Pair is a pair with its newest price and its change in 24 hours. What is not known is null.
type Pair struct {
	Pair      price.Pair     `json:"pair"`
	Price     *price.Price   `json:"price"`
	RoundTime consensus.Time `json:"round_time"`
	Open      *price.Price   `json:"open_24h" jsonschema:"the first stored price of the last 24 hours"`
	OpenTime  consensus.Time `json:"open_time" jsonschema:"the round of open_24h"`
	Change    *string        `json:"change_24h_percent" jsonschema:"from open_24h to price, such as -1.2500"`
	// Stale is set as in Latest. It is absent if no node was asked, and if there is no price.
	Stale  *bool `json:"stale,omitempty"`
	MadeUp bool  `json:"made_up,omitempty" jsonschema:"the source invents these prices"`
}

// PairOf presents a ticker.
func PairOf(ticker *store.Ticker) Pair {
	const decimals = 4
	pair := Pair{
		Pair:      ticker.Pair,
		RoundTime: consensus.Time{Time: ticker.Newest.Time},
		OpenTime:  consensus.Time{Time: ticker.Open.Time},
	}
	if !ticker.Newest.Price.IsZero() {
		pair.Price = new(ticker.Newest.Price)
	}
	if !ticker.Open.Price.IsZero() {
		pair.Open = new(ticker.Open.Price)
	}
	if change := ticker.Open.Price.PercentChange(ticker.Newest.Price, decimals); change != "" {
		pair.Change = &change
	}
	return pair
}

// listPairs takes the newest price from memory, where it is before it is stored.
func listPairs(ctx context.Context, node Node, r *request) (Pairs, error) {
	n := AsSeriesNode(node)
	if err := r.waitFor(ctx, r.queues.store); err != nil {
		return Pairs{}, err
	}
	policy := n.Policy()
	now := n.Network().Time
	tickers, err := n.Series().Tickers(ctx, n.Pairs(), now.Add(-ChangeRange))
	if err != nil {
		return Pairs{}, err
	}
	pairs := make([]Pair, len(tickers))
	for i, ticker := range tickers {
		newest, stale := Newest(n, &policy, &ticker, now.Time)
		ticker.Newest = newest
		pairs[i] = PairOf(&ticker)
		pairs[i].MadeUp = n.MadeUp(ticker.Pair)
		if pairs[i].Price != nil {
			pairs[i].Stale = &stale
		}
	}
	return Pairs{Time: now, Source: sourceLabel(n.Recorded()), Pairs: pairs}, nil
}

// Newest returns the node's latest price of a ticker's pair. Only if that is missing or stale, it returns a
// later one of the store, whose rows are not checked. It also reports whether the price is stale.
func Newest(n Node, policy *consensus.Policy, ticker *store.Ticker, now time.Time) (store.Point, bool) {
	latest, err := n.Latest(ticker.Pair)
	if err == nil && (!latest.Stale || !latest.RoundTime.Before(ticker.Newest.Time)) {
		return store.Point{Time: latest.RoundTime.Time, Price: latest.Price}, latest.Stale
	}
	stored := consensus.Row{RoundTime: consensus.Time{Time: ticker.Newest.Time}}
	return ticker.Newest, history.LatestOf(policy, stored, now).Stale
}
