package source

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// unknownTime is how long a node remembers that a source lacks a pair, or the call for all pairs.
	unknownTime = time.Hour
	// fewRequests bounds the requests for single pairs to a source that has a call for all pairs.
	fewRequests = 4
	// maxRequests bounds the requests to one source in a fetch, not counting retries. Other pairs wait.
	maxRequests = 8
)

// request asks one source for some pairs.
type request struct {
	call  Call
	path  string
	pairs []price.Pair
	// optional marks a call for all pairs that a stand-in need not know, because it has only a few pairs.
	optional bool
}

// plan returns the requests for pairs, and for each pair the error that stands until an answer replaces it.
func (m *Market) plan(s *source, pairs []price.Pair) ([]request, answersByPair) {
	now := time.Now()
	unanswered := errLate
	switch {
	case now.Before(s.retryAt):
		until := input.FormatTime(m.Now().Add(s.retryAt.Sub(now)))
		unanswered = fmt.Errorf("%w; by its Retry-After it is asked again at %s", s.lastErr, until)
	case now.Before(s.restUntil):
		unanswered = fmt.Errorf("%w; it is asked again in some minutes", s.lastErr)
	}
	answers := make(answersByPair, len(pairs))
	var traded []price.Pair
	for _, pair := range pairs {
		if !s.trades(pair) || now.Before(s.unknownUntil[pair]) {
			answers[pair] = price.SourcePrice{Source: s.Name, Err: price.ErrNoSuchPair}
			continue
		}
		answers[pair] = price.SourcePrice{Source: s.Name, Err: unanswered}
		traded = append(traded, pair)
	}

	requests := m.chooseCall(s, traded)
	sent := min(len(requests), maxRequests)
	answers.setError(s, requests[sent:], price.ErrNotAsked)
	return requests[:sent], answers
}

// setError makes err the answer for the pairs of requests.
func (a answersByPair) setError(s *source, requests []request, err error) {
	for _, r := range requests {
		for _, pair := range r.pairs {
			a[pair] = price.SourcePrice{Source: s.Name, Err: err}
		}
	}
}

// chooseCall returns one request for all pairs if the source has such a call, or else one for each pair.
func (m *Market) chooseCall(s *source, pairs []price.Pair) []request {
	singles := s.groupByPath(s.One, pairs)
	if len(singles) <= 1 || s.All.Get == "" {
		return singles
	}
	all := s.groupByPath(s.All, pairs)
	if len(singles) > fewRequests {
		return all
	}
	isRounded := strings.Contains(s.All.Answer, "{INVERSE}")
	if isRounded || s.lacksCallForAll() {
		return singles
	}
	all[0].optional = m.URL != ""
	return all
}

func (s *source) lacksCallForAll() bool { return time.Now().Before(s.singlesUntil) }

// groupByPath returns the requests of a call for pairs. Pairs with the same path share a request.
func (s *source) groupByPath(call Call, pairs []price.Pair) []request {
	var requests []request
	positions := map[string]int{} // in requests, by path
	for _, pair := range pairs {
		path := s.fill(call.Get, pair)
		if i, shared := positions[path]; shared {
			requests[i].pairs = append(requests[i].pairs, pair)
			continue
		}
		positions[path] = len(requests)
		requests = append(requests, request{call: call, path: path, pairs: []price.Pair{pair}})
	}
	return requests
}

// fallBack returns single requests for the pairs that an optional request did not bring. It returns none if
// the failure does not come from the call. The caller holds fetch.mu.
func (s *source) fallBack(r request, answers []price.SourcePrice, err *requestError) []request {
	if err != nil && (s.knowsCallForAll || err.rateLimited || err.retryAfter > 0) {
		return nil
	}
	var lacking []price.Pair
	for i, pair := range r.pairs {
		if err != nil || errors.Is(answers[i].Err, price.ErrNoSuchPair) {
			lacking = append(lacking, pair)
		}
	}
	if len(lacking) == len(r.pairs) {
		s.singlesUntil = time.Now().Add(unknownTime)
	} else {
		s.knowsCallForAll = true
	}
	return s.groupByPath(s.One, lacking)
}

