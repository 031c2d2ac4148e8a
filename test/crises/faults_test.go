//go:build slow

package crises_test

import (
	"math"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/test/crises"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// fault is added to a recording.
type fault struct {
	name string
	seed uint64

	// These are the same for all nodes.
	spread, error float64       // as fractions of the price
	faulty        int           // how many exchanges, from the first, have the error
	delay         time.Duration // of the first exchange

	// These differ from node to node.
	maxAge   time.Duration // of a response, so that the nodes see different samples
	hangs    float64       // the share of requests without a response
	failures float64       // the share of requests that get a 503
	bans     float64       // the share of requests that start a minute of 429s
	skew     time.Duration // how far a node's clock may be off
	blocked  int           // how many nodes, from the first, Binance and OKX reject
	isDown   bool          // the last node doesn't run
	lie      float64       // the last node's error, as a fraction of the price
}

var faults = []fault{
	{name: "6% spreads", spread: 0.06},
	{name: "One source 20% low", faulty: 1, error: -0.2},
	{name: "One source takes 4 s", delay: 4 * time.Second},
	{name: "One source down", faulty: 1, error: -1},
}

// maxGap is the longest time that the preset may go without a price.
const maxGap = 2 * time.Minute

// nodeFaults make the nodes hear from different exchanges. Each has the preset's target for seven exchanges.
var nodeFaults = []struct {
	fault
	maxLostPercent float64
}{
	{fault{name: "One node down, one blocked", isDown: true, blocked: 1}, 3},
	{fault{name: "One node 20% low, one blocked", lie: -0.2, blocked: 1}, 3},
	{fault{name: "One node 50% high, one blocked", lie: 0.5, blocked: 1}, 3},
	{fault{name: "Two nodes blocked", blocked: 2}, 3},
	{fault{name: "One node down, flaky exchanges", isDown: true, hangs: 0.05, failures: 0.05, bans: 0.01, skew: time.Second}, 10},
}

// startNodes gives each node its own clock and its own routes to the exchanges, and starts it.
func (r *run) startNodes(n *simulation.Network) {
	offsets := []time.Duration{0, r.skew, -r.skew, r.skew / 2}
	for i, member := range n.Nodes {
		isLast := i == len(n.Nodes)-1
		routes := map[string]*route{}
		for column, source := range n.Settings.Sources {
			name, _, _ := strings.Cut(source, ":")
			routes[name] = &route{
				run: r, column: column, isLiar: isLast,
				isBlocked: i < r.blocked && (name == "binance" || name == "okx"),
				random:    rand.New(rand.NewPCG(uint64(i*crises.MaxExchanges+column), math.Float64bits(r.Samples[0][0])+r.seed)),
			}
		}
		n.Exchanges = &crises.Exchanges{
			Coins:   []string{"ETH"},
			Book:    func(exchange string) crises.Book { return routes[exchange].book() },
			Latency: func(exchange string) time.Duration { return routes[exchange].latency() },
		}
		member.Ahead.Store(int64(offsets[i]))
		if !isLast || !r.isDown {
			member.Start()
		}
	}
}

// route is one exchange as one node sees it.
type route struct {
	*run
	column            int
	isBlocked, isLiar bool

	mu          sync.Mutex // guards the fields below
	random      *rand.Rand
	bannedUntil time.Time
}

func (r *route) latency() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.column == 0 && r.delay > 0:
		return r.delay
	case r.random.Float64() < r.hangs:
		return time.Minute
	}
	return usualLatency(r.random.Float64())
}

func (r *route) book() crises.Book {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if r.random.Float64() < r.bans {
		r.bannedUntil = now.Add(time.Minute)
	}
	i := r.indexAt(now.Add(-time.Duration(r.random.Float64() * float64(r.maxAge))))
	switch {
	case r.isBlocked:
		return crises.Book{Status: http.StatusUnavailableForLegalReasons}
	case now.Before(r.bannedUntil):
		return crises.Book{Status: http.StatusTooManyRequests}
	case r.random.Float64() < r.failures:
		return crises.Book{Status: http.StatusServiceUnavailable}
	case r.column >= len(r.Samples[0]):
		return crises.Book{Unlisted: true}
	case i == len(r.Samples):
		return crises.Book{}
	}
	book := crises.Book{Price: r.Samples[i][r.column], Spread: r.spread}
	if r.column < r.faulty {
		book.Price, book.USDT = book.Price*(1+r.error), 1+r.error
	}
	if r.isLiar {
		book.Price *= 1 + r.lie
	}
	return book
}
