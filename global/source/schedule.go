package source

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// unknownTTL is how long a node remembers that a source does not support a pair or the bulk call.
	unknownTTL = time.Hour
	// maxSingles is the maximum number of single-pair requests to a source that has a bulk call.
	maxSingles = 4
	// maxRequests is the maximum number of requests to one source per fetch, excluding retries. Further pairs
	// are skipped.
	maxRequests = 8
)

// request is one HTTP request to a source, covering one or more pairs.
type request struct {
	call     Call
	path     string // for a custom source, the whole URL
	body     string
	listings []*listing
	// optional marks a bulk request to a mock or proxy that covers so few pairs that single requests can
	// replace it.
	optional bool
}

func (r request) setInFlight(inFlight bool) {
	for _, l := range r.listings {
		l.inFlight = inFlight
	}
}

// plan returns the requests to send to a source, and a default error for each pair that a response will
// overwrite.
func (m *Market) plan(s *source, listings []*listing) ([]request, resultsByListing) {
	now := time.Now()
	defaultErr := errTimeout
	switch {
	case now.Before(s.retryAt):
		until := input.FormatTime(m.Now().Add(s.retryAt.Sub(now)))
		defaultErr = fmt.Errorf("%w; waiting until %s as requested by Retry-After", s.lastErr, until)
	case now.Before(s.breakerOpenUntil):
		defaultErr = fmt.Errorf("%w; circuit breaker is open, retrying in a few minutes", s.lastErr)
	}
	results := make(resultsByListing, len(listings))
	var traded []*listing
	for _, l := range listings {
		if _, repeated := results[l]; repeated {
			continue
		}
		if !l.isTraded || now.Before(l.unknownUntil) {
			results[l] = price.SourcePrice{Source: s.Name, Err: price.ErrNoSuchPair}
			continue
		}
		results[l] = price.SourcePrice{Source: s.Name, Err: defaultErr}
		traded = append(traded, l)
	}

	requests := m.chooseCall(s, traded)
	sent := min(len(requests), maxRequests)
	results.setError(s, requests[sent:], price.ErrNotAsked)
	return requests[:sent], results
}

// setError sets err as the result for all pairs of the requests.
func (m resultsByListing) setError(s *source, requests []request, err error) {
	for _, r := range requests {
		for _, l := range r.listings {
			m[l] = price.SourcePrice{Source: s.Name, Err: err}
		}
	}
}

// chooseCall chooses between the source's bulk call and single-pair requests. For a few pairs it prefers
// single requests if the bulk call is less precise or unsupported.
func (m *Market) chooseCall(s *source, listings []*listing) []request {
	singles := s.groupByPath(s.One, listings)
	if len(singles) <= 1 || s.All.Get == "" {
		return singles
	}
	all := s.groupByPath(s.All, listings)
	if len(singles) > maxSingles {
		return all
	}
	isRounded := strings.Contains(s.All.Answer, "{INVERSE}")
	if isRounded || s.isBulkUnsupported() {
		return singles
	}
	all[0].optional = m.URL != ""
	return all
}

func (s *source) isBulkUnsupported() bool { return time.Now().Before(s.noBulkUntil) }

// groupByPath builds the requests that a call needs for the listings. Those with the same path and body share
// a request.
func (s *source) groupByPath(call Call, listings []*listing) []request {
	var requests []request
	positions := map[string]int{} // index in requests
	for _, l := range listings {
		r := request{call: call, path: l.fill(call.Get)}
		if s.custom != nil {
			r.body = l.fill(s.custom.Body)
		}
		i, shared := positions[r.path+r.body]
		if !shared {
			i = len(requests)
			positions[r.path+r.body] = i
			requests = append(requests, r)
		}
		requests[i].listings = append(requests[i].listings, l)
	}
	return requests
}

