// Package source fetches prices from exchanges.
//
// A fetch reads downwards from Market.Fetch: market.go plans requests and repeats them, client.go sends one,
// answer.go finds the prices in its answer, and rule.go makes one price of those of all sources.
// exchange.go has the table of exchanges, and replay.go a stand-in that answers from recorded prices.
package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// grace is how long a fetch waits for the other sources once it has a price.
	grace = 500 * time.Millisecond
	// staleTime is the age at which a price is fetched again, because peers ignore old prices.
	// One slow answer and the grace take less.
	staleTime = 6 * time.Second
	// firstDelay is the average time from the first try to the second, short enough to fit into the grace.
	// It doubles with each try.
	firstDelay = 250 * time.Millisecond
	// maxFailures is after how many failed tries in a row a source rests.
	maxFailures = 5
	// restTime is how long a source rests, and the most that it may demand by Retry-After.
	restTime = 5 * time.Minute
	// unknownTime is how long a source is not asked for a pair that it did not have.
	unknownTime = time.Hour
	// fewRequests bounds the requests for single pairs to an exchange that has a call for all pairs.
	fewRequests = 4
	// maxRequests bounds the requests to one source at a time. Further pairs are left out.
	maxRequests = 8
)

// Config says which sources to ask, and how to make one price of theirs.
type Config struct {
	Sources      []string // names of Names, each once; the first one is special to the rule First
	Rule         Rule     // empty: First
	Minimum      int      // how many sources must answer for a pair; 0: as many as the rule needs
	MaxDeviation uint64   // prices agree if they are at most so many parts per million apart
	// URL is where a stand-in answers for the exchanges: for one source at URL itself, for several at
	// URL/NAME. If it is empty, each exchange is asked at its own address.
	URL string
	Now func() time.Time // dates the quotes
	// Asked, unless nil, is called after each request with the number of prices that it brought and its error.
	// Calls never overlap.
	Asked func(source string, answers int, err error)
}

// Market fetches prices from several sources. Its methods must not be called concurrently.
type Market struct {
	Config
	client  *http.Client
	sources []*source
}

// source is an exchange, and what a Market remembers of it from one fetch to the next.
type source struct {
	Exchange
	url string // Exchange.Address, or that of the stand-in

	// The goroutine of askSource owns these fields during a fetch.
	failures  int       // failed tries in a row
	restUntil time.Time // end of the rest after maxFailures

	// fetch.mu guards these fields while requests to the source run.
	lastErr      error
	retryAt      time.Time                // as the source demanded by Retry-After
	unknownUntil map[price.Pair]time.Time // pairs that the source lacks; bounded by the node's pairs
}

// New returns a Market. It connects to nothing yet, and panics if a source is not one of Names.
func New(c Config) *Market {
	sources := make([]*source, len(c.Sources))
	for i, name := range c.Sources {
		exchange := Exchanges()[slices.Index(Names(), name)]
		url := cmp.Or(strings.TrimRight(c.URL, "/"), exchange.Address)
		if c.URL != "" && len(c.Sources) > 1 {
			url += "/" + name
		}
		sources[i] = &source{Exchange: exchange, url: url, unknownUntil: map[price.Pair]time.Time{}}
	}
	return &Market{Config: c, client: newClient(), sources: sources}
}

// Address returns the URL at which the first source is asked.
func (m *Market) Address() string { return m.sources[0].url }

// Close closes the connections that were kept for the next fetch.
func (m *Market) Close() { m.client.CloseIdleConnections() }