const (
	// firstDelay is the average time from the first try to the second, short enough to fit into the grace.
	// It doubles with each failed try.
	firstDelay = 250 * time.Millisecond
	// maxFailures is after how many failed tries in a row a source rests.
	maxFailures = 5
	// restTime is how long a source rests.
	restTime = 5 * time.Minute
)

// asker sends the requests of one fetch to one source: at once, or one by one as its limit allows.
type asker struct {
	*fetch
	source      *source
	unsent      []request
	failed      []request     // to be sent again, after the unsent ones
	fitsInRound bool          // the limit lets all requests be sent in time, and none has failed
	isCapped    bool          // the source is not asked for all pairs in any case
	tries       int           // so far
	failing     bool          // a request of the last try failed
	works       bool          // it has answered a request
	mayRetry    bool          // a limit has held requests back, so a failed one gets one try after the grace
	took        time.Duration // how long the last try with an answer took
	delay       time.Duration // average wait after the next failed try
	nextTry     time.Time     // end of the wait after a failed try
}

// askSource sends requests to a source, and repeats those that fail. It stops when ctx ends. After the grace
// it goes on only with requests that the limit has held back.
func (f *fetch) askSource(ctx, untilGrace context.Context, s *source, requests []request) {
	needed := time.Duration(len(requests)-1) * s.Limit.Gap()
	a := &asker{
		fetch:       f,
		source:      s,
		unsent:      requests,
		fitsInRound: needed <= max(f.spreading, f.spreadingTime(f.Interval*3/4)) && !s.lacksCallForAll(),
		isCapped:    f.leavesOut(s),
		delay:       firstDelay,
	}
	resting := time.Now().Before(s.restUntil)
	for !resting && len(a.unsent)+len(a.failed) > 0 && a.waitForTurn(ctx, untilGrace) {
		a.try(ctx, untilGrace)
	}
	a.explainUnsent(resting)
}

// leavesOut reports whether the plan for a source lacks pairs, because there are too many.
func (f *fetch) leavesOut(s *source) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, answer := range f.answers[s] {
		if errors.Is(answer.Err, price.ErrNotAsked) {
			return true
		}
	}
	return false
}

// waitForTurn waits until the source may be asked again. It returns false if the fetch ends before that.
func (a *asker) waitForTurn(ctx, untilGrace context.Context) bool {
	byLimit := a.source.lastSent.Add(a.gap(a.source, a.fitsInRound))
	turn := slices.MaxFunc([]time.Time{byLimit, a.nextTry, a.source.retryAt}, time.Time.Compare)
	if deadline, bounded := ctx.Deadline(); bounded && turn.After(deadline) {
		return false
	}
	if global.Wait(untilGrace, time.Until(turn)) && untilGrace.Err() == nil {
		return true
	}
	inTime := !turn.After(a.began.Add(a.spreading)) && time.Since(a.began) <= a.spreading
	return inTime && a.prepareLateRequest() && global.Wait(ctx, time.Until(turn)) && ctx.Err() == nil
}

// prepareLateRequest moves a pair without a price to the front, and reports whether to send a request after
// the grace. A source that only fails gets none. After a failure, or if it is capped, a source gets one only
// for a pair without a price.
func (a *asker) prepareLateRequest() bool {
	if !a.works {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.unsent) == 0 {
		return a.mayRetry && a.lacksPrice(a.failed[0])
	}
	i := slices.IndexFunc(a.unsent, a.lacksPrice)
	if i < 0 && (a.isCapped || a.failing) {
		return false
	}
	if i > 0 {
		urgent := a.unsent[i]
		a.unsent = slices.Insert(slices.Delete(a.unsent, i, i+1), 0, urgent)
	}
	a.wasSpread = true
	return true
}

