// Package source fetches prices from exchanges, JSON APIs and contracts.
//
// Market.Fetch queries all sources and combines their prices. feed.go maps a pair to its sources and converts
// their prices, and rule.go chooses among them. schedule.go decides which requests to send to a source and
// when, and client.go sends one. The response is read by response.go for the exchanges in exchange.go, and by
// api.go or contract.go for a custom source. replay.go is a mock server that serves recorded prices.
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

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// grace is the grace period: how long a fetch waits for the remaining sources once it has a price.
	grace = 500 * time.Millisecond
	// patience is how long a fetch may extend the grace period for a pair that is still waiting for a response.
	// It counts from the start of the fetch.
	patience = 3 * time.Second
	// staleTime is the age at which a price is fetched again, because peers ignore old prices. It is longer
	// than one slow response plus the grace period.
	staleTime = 6 * time.Second
)

// Config specifies which sources to query and how to combine their prices.
type Config struct {
	// Sources lists the sources as in GP_SOURCES, starting with the primary source. Each is one of Names or a
	// source from Feeds, optionally followed by the currency to convert from, as in "binance:USDT".
	Sources      []string
	Rule         Rule   // defaults to First
	Minimum      int    // sources that must return a price for a pair; if 0, only the rule applies
	MaxDeviation uint64 // prices agree if they differ by at most this many parts per million
	// URL is the base URL of a mock or proxy to use instead of the exchanges. With one exchange in Sources
	// and Feeds, requests go to URL itself, and with several to URL/NAME. Custom sources ignore it.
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
	// Feeds overrides Sources, Rule and Minimum for some pairs. It is opaque, and comes from config.Config. It
	// may be nil.
	Feeds *feeds.File
}

// Market fetches prices from several sources. Its methods must not be called concurrently.
type Market struct {
	Config
	transport *http.Transport // template for the sources' clients
	sources   []*source
	defaults  feeds.Feed
	fetches   int // calls to queryAll so far
	// The feeds that have been fetched so far. They are bounded by the node's pairs.
	feeds    map[price.Pair]*feed
	legs     map[[2]string]*feed // by the currencies to convert from and to
	isReplay atomic.Bool         // the server at URL has identified itself as a Replay, which has no rate limits
}

// source is an exchange or a custom source, together with the state that a Market keeps between fetches.
type source struct {
	Exchange
	url      string // Exchange.Address, or the URL of the mock or proxy
	client   *http.Client
	custom   *feeds.Source           // nil for an exchange
	listings map[listingKey]*listing // bounded by the node's pairs

	// During a fetch, these fields belong to the source's querySource goroutine.
	failures         int       // consecutive failed tries
	breakerOpenUntil time.Time // set after maxFailures; the source is skipped until then
	lastSent         time.Time // when the last try started

	// fetch.mu guards these fields while requests to the source are in flight.
	lastErr       error
	retryAt       time.Time // from the source's Retry-After header
	oneAtATime    bool      // the source sent a Retry-After and has not recovered yet
	strictUntil   time.Time // after a rate-limit error, the limit is strict until then
	bulkSupported bool      // the mock or proxy has served the bulk call
	noBulkUntil   time.Time // the mock or proxy is assumed not to serve it until then
}

// New returns a Market without opening any connections. It panics if a source is not in Names or Feeds.
func New(c Config) *Market { return newMarket(c, newTransport()) }

func newMarket(c Config, transport *http.Transport) *Market {
	m := &Market{
		Config:    c,
		transport: transport,
		defaults:  feeds.Defaults(c.Sources, string(c.Rule), c.Minimum),
		feeds:     map[price.Pair]*feed{},
		legs:      map[[2]string]*feed{},
	}
	names := c.Feeds.Names(c.Sources)
	exchanges := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.Feeds.Source(name) != nil })
	for _, name := range names {
		s := &source{client: newClient(m.transport), custom: c.Feeds.Source(name), listings: map[listingKey]*listing{}}
		if s.custom != nil {
			s.Exchange = Exchange{Name: name, One: Call{Get: s.custom.URL}}
		} else {
			s.Exchange = Exchanges()[slices.Index(Names(), name)]
			s.url = cmp.Or(strings.TrimRight(c.URL, "/"), s.Address)
			if c.URL != "" && len(exchanges) > 1 {
				s.url += "/" + name
			}
		}
		m.sources = append(m.sources, s)
	}
	return m
}

// Address returns the base URL of the first exchange, or "" if all sources are custom.
func (m *Market) Address() string {
	if i := slices.IndexFunc(m.sources, func(s *source) bool { return s.custom == nil }); i >= 0 {
		return m.sources[i].url
	}
	return ""
}

// Close closes idle connections.
func (m *Market) Close() {
	for _, s := range m.sources {
		s.client.CloseIdleConnections()
	}
}

