// Package api is the HTTP interface of a node, and the client with which the commands ask it.
//
// A request takes this way:
//
//  1. routes.go has the table of all routes, and below it the steps that they share.
//  2. query.go parses the parameters.
//  3. prices.go, candles.go, pairs.go, rounds.go or status.go asks the Node. Costly work first waits in a
//     queue.
//  4. response.go sends the result or the error, and csv.go a file.
//
// server.go listens and stops, stream.go sends events, and openapi.go describes the routes.
package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// ErrNotFound is wrapped by the errors of a Node that does not have what was asked for. The answer is 404.
var ErrNotFound = errors.New("not found")

// Checker is what every node can be asked, a bootstrap node too. Its methods do no I/O.
type Checker interface {
	// Checks returns all checks of the node on itself, in the same order at each call.
	Checks() []health.Check
	// Ready returns the failing checks. The node is ready if there are none.
	Ready() []health.Check
	// Page returns the handler of /, /api and /assets/.
	Page() http.Handler
}

// Node is what a gossip node can be asked. Methods without a context do no I/O. All methods are called
// concurrently.
type Node interface {
	Checker
	// Policy returns the settings that decide about prices.
	Policy() consensus.Policy
	// Recorded reports whether the node's source replays recorded prices.
	Recorded() bool
	// Latest returns the current price of a pair. An empty pair stands for the first one. Errors wrap
	// ErrNotFound.
	Latest(pair price.Pair) (history.Latest, error)
	// PriceAt returns the stored price of the newest round that began at or before a time. If there is none,
	// the error wraps ErrNotFound.
	PriceAt(ctx context.Context, pair price.Pair, at time.Time) (consensus.Row, error)
	// StoredPrices returns a page of the price store. The node fills in the query's Network.
	StoredPrices(ctx context.Context, q store.Query) (store.Page, error)
	// Price returns one price from the price store or, if it is not stored yet, from the journal. If neither
	// has it, the error wraps ErrNotFound.
	Price(ctx context.Context, id signing.Digest) (row consensus.Row, stored bool, err error)
	// Rounds returns rounds from memory, the newest first. It reads the journal or the price store only if
	// memory has no match and the query names a round or a whole id. With a ctx that has ended it must not
	// wait, and should still return what is in memory.
	Rounds(ctx context.Context, q history.Query) ([]history.Round, error)
	// Network returns what the node knows of the members.
	Network() members.Network
	// Feed returns the events that /v1/stream sends.
	Feed() *Feed
}

// starting stands in for the node until Attach is called.
type starting struct{}

func (starting) Checks() []health.Check {
	return []health.Check{{Name: "start", State: health.Failing, Detail: "the node is starting"}}
}

func (s starting) Ready() []health.Check { return s.Checks() }

func (starting) Page() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Retry-After", retryAfter)
		w.Header().Set("Refresh", retryAfter) // browsers ignore Retry-After
		http.Error(w, "The node is starting.", http.StatusServiceUnavailable)
	})
}

// SeriesNode is a Node with time series, as each node of this version is. These methods are not in Node,
// because programs may implement that as it was released. They do no I/O, and are called concurrently.
type SeriesNode interface {
	Node
	// Pairs returns the pairs in the order of GP_PAIRS. The caller must not change the list.
	Pairs() []price.Pair
	// MadeUp reports whether the node's source invents the prices of a pair.
	MadeUp(pair price.Pair) bool
	// Series returns the stored prices of the node's network.
	Series() *store.Series
}

// AsSeriesNode returns n if it is a SeriesNode. Any other Node gets its candles from StoredPrices, and has no
// change of pairs.
func AsSeriesNode(n Node) SeriesNode {
	if full, ok := n.(SeriesNode); ok {
		return full
	}
	return plainNode{n}
}

type plainNode struct{ Node }

func (n plainNode) Pairs() []price.Pair { return n.Policy().Pairs }

func (plainNode) MadeUp(price.Pair) bool { return false }

func (n plainNode) Series() *store.Series {
	policy := n.Policy()
	now := func() time.Time { return n.Network().Time.Time }
	return store.NewSeries(n, policy.Network, store.PaceOf(&policy), now)
}

// List implements store.Lister.
func (n plainNode) List(ctx context.Context, q store.Query) (store.Page, error) {
	return n.StoredPrices(ctx, q)
}