// fallBack returns single requests for the pairs that an optional bulk request did not return. It returns
// none if the request failed for a reason other than missing support for the bulk call. The caller must hold
// fetch.mu.
func (s *source) fallBack(r request, results []price.SourcePrice, err *requestError) []request {
	if err != nil && (s.bulkSupported || err.rateLimited || err.retryAfter > 0) {
		return nil
	}
	var missing []*listing
	for i, l := range r.listings {
		if err != nil || errors.Is(results[i].Err, price.ErrNoSuchPair) {
			missing = append(missing, l)
		}
	}
	if len(missing) == len(r.listings) {
		s.noBulkUntil = time.Now().Add(unknownTTL)
	} else {
		s.bulkSupported = true
	}
	return s.groupByPath(s.One, missing)
}

const (
	// firstDelay is the average backoff before the first retry, short enough to fit in the grace period. The
	// backoff doubles after each failure.
	firstDelay = 250 * time.Millisecond
	// maxFailures is the number of consecutive failed tries that opens a source's circuit breaker.
	maxFailures = 5
	// breakerCooldown is how long a circuit breaker stays open.
	breakerCooldown = 5 * time.Minute
)

// scheduler sends one fetch's requests to one source, either concurrently or paced by the source's rate
// limit.
type scheduler struct {
	*fetch
	source      *source
	unsent      []request
	failed      []request     // retried after the unsent requests
	fitsInRound bool          // the rate limit allows all requests to be sent in time, and none has failed
	isCapped    bool          // maxRequests has already excluded some pairs
	tries       int           // tries so far
	failing     bool          // a request in the last try failed
	succeeded   bool          // at least one request has succeeded
	mayRetry    bool          // requests were paced, so a failed one gets one retry after the grace period
	took        time.Duration // duration of the last successful try
	delay       time.Duration // average backoff after the next failure
	nextTry     time.Time     // end of the current backoff
}

// querySource sends requests to a source and retries those that fail, until ctx is done. After the grace
// period it sends only requests that the rate limit has delayed.
func (f *fetch) querySource(ctx, graceCtx context.Context, s *source, requests []request) {
	needed := time.Duration(len(requests)-1) * s.Limit.Gap()
	sc := &scheduler{
		fetch:       f,
		source:      s,
		unsent:      requests,
		fitsInRound: needed <= max(f.pacingWindow, f.pacingWindowFor(f.Interval*3/4)) && !s.isBulkUnsupported(),
		isCapped:    f.skipsPairs(s),
		delay:       firstDelay,
	}
	breakerOpen := time.Now().Before(s.breakerOpenUntil)
	for !breakerOpen && len(sc.unsent)+len(sc.failed) > 0 && sc.waitForTurn(ctx, graceCtx) {
		sc.try(ctx, graceCtx)
	}
	sc.explainUnsent(breakerOpen)
}

// skipsPairs reports whether the plan for a source omits pairs because there are too many.
func (f *fetch) skipsPairs(s *source) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, result := range f.results[s] {
		if errors.Is(result.Err, price.ErrNotAsked) {
			return true
		}
	}
	return false
}

// waitForTurn waits until the next request may be sent. It returns false if the fetch ends first.
func (sc *scheduler) waitForTurn(ctx, graceCtx context.Context) bool {
	byLimit := sc.source.lastSent.Add(sc.gap(sc.source, sc.fitsInRound))
	turn := slices.MaxFunc([]time.Time{byLimit, sc.nextTry, sc.source.retryAt}, time.Time.Compare)
	if deadline, bounded := ctx.Deadline(); bounded && turn.After(deadline) {
		return false
	}
	if global.Wait(graceCtx, time.Until(turn)) && graceCtx.Err() == nil {
		return true
	}
	inTime := !turn.After(sc.began.Add(sc.pacingWindow)) && time.Since(sc.began) <= sc.pacingWindow
	return inTime && sc.prepareLateRequest() && global.Wait(ctx, time.Until(turn)) && ctx.Err() == nil
}