// try sends all waiting requests at once, or one of them: under a limit, and after a Retry-After.
func (a *asker) try(ctx, untilGrace context.Context) {
	s := a.source
	isRetry := len(a.unsent) == 0
	isLimited := a.gap(s, a.fitsInRound) > 0
	isSpread := isLimited && !isRetry && !a.isCapped && len(a.unsent) > 1
	requests := a.dequeue(isLimited || s.oneAtATime)
	sending := untilGrace
	isLate := untilGrace.Err() != nil
	mayOutlastGrace := isSpread || (a.works && (!a.failing || isLate))
	if mayOutlastGrace {
		var cancel context.CancelFunc
		sending, cancel = a.withLateTimeout(ctx, untilGrace)
		defer cancel()
	}
	s.lastSent = time.Now()
	failed, singles := a.sendAll(sending, s, requests, isRetry)
	a.unsent = slices.Concat(a.unsent, singles)
	a.failed = slices.Concat(a.failed, failed)
	isSlow := time.Since(s.lastSent) > s.Limit.Gap()
	isBehind := isSlow && a.unsentLackPrices()
	a.fitsInRound = a.fitsInRound && len(failed)+len(singles) == 0 && !isBehind
	a.mayRetry = isSpread || (a.mayRetry && !isRetry)
	a.recordTry(len(requests), len(failed))
}

// dequeue removes the requests of a try from those that wait: one or all, the unsent ones first.
func (a *asker) dequeue(onlyOne bool) (requests []request) {
	switch {
	case !onlyOne:
		requests = slices.Concat(a.unsent, a.failed)
		a.unsent = nil
		a.failed = nil
	case len(a.unsent) > 0:
		requests = a.unsent[:1]
		a.unsent = a.unsent[1:]
	default:
		requests = a.failed[:1]
		a.failed = a.failed[1:]
	}
	return requests
}

// unsentLackPrices reports whether a pair that is still to be asked for has no price from the other sources.
func (a *asker) unsentLackPrices() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.unsent, a.lacksPrice)
}

// lacksPrice reports whether the first pair of a request has no price. The caller holds f.mu.
func (f *fetch) lacksPrice(r request) bool { return !f.hasPrice(r.pairs[0]) }

// withLateTimeout returns a context that ends with ctx, or when both the grace and lateTimeout are over.
// A source that has answered slowly gets that much more, as far as the age of the first price allows.
func (a *asker) withLateTimeout(ctx, untilGrace context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	more := max(0, min(a.took, a.spreading-time.Since(a.began)))
	timer := time.AfterFunc(lateTimeout+more, func() { context.AfterFunc(untilGrace, cancel) })
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// recordTry sets the wait before the next try, and lets the source rest after too many failed ones.
func (a *asker) recordTry(sent, failed int) {
	s := a.source
	a.tries++
	a.failing = failed > 0
	if a.failing {
		a.nextTry = s.lastSent.Add(a.delay/2 + rand.N(a.delay))
		a.delay *= 2
	}
	if failed < sent {
		a.works = true
		a.took = time.Since(s.lastSent)
		s.failures = 0
		s.restUntil = time.Time{}
		s.oneAtATime = time.Now().Before(s.retryAt)
		return
	}
	s.failures++
	if s.failures >= maxFailures {
		s.failures = 0
		s.restUntil = time.Now().Add(restTime)
	}
}

// explainUnsent says why pairs were not asked for. A source that is left alone after errors is still down, so
// that counts as one more error.
func (a *asker) explainUnsent(resting bool) {
	if len(a.unsent) == 0 {
		return
	}
	s := a.source
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.tries == 0 && (resting || s.retryAt.After(a.began)):
		if a.Asked != nil {
			a.Asked(s.Name, 0, s.lastErr)
		}
	case a.failing:
		a.answers[s].setError(s, a.unsent, s.lastErr)
	case a.tries > 0 || s.isStrict():
		a.answers[s].setError(s, a.unsent, price.ErrNotAsked)
	}
}

