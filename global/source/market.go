// Package source fetches prices from exchanges.
//
// Market.Fetch queries all sources and combines their prices according to a Rule. schedule.go decides which
// requests to send to a source and when, and client.go sends one request and parses its response. exchange.go
// contains the table of exchanges, and replay.go a mock server that serves recorded prices.
package source

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// grace is the grace period: how long a fetch waits for the remaining sources once it has a price.
	grace = 500 * time.Millisecond
	// staleTime is the age at which a price is fetched again, because peers ignore old prices. It is longer
	// than one slow response plus the grace period.
	staleTime = 6 * time.Second
)

// Config specifies which sources to query and how to combine their prices.
type Config struct {
	Sources      []string // unique entries of Names, starting with the primary source
	Rule         Rule     // defaults to First
	Minimum      int      // sources that must return a price for a pair; if 0, only the rule applies
	MaxDeviation uint64   // prices agree if they differ by at most this many parts per million
	// URL is the base URL of a mock or proxy to use instead of the exchanges. With one source, requests go to
	// URL itself, and with several to URL/NAME. If URL is empty, requests go to the exchanges.
	URL string
	Now func() time.Time // clock used to timestamp quotes
	// Asked, if not nil, is called after each request with the number of prices returned and the error, if
	// any. While a source is skipped because of its circuit breaker or a Retry-After, Asked is called once
	// per fetch with the last error. Calls are never concurrent.
	Asked func(source string, prices int, err error)
	// ClockSkew is GP_CLOCKSKEW. A larger value means that peers accept older prices, so a fetch can pace its
	// requests over a longer time.
	ClockSkew time.Duration
	// Interval is the length of a round. It distinguishes a fetch that started late from a fetch in a short
	// round.
	Interval time.Duration
}

// Market fetches prices from several sources. Its methods must not be called concurrently.
type Market struct {
	Config
	transport *http.Transport // template for the sources' clients
	sources   []*source
	disputed  map[price.Pair]bool // see Rule.combine; bounded by the node's pairs
	isReplay  atomic.Bool         // the server at URL has identified itself as a Replay, which has no rate limits
}

// source is an exchange together with the state that a Market keeps between fetches.
type source struct {
	Exchange
	url    string // Exchange.Address, or the URL of the mock or proxy
	client *http.Client

	// During a fetch, these fields belong to the source's querySource goroutine.
	failures         int       // consecutive failed tries
	breakerOpenUntil time.Time // set after maxFailures; the source is skipped until then
	lastSent         time.Time // when the last try started

	// fetch.mu guards these fields while requests to the source are in flight.
	lastErr       error
	retryAt       time.Time                // from the source's Retry-After header
	oneAtATime    bool                     // the source sent a Retry-After and has not recovered yet
	strictUntil   time.Time                // after a rate-limit error, the limit is strict until then
	unknownUntil  map[price.Pair]time.Time // pairs that the source does not list; bounded by the node's pairs
	bulkSupported bool                     // the mock or proxy has served the bulk call
	noBulkUntil   time.Time                // the mock or proxy is assumed not to serve it until then
}

// New returns a Market without opening any connections. It panics if a source is not in Names.
func New(c Config) *Market {
	transport := newTransport()
	sources := make([]*source, len(c.Sources))
	for i, name := range c.Sources {
		exchange := Exchanges()[slices.Index(Names(), name)]
		url := cmp.Or(strings.TrimRight(c.URL, "/"), exchange.Address)
		if c.URL != "" && len(c.Sources) > 1 {
			url += "/" + name
		}
		sources[i] = &source{Exchange: exchange, url: url, client: newClient(transport), unknownUntil: map[price.Pair]time.Time{}}
	}
	return &Market{Config: c, transport: transport, sources: sources, disputed: map[price.Pair]bool{}}
}

// Address returns the base URL of the primary source.
func (m *Market) Address() string { return m.sources[0].url }

// Close closes idle connections.
func (m *Market) Close() {
	for _, s := range m.sources {
		s.client.CloseIdleConnections()
	}
}