// prepareLateRequest reports whether to send a request after the grace period, and moves a pair that has no
// price to the front of the queue. A source with no successful request gets no late requests. A source that
// is capped or has just failed gets them only for pairs that still have no price.
func (sc *scheduler) prepareLateRequest() bool {
	if !sc.succeeded {
		return false
	}
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if len(sc.unsent) == 0 {
		return sc.mayRetry && sc.needsPrice(sc.failed[0])
	}
	i := slices.IndexFunc(sc.unsent, sc.needsPrice)
	if i < 0 && (sc.isCapped || sc.failing) {
		return false
	}
	if i > 0 {
		urgent := sc.unsent[i]
		sc.unsent = slices.Insert(slices.Delete(sc.unsent, i, i+1), 0, urgent)
	}
	sc.wasPaced = true
	return true
}

// try sends all queued requests concurrently. Under a rate limit or after a Retry-After, it sends only one.
func (sc *scheduler) try(ctx, graceCtx context.Context) {
	s := sc.source
	isRetry := len(sc.unsent) == 0
	isLimited := sc.gap(s, sc.fitsInRound) > 0
	isPaced := isLimited && !isRetry && !sc.isCapped && len(sc.unsent) > 1
	requests := sc.dequeue(isLimited || s.oneAtATime)
	sending := graceCtx
	isLate := graceCtx.Err() != nil
	mayOutlastGrace := isPaced || (sc.succeeded && (!sc.failing || isLate))
	if mayOutlastGrace {
		var cancel context.CancelFunc
		sending, cancel = sc.withLateTimeout(ctx, graceCtx)
		defer cancel()
	}
	s.lastSent = time.Now()
	failed, singles := sc.sendAll(sending, s, requests, isRetry)
	sc.unsent = slices.Concat(sc.unsent, singles)
	sc.failed = slices.Concat(sc.failed, failed)
	isSlow := time.Since(s.lastSent) > s.Limit.Gap()
	isBehind := isSlow && sc.anyUnsentNeedsPrice()
	sc.fitsInRound = sc.fitsInRound && len(failed)+len(singles) == 0 && !isBehind
	sc.mayRetry = isPaced || (sc.mayRetry && !isRetry)
	sc.recordTry(len(requests), len(failed))
}

// dequeue removes and returns one or all of the queued requests, with unsent requests before failed ones.
func (sc *scheduler) dequeue(onlyOne bool) (requests []request) {
	switch {
	case !onlyOne:
		requests = slices.Concat(sc.unsent, sc.failed)
		sc.unsent = nil
		sc.failed = nil
	case len(sc.unsent) > 0:
		requests = sc.unsent[:1]
		sc.unsent = sc.unsent[1:]
	default:
		requests = sc.failed[:1]
		sc.failed = sc.failed[1:]
	}
	return requests
}

// anyUnsentNeedsPrice reports whether any unsent request is for a pair that has no price from the other
// sources.
func (sc *scheduler) anyUnsentNeedsPrice() bool {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	return slices.ContainsFunc(sc.unsent, sc.needsPrice)
}

// needsPrice reports whether a pair that depends on the request's first listing has no price yet. The caller
// must hold f.mu.
func (f *fetch) needsPrice(r request) bool {
	return slices.ContainsFunc(r.listings[0].feeds, func(fd *feed) bool { return f.wants(fd) && !f.hasPrice(fd) })
}