// Fetch asks all sources at once, and repeats failed requests. It stops half a second after the rule has
// enough answers, or when ctx ends. If a late source has let a price grow old, all sources are asked again.
//
// Then Fetch calls found once for each pair, in their order. Each quote lists what all sources said. Its
// price is zero if the rule gives none.
//
// Fetch returns nil if all pairs have a price. Otherwise the error wraps ErrSource and explains the first
// missing price.
func (m *Market) Fetch(ctx context.Context, pairs []price.Pair, found func(price.Quote)) error {
	f := m.askAll(ctx, pairs)
	for hasTimeToAskAgain(ctx) && slices.ContainsFunc(pairs, f.isStale) {
		f = m.askAll(ctx, pairs)
	}
	var missing []error
	for _, pair := range pairs {
		quote, err := f.quote(pair)
		found(quote)
		if err != nil {
			missing = append(missing, fmt.Errorf("%s: %w", pair, err))
			m.wakeSources(pair)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("fetch prices, %d missing: %w: %w", len(missing), ErrSource, missing[0])
	}
	return nil
}

// hasTimeToAskAgain is false near the deadline, where an old price is better than none.
func hasTimeToAskAgain(ctx context.Context) bool {
	if ctx.Err() != nil {
		return false
	}
	deadline, bounded := ctx.Deadline()
	return !bounded || time.Until(deadline) > staleTime/2
}

// wakeSources lets the next fetch ask all sources for a pair. The node's own network may have been down, or a
// source may have lacked the pair only for a moment.
func (m *Market) wakeSources(pair price.Pair) {
	for _, s := range m.sources {
		s.restUntil = time.Time{}
		delete(s.unknownUntil, pair)
	}
}

// fetch is the state of one call of askAll.
type fetch struct {
	*Market
	began     time.Time
	timeout   time.Duration              // of one request
	cancel    context.CancelFunc         // ends all requests
	recorded  atomic.Bool                // a source has said that its prices are not live
	recording atomic.Pointer[price.Pair] // a source has said that it makes up the prices of all other pairs

	mu      sync.Mutex // guards the fields below while requests run, and is held while Config.Asked runs
	answers map[*source]answersByPair
	inGrace bool // a pair has a price, so the fetch ends soon
}

// answersByPair has, for each pair of a fetch, one source's price or the reason why there is none.
type answersByPair map[price.Pair]price.SourcePrice

// request asks one source for some pairs.
type request struct {
	call  Call
	path  string
	pairs []price.Pair
}

// askAll asks each source in a goroutine of its own, and returns when all have ended.
func (m *Market) askAll(ctx context.Context, pairs []price.Pair) *fetch {
	began := time.Now()
	timeout := tryTimeout
	if deadline, bounded := ctx.Deadline(); bounded {
		timeout = min(timeout, time.Until(deadline)/2) // leaves time for a second try
	}
	requests := map[*source][]request{}
	answers := map[*source]answersByPair{}
	for _, s := range m.sources {
		requests[s], answers[s] = s.plan(pairs)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	f := &fetch{Market: m, began: began, timeout: timeout, cancel: cancel, answers: answers}
	var running sync.WaitGroup
	for _, s := range m.sources {
		running.Go(func() { f.askSource(ctx, s, requests[s]) })
	}
	running.Wait() // startGraceIfPriced cancels the sources that are late
	return f
}

// plan returns the requests for pairs, and for each pair the error that stands until an answer replaces it.
func (s *source) plan(pairs []price.Pair) ([]request, answersByPair) {
	now := time.Now()
	resting := now.Before(s.restUntil)
	unanswered := errLate
	if resting || now.Before(s.retryAt) {
		unanswered = fmt.Errorf("%w; it is asked again in some minutes", s.lastErr)
	}
	answers := make(answersByPair, len(pairs))
	var traded []price.Pair
	for _, pair := range pairs {
		if !s.trades(pair) || now.Before(s.unknownUntil[pair]) {
			answers[pair] = price.SourcePrice{Source: s.Name, Err: errUnknown}
			continue
		}
		answers[pair] = price.SourcePrice{Source: s.Name, Err: unanswered}
		traded = append(traded, pair)
	}

	requests := s.groupByPath(s.One, traded)
	if len(requests) > fewRequests && s.All.Get != "" {
		requests = s.groupByPath(s.All, traded)
	}
	sent := min(len(requests), maxRequests)
	for _, leftOut := range requests[sent:] {
		for _, pair := range leftOut.pairs {
			answers[pair] = price.SourcePrice{Source: s.Name, Err: price.ErrNotAsked}
		}
	}
	if resting {
		return nil, answers
	}
	return requests[:sent], answers
}

// groupByPath returns the requests of a call for pairs. Pairs with the same path share a request.
func (s *source) groupByPath(call Call, pairs []price.Pair) []request {
	var requests []request
	for _, pair := range pairs {
		path := s.fill(call.Get, pair)
		i := slices.IndexFunc(requests, func(r request) bool { return r.path == path })
		if i < 0 {
			requests = append(requests, request{call: call, path: path, pairs: []price.Pair{pair}})
		} else {
			requests[i].pairs = append(requests[i].pairs, pair)
		}
	}
	return requests
}

// askSource sends requests to a source, and repeats those that fail until ctx ends.
func (f *fetch) askSource(ctx context.Context, s *source, requests []request) {
	deadline, bounded := ctx.Deadline()
	var nextTry time.Time
	for delay := firstDelay; len(requests) > 0; delay *= 2 {
		if s.retryAt.After(nextTry) {
			nextTry = s.retryAt
		}
		if bounded && nextTry.After(deadline) {
			return
		}
		if !global.Wait(ctx, time.Until(nextTry)) {
			return
		}
		nextTry = time.Now().Add(delay/2 + rand.N(delay))
		isRetry := delay > firstDelay
		failed := f.sendAll(ctx, s, requests, isRetry)
		if len(failed) == len(requests) {
			s.countFailure()
		} else {
			s.failures = 0
			s.restUntil = time.Time{}
		}
		requests = failed
	}
}

// countFailure counts a try in which all requests failed, and lets the source rest after too many.
func (s *source) countFailure() {
	s.failures++
	if s.failures >= maxFailures {
		s.failures = 0
		s.restUntil = time.Now().Add(restTime)
	}
}

// sendAll is one try: it sends the requests at once, records their outcomes, and returns those that failed.
func (f *fetch) sendAll(ctx context.Context, s *source, requests []request, isRetry bool) []request {
	var failed []request // guarded by f.mu
	var running sync.WaitGroup
	for _, r := range requests {
		running.Go(func() {
			answers, err := f.send(ctx, s, r)
			f.mu.Lock()
			defer f.mu.Unlock()
			if err == nil {
				f.recordAnswers(s, r, answers)
				return
			}
			failed = append(failed, r)
			if isRetry && ctx.Err() != nil {
				return // the end of the fetch cut the request off, so the earlier error says more
			}
			f.recordError(s, r, err)
		})
	}
	running.Wait()
	return failed
}

// recordError makes the error of a request the answer for each of its pairs. The caller holds f.mu.
func (f *fetch) recordError(s *source, r request, err *requestError) {
	s.lastErr = err
	retryAt := time.Now().Add(err.retryAfter)
	if retryAt.After(s.retryAt) {
		s.retryAt = retryAt
	}
	f.recordAnswers(s, r, slices.Repeat([]price.SourcePrice{{Err: err}}, len(r.pairs)))
}

// recordAnswers keeps an answer for each pair of a request. The caller holds f.mu.
func (f *fetch) recordAnswers(s *source, r request, answers []price.SourcePrice) {
	var prices int
	var failure error
	for i, pair := range r.pairs {
		answer := answers[i]
		switch {
		case answer.Err == nil:
			prices++
		case errors.Is(answer.Err, errUnknown):
			s.unknownUntil[pair] = time.Now().Add(unknownTime)
		default:
			failure = answer.Err
		}
		answer.Source = s.Name
		answer.Took = time.Since(f.began)
		f.answers[s][pair] = answer
	}
	if f.Asked != nil {
		f.Asked(s.Name, prices, failure)
	}
	f.startGraceIfPriced(r.pairs)
}

// startGraceIfPriced makes the fetch end half a second after its first price. The caller holds f.mu.
func (f *fetch) startGraceIfPriced(pairs []price.Pair) {
	if !f.inGrace && slices.ContainsFunc(pairs, f.hasPrice) {
		f.inGrace = true
		time.AfterFunc(grace, f.cancel)
	}
}