// Fetch queries all sources concurrently and retries failed requests. It stops half a second after the rule
// first yields a price, or when ctx is done. Requests that would exceed a source's Limit are paced over a few
// more seconds. Pairs that still don't fit get price.ErrNotAsked from that source, so callers should vary the
// order of the pairs. If a price goes stale while waiting for a slow source, all sources are queried again.
//
// Fetch then calls found once per pair, in order. Each quote includes the results of all sources, and its
// price is zero if the rule yields none.
//
// Fetch returns nil if every pair has a price. Otherwise the error wraps ErrSource and explains the first
// missing price.
func (m *Market) Fetch(ctx context.Context, pairs []price.Pair, found func(price.Quote)) error {
	for _, s := range m.sources {
		s.allowFirstRequest()
	}
	f := m.queryAll(ctx, pairs)
	for hasTimeToRefetch(ctx) && slices.ContainsFunc(pairs, f.isStale) {
		f = m.queryAll(ctx, pairs)
	}
	var missing []error
	for _, pair := range pairs {
		quote, err := f.quote(pair)
		found(quote)
		m.disputed[pair] = err != nil && (m.disputed[pair] || isDispute(err))
		if err != nil {
			missing = append(missing, fmt.Errorf("%s: %w", pair, err))
			m.resetSources(pair)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("fetch prices, %d missing: %w: %w", len(missing), ErrSource, missing[0])
	}
	return nil
}

// hasTimeToRefetch returns false close to the deadline, when an old price is better than none.
func hasTimeToRefetch(ctx context.Context) bool {
	if ctx.Err() != nil {
		return false
	}
	deadline, bounded := ctx.Deadline()
	return !bounded || time.Until(deadline) > staleTime/2
}

// resetSources closes all circuit breakers and makes the next fetch query every source for the pair. The
// node's own network may have been down, or a source may have dropped the pair only briefly.
func (m *Market) resetSources(pair price.Pair) {
	for _, s := range m.sources {
		s.breakerOpenUntil = time.Time{}
		delete(s.unknownUntil, pair)
	}
}

// fetch is the state of one call to queryAll.
type fetch struct {
	*Market
	began        time.Time
	timeout      time.Duration              // per request
	pacingWindow time.Duration              // how long to keep sending requests that a rate limit has delayed
	cancel       context.CancelFunc         // ends the grace period
	recorded     atomic.Bool                // a source reported that its prices are recorded
	recording    atomic.Pointer[price.Pair] // the pair that a source has recorded; all others are synthetic

	mu       sync.Mutex // guards the fields below while requests are in flight; held during Config.Asked
	results  map[*source]resultsByPair
	wasPaced bool // a request was sent after the grace period
	inGrace  bool // a pair has a price, so the grace period has started
}

// resultsByPair maps each pair of a fetch to one source's price or error.
type resultsByPair map[price.Pair]price.SourcePrice

// queryAll queries each source in its own goroutine and waits for all of them.
func (m *Market) queryAll(ctx context.Context, pairs []price.Pair) *fetch {
	began := time.Now()
	left := time.Hour
	if deadline, bounded := ctx.Deadline(); bounded {
		left = time.Until(deadline)
	}
	requests := map[*source][]request{}
	results := map[*source]resultsByPair{}
	for _, s := range m.sources {
		requests[s], results[s] = m.plan(s, pairs)
	}
	graceCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	f := &fetch{
		Market:       m,
		began:        began,
		timeout:      min(tryTimeout, left/2), // leave time for a retry
		pacingWindow: m.pacingWindowFor(left),
		cancel:       cancel,
		results:      results,
	}
	var running sync.WaitGroup
	for _, s := range m.sources {
		running.Go(func() { f.querySource(ctx, graceCtx, s, requests[s]) })
	}
	running.Wait() // startGraceIfPriced cancels slow sources
	return f
}

func (f *fetch) hasPrice(pair price.Pair) bool {
	_, err := f.quote(pair)
	return err == nil
}

func (f *fetch) isStale(pair price.Pair) bool {
	quote, err := f.quote(pair)
	allowed := staleTime
	if f.wasPaced { // a refetch would take just as long
		allowed = max(allowed, f.pacingWindow+lateTimeout)
	}
	return err == nil && f.Now().Sub(quote.At) > allowed
}

// quote applies the rule to the results for a pair. If the rule yields no price, the error explains why, and
// the quote still includes the results.
func (f *fetch) quote(pair price.Pair) (price.Quote, error) {
	results := make([]price.SourcePrice, len(f.sources))
	prices := make([]price.Price, len(f.sources))
	for i, s := range f.sources {
		results[i] = f.results[s][pair]
		prices[i] = results[i].Price
	}
	combined, err := f.Rule.combine(results, f.Minimum, f.MaxDeviation, f.disputed[pair])
	recording := f.recording.Load()
	quote := price.Quote{
		Pair:     pair,
		Price:    combined,
		At:       f.Now().UTC(),
		Sources:  results,
		Recorded: f.recorded.Load(),
		MadeUp:   recording != nil && *recording != pair,
	}
	if err != nil {
		return quote, explainNoPrice(results, err)
	}
	// Timestamp the price with the arrival of its response. Subtracting the age from the current time stays
	// correct even if the wall clock has been adjusted since.
	chosen := results[slices.Index(prices, quote.Price)]
	age := time.Since(f.began) - chosen.Took
	quote.At = quote.At.Add(-age)
	return quote, nil
}