// withLateTimeout returns a context that is canceled with ctx, or once both the grace period and lateTimeout
// have passed. The timeout is extended by the source's last response time, as far as the pacing window
// allows.
func (sc *scheduler) withLateTimeout(ctx, graceCtx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	more := max(0, min(sc.took, sc.pacingWindow-time.Since(sc.began)))
	timer := time.AfterFunc(lateTimeout+more, func() { context.AfterFunc(graceCtx, cancel) })
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// recordTry updates the backoff, and opens the circuit breaker after too many consecutive failures.
func (sc *scheduler) recordTry(sent, failed int) {
	s := sc.source
	sc.tries++
	sc.failing = failed > 0
	if sc.failing {
		sc.nextTry = s.lastSent.Add(sc.delay/2 + rand.N(sc.delay))
		sc.delay *= 2
	}
	if failed < sent {
		sc.succeeded = true
		sc.took = time.Since(s.lastSent)
		s.failures = 0
		s.breakerOpenUntil = time.Time{}
		s.oneAtATime = time.Now().Before(s.retryAt)
		return
	}
	s.failures++
	if s.failures >= maxFailures {
		s.failures = 0
		s.breakerOpenUntil = time.Now().Add(breakerCooldown)
	}
}

// explainUnsent records why requests were never sent. A source that was skipped because of earlier errors is
// assumed to be still down, so that counts as another error.
func (sc *scheduler) explainUnsent(breakerOpen bool) {
	if len(sc.unsent) == 0 {
		return
	}
	s := sc.source
	sc.mu.Lock()
	defer sc.mu.Unlock()
	switch {
	case sc.tries == 0 && (breakerOpen || s.retryAt.After(sc.began)):
		if sc.Asked != nil {
			sc.Asked(s.Name, 0, s.lastErr)
		}
	case sc.failing:
		sc.results[s].setError(s, sc.unsent, s.lastErr)
	case sc.tries > 0 || s.isStrict():
		sc.results[s].setError(s, sc.unsent, price.ErrNotAsked)
	}
}

// sendAll sends requests concurrently and records their results. It returns the failed requests, and single
// requests to replace a bulk call that the mock or proxy does not support.
func (f *fetch) sendAll(
	ctx context.Context, s *source, requests []request, isRetry bool,
) (failed, singles []request) {
	var running sync.WaitGroup
	for _, r := range requests {
		running.Go(func() {
			f.mu.Lock()
			r.setInFlight(true)
			f.mu.Unlock()
			results, err := f.send(ctx, s, r)
			f.mu.Lock() // also guards failed and singles
			defer f.mu.Unlock()
			r.setInFlight(false)
			if r.optional && ctx.Err() == nil && !f.isReplay.Load() {
				singles = s.fallBack(r, results, err) // an optional request is always sent alone
			}
			switch {
			case len(singles) == len(r.listings): // single requests replace the whole call, so there is nothing to record
			case err == nil:
				f.recordResults(s, r, results)
				for _, single := range singles {
					single.listings[0].unknownUntil = time.Time{}
				}
			case isRetry && ctx.Err() != nil: // the fetch canceled this retry, so keep the earlier error
				failed = append(failed, r)
			default:
				failed = append(failed, r)
				f.recordError(s, r, err)
			}
		})
	}
	running.Wait()
	return failed, singles
}

// recordError records a request's error as the result for each of its pairs. The caller must hold f.mu.
func (f *fetch) recordError(s *source, r request, err *requestError) {
	s.lastErr = err
	retryAt := time.Now().Add(err.retryAfter)
	if err.retryAfter > 0 && retryAt.After(s.retryAt) {
		s.retryAt = retryAt
		s.oneAtATime = true
	}
	if err.rateLimited {
		s.strictUntil = retryAt.Add(strictTime)
		s.noBulkUntil = time.Time{} // the bulk call may have failed only because a proxy was down
	}
	f.recordResults(s, r, slices.Repeat([]price.SourcePrice{{Err: err}}, len(r.listings)))
}

// recordResults stores the result for each pair of a request. The caller must hold f.mu.
func (f *fetch) recordResults(s *source, r request, results []price.SourcePrice) {
	var prices int
	var failure error
	for i, l := range r.listings {
		result := results[i]
		switch {
		case result.Err == nil:
			prices++
		case errors.Is(result.Err, price.ErrNoSuchPair):
			l.unknownUntil = time.Now().Add(unknownTTL)
		default:
			failure = result.Err
		}
		result.Source = s.Name
		result.Took = time.Since(f.began)
		f.results[s][l] = result
	}
	clear(f.legQuotes)
	if prices == 0 && CauseOf(failure) == CauseMalformed { // the server may be a retired one
		s.client.CloseIdleConnections()
	}
	if f.Asked != nil {
		f.Asked(s.Name, prices, failure)
	}
	f.startGraceIfPriced(r.listings)
}

const (
	// nodesPerAddress is how many nodes can share an IP address without exceeding an exchange's rate limit.
	nodesPerAddress = 4
	// maxPacingWindow is the longest time over which a fetch paces requests. It is enough for four requests
	// to Gemini.
	maxPacingWindow = 6500 * time.Millisecond
	// lateTimeout is how long a fetch that already has a price waits for the response to a paced request.
	// Gemini queues the requests of four nodes for about that long.
	lateTimeout = 2 * time.Second
	// strictTime is how long a rate limit is enforced without exceptions after the source returns a
	// rate-limit error.
	strictTime = time.Hour
	// maxRetryAfter caps the wait that a source can request with Retry-After.
	maxRetryAfter = 24 * time.Hour
)

// Limit is an exchange's rate limit per IP address. The zero value means no limit.
type Limit struct {
	Requests int
	Per      time.Duration
}

// Gap returns the minimum interval between a node's requests, assuming that four nodes share an IP address.
func (l Limit) Gap() time.Duration {
	if l.Requests == 0 {
		return 0
	}
	return l.Per * nodesPerAddress / time.Duration(l.Requests)
}

// pacingWindowFor returns how long a fetch may pace its requests, given the time left. The first price ages
// in the meantime, and peers ignore a price older than GP_CLOCKSKEW + 5 s.
func (m *Market) pacingWindowFor(left time.Duration) time.Duration {
	const aging = 1500 * time.Millisecond // after lateTimeout, this leaves 1.5 s to publish
	return min(maxPacingWindow, m.ClockSkew+aging, left*3/5)
}

// gap returns the interval to keep between requests to a source. The server at Config.URL may be a proxy for
// the exchange or a mock without limits, so until it returns a rate-limit error, requests to it are paced
// only if they all fit in a round.
func (f *fetch) gap(s *source, fitsInRound bool) time.Duration {
	if f.URL == "" || s.isStrict() || (fitsInRound && !f.isReplay.Load()) {
		return s.Limit.Gap()
	}
	return 0
}

func (s *source) isStrict() bool { return time.Now().Before(s.strictUntil) }

// allowFirstRequest lets a fetch send its first request immediately. Otherwise, rounds shorter than the gap
// would sometimes have no price, and different nodes would miss different rounds.
func (s *source) allowFirstRequest() {
	if !s.isStrict() {
		s.lastSent = time.Time{}
	}
}

var rateLimitText = regexp.MustCompile(`(?i)too many requests|rate limit|too frequent`)

// isRateLimited reports whether a response without prices is a rate-limit error. Kraken sends those with
// status 200.
func isRateLimited(status int, body []byte) bool {
	return status == http.StatusTooManyRequests || rateLimitText.Match(body)
}

// retryAfter returns the wait requested by the Retry-After header, capped at maxRetryAfter. A date is
// measured from the response's Date header if there is one, because the two clocks may differ.
func retryAfter(header http.Header, now time.Time) time.Duration {
	text := strings.TrimSpace(header.Get("Retry-After"))
	until, err := http.ParseTime(text)
	if err != nil {
		return min(parseSeconds(text), maxRetryAfter)
	}
	if date, err := http.ParseTime(header.Get("Date")); err == nil {
		now = date
	}
	return min(max(until.Sub(now), 0), maxRetryAfter)
}