// Fetch queries all sources concurrently and retries failed requests. It stops half a second after the first
// pair has a price, or when ctx is done, but allows three seconds for a response that a missing or
// suspicious price needs. Requests that would exceed a source's Limit are paced over a few more seconds. Pairs
// that still don't fit get price.ErrNotAsked from that source, so callers should vary the order of the pairs. If
// a price goes stale while waiting for a slow source, all sources are queried again.
//
// Fetch then calls found once per pair, in order. Each quote includes the results of its sources, and its
// price is zero if the rule yields none.
//
// Fetch returns nil if every pair has a price. Otherwise the error wraps ErrSource and explains the first
// missing price.
func (m *Market) Fetch(ctx context.Context, pairs []price.Pair, found func(price.Quote)) error {
	for _, s := range m.sources {
		s.allowFirstRequest()
	}
	if m.defaults.Rule != string(m.Rule) || m.defaults.Minimum != m.Minimum { // changed since New
		m.defaults.Rule, m.defaults.Minimum = string(m.Rule), m.Minimum
		clear(m.feeds)
		clear(m.legs)
	}
	wanted := make([]*feed, len(pairs))
	for i, pair := range pairs {
		wanted[i] = m.feed(pair)
	}
	f := m.queryAll(ctx, wanted)
	for hasTimeToRefetch(ctx) && slices.ContainsFunc(wanted, f.isStale) {
		f = m.queryAll(ctx, wanted)
	}
	var missing []error
	for _, fd := range wanted {
		quote := f.quote(fd)
		found(quote)
		fd.recordOutcome(&quote, m.MaxDeviation)
		if quote.Price.IsZero() {
			missing = append(missing, fmt.Errorf("%s: %w", fd.Pair, explainNoPrice(&quote)))
		}
	}
	for leg, quote := range f.legQuotes {
		leg.recordOutcome(quote, m.MaxDeviation)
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

// fetch is the state of one call to queryAll.
type fetch struct {
	*Market
	wanted       []*feed
	began        time.Time
	patience     time.Duration              // how long the grace period may be extended, from began
	timeout      time.Duration              // per request
	pacingWindow time.Duration              // how long to keep sending requests that a rate limit has delayed
	cancel       context.CancelFunc         // ends the grace period
	recorded     atomic.Bool                // a source reported that its prices are recorded
	recording    atomic.Pointer[price.Pair] // the pair that a source has recorded; all others are synthetic

	mu        sync.Mutex // guards the fields below while requests are in flight; held during Config.Asked
	results   map[*source]resultsByListing
	legQuotes map[*feed]*price.Quote // computed from the current results
	wasPaced  bool                   // a request was sent after the grace period
	grace     *time.Timer            // started when the first pair has a price
	finished  bool                   // no requests are in flight any more
}

// resultsByListing holds one source's prices and errors.
type resultsByListing map[*listing]price.SourcePrice

// queryAll queries each source in its own goroutine and waits for all of them.
func (m *Market) queryAll(ctx context.Context, wanted []*feed) *fetch {
	left := time.Hour
	if deadline, bounded := ctx.Deadline(); bounded {
		left = time.Until(deadline)
	}
	graceCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	f := &fetch{
		Market:       m,
		wanted:       wanted,
		began:        time.Now(),
		patience:     min(patience, left/2),
		timeout:      min(tryTimeout, left/2), // leave time for a retry
		pacingWindow: m.pacingWindowFor(left),
		cancel:       cancel,
		results:      map[*source]resultsByListing{},
		legQuotes:    map[*feed]*price.Quote{},
	}
	m.fetches++
	for _, fd := range wanted {
		fd.lastFetch = m.fetches
	}
	requests := map[*source][]request{}
	for s, listings := range listingsBySource(wanted) {
		requests[s], f.results[s] = m.plan(s, listings)
	}
	var running sync.WaitGroup
	for _, s := range m.sources {
		running.Go(func() { f.querySource(ctx, graceCtx, s, requests[s]) })
	}
	running.Wait() // endGrace cancels slow sources

	f.mu.Lock()
	defer f.mu.Unlock()
	f.finished = true
	clear(f.legQuotes)
	return f
}

// startGraceIfPriced starts the grace period when the fetch gets its first price. The caller must hold f.mu.
func (f *fetch) startGraceIfPriced(updated []*listing) {
	isPriced := func(fd *feed) bool { return f.wants(fd) && f.hasPrice(fd) }
	yieldsPrice := func(l *listing) bool { return slices.ContainsFunc(l.feeds, isPriced) }
	if f.grace == nil && slices.ContainsFunc(updated, yieldsPrice) {
		f.grace = time.AfterFunc(grace, f.endGrace)
	}
}

// endGrace cancels the outstanding requests, unless a pair is still waiting for one. Pairs have different
// sources, so a slow API would otherwise always lose to a fast exchange.
func (f *fetch) endGrace() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.finished && time.Since(f.began) < f.patience && slices.ContainsFunc(f.wanted, f.isWaiting) {
		f.grace.Reset(grace)
		return
	}
	f.cancel()
}

// isWaiting reports whether a source has yet to respond for a pair that has no price, or whose price is
// unconfirmed and either new or far from the last confirmed one. Only a response can block such a price.
func (f *fetch) isWaiting(fd *feed) bool {
	isPending := false
	for r := range fd.allRoutes {
		isPending = isPending || r.listing.inFlight
	}
	if !isPending {
		return false
	}
	quote := f.quote(fd)
	return !isConfirmed(quote.Sources, quote.Price, f.MaxDeviation) && isGross(quote.Price, fd.confirmed, f.MaxDeviation)
}

// wants reports whether a feed is one of f.wanted.
func (f *fetch) wants(fd *feed) bool { return fd.lastFetch == f.fetches }

func (f *fetch) hasPrice(fd *feed) bool { return !f.quote(fd).Price.IsZero() }

func (f *fetch) isStale(fd *feed) bool {
	quote := f.quote(fd)
	allowed := staleTime
	if f.wasPaced { // a refetch would take just as long
		allowed = max(allowed, f.pacingWindow+lateTimeout)
	}
	return !quote.Price.IsZero() && f.Now().Sub(quote.At) > allowed
}