// sendAll sends requests at once and records their outcomes. It returns those that failed, and the requests
// that replace a call which a stand-in does not know.
func (f *fetch) sendAll(
	ctx context.Context, s *source, requests []request, isRetry bool,
) (failed, singles []request) {
	var running sync.WaitGroup
	for _, r := range requests {
		running.Go(func() {
			answers, err := f.send(ctx, s, r)
			f.mu.Lock() // guards the results too
			defer f.mu.Unlock()
			if r.optional && ctx.Err() == nil && !f.isReplay.Load() {
				singles = s.fallBack(r, answers, err) // an optional request is the only one
			}
			switch {
			case len(singles) == len(r.pairs): // single requests replace the whole call: nothing to record
			case err == nil:
				f.recordAnswers(s, r, answers)
				for _, single := range singles {
					delete(s.unknownUntil, single.pairs[0])
				}
			case isRetry && ctx.Err() != nil: // the fetch has cut the request off, so the earlier error says more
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

// recordError makes the error of a request the answer for each of its pairs. The caller holds f.mu.
func (f *fetch) recordError(s *source, r request, err *requestError) {
	s.lastErr = err
	retryAt := time.Now().Add(err.retryAfter)
	if err.retryAfter > 0 && retryAt.After(s.retryAt) {
		s.retryAt = retryAt
		s.oneAtATime = true
	}
	if err.rateLimited {
		s.strictUntil = retryAt.Add(strictTime)
		s.singlesUntil = time.Time{} // the stand-in may be a proxy that was down when it got the call for all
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
		case errors.Is(answer.Err, price.ErrNoSuchPair):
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

// startGraceIfPriced makes the grace end half a second after its first price. The caller holds f.mu.
func (f *fetch) startGraceIfPriced(pairs []price.Pair) {
	if !f.inGrace && slices.ContainsFunc(pairs, f.hasPrice) {
		f.inGrace = true
		time.AfterFunc(grace, f.cancel)
	}
}

const (
	// nodesPerAddress is how many nodes may share an address without exceeding the limit of an exchange.
	nodesPerAddress = 4
	// maxSpreading is how long a fetch waits to send requests that a limit holds back: four fit at Gemini.
	maxSpreading = 6500 * time.Millisecond
	// lateTimeout is how long a fetch that has a price waits for the answer to such a request. Gemini queues the
	// requests of four nodes for that long.
	lateTimeout = 2 * time.Second
	// strictTime is how long a limit has no exceptions after a source has refused a request.
	strictTime = time.Hour
	// maxRetryAfter is the longest wait that a source may demand.
	maxRetryAfter = 24 * time.Hour
)

// Limit is how many requests an exchange takes from one address. The zero Limit is none.
type Limit struct {
	Requests int
	Per      time.Duration
}

// Gap returns the time that gap between a node's requests requests, so that four nodes can share an address.
func (l Limit) Gap() time.Duration {
	if l.Requests == 0 {
		return 0
	}
	return l.Per * nodesPerAddress / time.Duration(l.Requests)
}

// spreadingTime returns how long a fetch may spread requests if it has so much time left. Its first price
// ages while it waits, and peers ignore a price that is older than GP_CLOCKSKEW + 5 s.
func (m *Market) spreadingTime(left time.Duration) time.Duration {
	const aging = 1500 * time.Millisecond // with lateTimeout for the answer, 1.5 s are left to publish
	return min(maxSpreading, m.ClockSkew+aging, left*3/5)
}

// gap returns the time between two requests to a source. A stand-in may be a proxy of the exchange, or a
// server without any limit. Until it refuses a request, requests are spread only if all fit into a round.
func (f *fetch) gap(s *source, fitsInRound bool) time.Duration {
	if f.URL == "" || s.isStrict() || (fitsInRound && !f.isReplay.Load()) {
		return s.Limit.Gap()
	}
	return 0
}

func (s *source) isStrict() bool { return time.Now().Before(s.strictUntil) }

// allowFirstRequest lets a fetch begin at once. Otherwise rounds that are shorter than the gap would go
// without a price, and not the same rounds on all nodes.
func (s *source) allowFirstRequest() {
	if !s.isStrict() {
		s.lastSent = time.Time{}
	}
}

var rateLimitText = regexp.MustCompile(`(?i)too many requests|rate limit|too frequent`)

// isRateLimited reports whether an answer without prices blames the limit. Kraken does so with status 200.
func isRateLimited(status int, body []byte) bool {
	return status == http.StatusTooManyRequests || rateLimitText.Match(body)
}

// retryAfter returns how long a source wants to be left alone, at most maxRetryAfter. A date counts from the
// answer's own date, if it has one, because the two clocks may differ.
func retryAfter(header http.Header, now time.Time) time.Duration {
	text := strings.TrimSpace(header.Get("Retry-After"))
	until, err := http.ParseTime(text)
	if err != nil {
		// With its error ParseUint returns 0 for other text, and the maximum for a number that is too large.
		seconds, _ := strconv.ParseUint(text, 10, 32)
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	if date, err := http.ParseTime(header.Get("Date")); err == nil {
		now = date
	}
	return min(max(until.Sub(now), 0), maxRetryAfter)
}
