package source_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// live responds like s, but without the header that marks a replay.
func live(s *sources) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		response := httptest.NewRecorder()
		s.ServeHTTP(response, r)
		maps.Copy(w.Header(), s.header)
		w.WriteHeader(response.Code)
		fmt.Fprint(w, response.Body)
	}
}

// newWithPriceURL returns a market whose GP_PRICEURL points to handler, as with a mock or a proxy.
func newWithPriceURL(t *testing.T, names []string, handler http.HandlerFunc) *testMarket {
	t.Helper()
	return newTestMarket(t, source.Config{Sources: names}, handler)
}

// newExchanges returns a market without GP_PRICEURL, so it treats handler as the real exchanges.
func newExchanges(t *testing.T, names []string, handler http.HandlerFunc) *testMarket {
	t.Helper()
	w := newWithPriceURL(t, names, handler)
	w.URL = ""
	return w
}

// round fetches pairs as a node does in a round of the given length, and waits for the round to end.
func (w *testMarket) round(t *testing.T, length time.Duration, pairs ...price.Pair) (time.Duration, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), length*3/4)
	defer cancel()
	w.requests, w.errs, w.quotes = nil, nil, map[price.Pair]price.Quote{}
	began := time.Now()
	err := w.Fetch(ctx, pairs, func(q price.Quote) { w.quotes[q.Pair] = q })
	took := time.Since(began)
	<-time.After(length - took)
	return took, err
}

// pricedBy returns the pairs for which source i gave a price in the last fetch.
func (w *testMarket) pricedBy(i int) (pairs []price.Pair) {
	for pair, q := range w.quotes {
		if q.Sources[i].Err == nil {
			pairs = append(pairs, pair)
		}
	}
	return pairs
}

func somePairs(n int) (pairs []price.Pair) {
	for i := range n {
		pairs = append(pairs, price.Pair(fmt.Sprintf("A%d-USD", i)))
	}
	return pairs
}

// gemini imitates that exchange's rate limit: it serves two requests a second, queues five more and rejects the rest.
type gemini struct {
	next http.HandlerFunc

	mu       sync.Mutex
	free     time.Time
	rejected int
}

func (g *gemini) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const step = 500 * time.Millisecond
	if !strings.Contains(r.URL.Path, "/pubticker/") {
		g.next(w, r)
		return
	}
	g.mu.Lock()
	wait := max(time.Until(g.free), 0)
	if wait > 5*step {
		g.rejected++
		g.mu.Unlock()
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	g.free = time.Now().Add(wait + step)
	g.mu.Unlock()
	global.Wait(r.Context(), wait)
	g.next(w, r)
}

// Four nodes share an IP address. In each 15-second round, each must get four pairs from every source, early enough for
// its peers to accept them.
func TestNodesSharingAnAddressStayWithinRateLimits(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T, []string, http.HandlerFunc) *testMarket{
		"the exchanges": newExchanges, "a proxy": newWithPriceURL,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				pairs := somePairs(4)
				limit := &gemini{next: live(newSources(t, pairs...))}
				var nodes sync.WaitGroup
				for range 4 {
					w := open(t, defaults, limit.ServeHTTP)
					nodes.Go(func() {
						for range 5 {
							took, err := w.round(t, 15*time.Second, pairs...)
							if err != nil || took > 8*time.Second || len(w.errs) > 0 || len(w.pricedBy(3)) != 4 {
								t.Errorf("gemini priced %s in %s (errors: %v, %v), want 4 pairs within 8s",
									w.pricedBy(3), took, err, w.errs)
							}
							if w.requestsTo("kraken") != 1 || w.requestsTo("bitstamp") != 1 || w.requestsTo("coinbase") != 4 {
								t.Errorf("got the requests %q, want 1 to kraken, 1 to bitstamp and 4 to coinbase", w.requests)
							}
						}
					})
				}
				nodes.Wait()
				if limit.rejected > 0 {
					t.Errorf("%d requests were rejected, want 0", limit.rejected)
				}
			})
		})
	}
}

func TestRateLimitedRequestsAreSpreadOverTheRound(t *testing.T) {
	t.Parallel()
	const s = time.Second
	for name, c := range map[string]struct {
		pairs       int
		round, skew time.Duration
		fault       source.Fault // gemini's fault
		took        time.Duration
		responses   int // pairs that gemini prices
	}{
		"one pair":                 {1, 30 * s, 5 * s, source.Fault{}, 0, 1},
		"one pair in short rounds": {1, s, 5 * s, source.Fault{}, 0, 1},
		"one pair, silent":         {1, 30 * s, 5 * s, source.Fault{Silent: true}, 2 * s, 0},
		"two pairs":                {2, 30 * s, 5 * s, source.Fault{}, 2 * s, 2},
		"more than fit":            {6, 30 * s, 5 * s, source.Fault{}, 6 * s, 4},
		"a short round":            {4, 10 * s, 5 * s, source.Fault{}, 4 * s, 3},
		"peers want fresh prices":  {4, 30 * s, s, source.Fault{}, 2 * s, 2},
		"very many":                {100, 30 * s, 5 * s, source.Fault{}, 0, 1},
		"four pairs, silent":       {4, 30 * s, 5 * s, source.Fault{Silent: true}, 2 * s, 0},
		"four pairs, errors":       {4, 30 * s, 5 * s, source.Fault{Status: 502}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				pairs := somePairs(c.pairs)
				exchanges := newSources(t, pairs...)
				exchanges.faults["gemini"] = c.fault
				w := newExchanges(t, defaults, live(exchanges))
				w.ClockSkew = c.skew
				for range 3 {
					took, err := w.round(t, c.round, pairs...)
					if err != nil || took != c.took || len(w.pricedBy(3)) != c.responses {
						t.Errorf("gemini priced %s in %s (error: %v), want %d pairs in %s",
							w.pricedBy(3), took, err, c.responses, c.took)
					}
					last := w.quotes[pairs[c.pairs-1]].Sources[3].Err
					if errors.Is(last, price.ErrNotAsked) != (c.responses > 0 && c.responses < c.pairs) {
						t.Errorf("gemini's error for the last pair is %v, want ErrNotAsked only if it priced some pairs but not all",
							last)
					}
				}
			})
		})
	}
}

// If a source can't be queried for all pairs in one attempt, it is queried for the remaining pairs in the next
// attempts.
func TestRateLimitedSourceEventuallyPricesEveryPair(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		open := somePairs(12)
		exchange := live(newSources(t, open...))
		var last time.Time
		w := newExchanges(t, []string{"gemini"}, func(w http.ResponseWriter, r *http.Request) {
			if time.Since(last) < 2*time.Second {
				t.Errorf("got requests %s apart, want at least 2s", time.Since(last))
			}
			last = time.Now()
			exchange(w, r)
		})
		for attempt := range 3 {
			_, err := w.round(t, 30*time.Second, open...)
			if errors.Is(err, price.ErrNotAsked) != (attempt < 2) {
				t.Errorf("attempt %d: got %v, want ErrNotAsked: %t", attempt, err, attempt < 2)
			}
			open = slices.DeleteFunc(open, func(pair price.Pair) bool { return !w.quotes[pair].Price.IsZero() })
		}
		if len(open) > 0 {
			t.Errorf("%s have no price after 3 attempts, want all pairs priced", open)
		}
	})
}

// With many pairs, a rate-limited source is queried for the pair that would have no price without it.
func TestRateLimitedSourceServesThePairThatNeedsIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pairs := somePairs(20)
		all, fewer := newSources(t, pairs...), newSources(t, slices.Delete(slices.Clone(pairs), 17, 18)...)
		w := newExchanges(t, defaults, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/kraken/") {
				live(fewer)(w, r)
			} else {
				live(all)(w, r)
			}
		})
		w.UseMinimum(3)
		if _, err := w.round(t, 30*time.Second, pairs...); err != nil || w.requestsTo("gemini") != 2 {
			t.Errorf("got the requests %q (error: %v), want all prices and 2 requests to gemini", w.requests, err)
		}
	})
}

// A rate-limited source is queried for a pair that has no price before those that it didn't list the last time.
func TestMissingPriceComesBeforeUnconfirmed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBooks("gemini: GUSD-USD=1")
		unconfirmed := live(newSources(t, somePairs(7)...))
		c := withFeeds(t, source.Config{Sources: []string{"coinbase", "gemini"}}, "pairs: {GUSD-USD: {sources: [gemini]}}")
		w := newTestMarket(t, c, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/gemini/") {
				b.ServeHTTP(w, r)
			} else {
				unconfirmed(w, r)
			}
		})
		w.URL = ""
		for range 2 { // Gemini gets four requests per fetch
			_, _ = w.fetch(t, somePairs(7)...)
		}
		if _, err := w.fetch(t, append(somePairs(7), "GUSD-USD")...); err != nil {
			t.Errorf("got %v after the requests %q, want all prices", err, w.requests)
		}
	})
}

// Pairs that the primary source doesn't list can't get a price, so they don't use up the requests that could veto one.
func TestUnpriceablePairsLeaveRequestsForOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBooks("coinbase: XYZ-USD=5000; gemini: XYZ-USD=5")
		w := newExchanges(t, []string{"coinbase", "gemini"}, b.ServeHTTP)
		_, _ = w.fetch(t, append(somePairs(3), "B-EUR", "XYZ-USD")...)
		if q := w.quotes["XYZ-USD"]; !strings.Contains(fmt.Sprint(q.Err), "gemini contradicts") {
			t.Errorf("XYZ-USD is %s (%v) after the requests %q, want a veto", q.Price, q.Err, w.requests)
		}
	})
}

// Rounds that are shorter than the gap get one request each, but a rate-limit error is followed by the full gap.
func TestRateLimitErrorEnforcesGap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		healthy := live(newSources(t, "ETH-USD"))
		var handler http.HandlerFunc
		w := newExchanges(t, []string{"kraken"}, func(w http.ResponseWriter, r *http.Request) { handler(w, r) })
		var requests [3]int
		for i, phase := range []http.HandlerFunc{healthy, respondWith(200, `{"error":["EGeneral:Too many requests"]}`), healthy} {
			handler = phase
			for range 20 {
				_, _ = w.round(t, time.Second, "ETH-USD")
				requests[i] += len(w.requests)
			}
		}
		if want := [3]int{20, 5, 20}; requests != want {
			t.Errorf("requests in 20 s before, during and after the errors: got %d, want %d", requests, want)
		}
	})
}

// A server at GP_PRICEURL gets requests that don't fit in a round at once, until it shows that it has a limit.
func TestProxyIsPacedAfterRateLimitError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pairs := somePairs(8)
		limit := &gemini{next: live(newSources(t, pairs...))}
		w := newWithPriceURL(t, defaults, limit.ServeHTTP)
		for range 5 {
			_, _ = w.round(t, 15*time.Second, pairs...)
		}
		if limit.rejected != 2 || len(w.pricedBy(3)) != 4 {
			t.Errorf("%d requests were rejected and the last round has %s; want 2, and four pairs", limit.rejected, w.pricedBy(3))
		}
		<-time.After(time.Hour)
		if _, _ = w.round(t, 15*time.Second, pairs...); w.requestsTo("gemini") != len(pairs) {
			t.Errorf("an hour later: got %d requests, want %d", w.requestsTo("gemini"), len(pairs))
		}
	})
}

// A pair without a price is fetched in each of a round's 20 attempts. A source that keeps rejecting requests must
// not get more of them than a healthy one, or the node would lock itself out of a metered API.
func TestRejectingSourceIsBackedOff(t *testing.T) {
	t.Parallel()
	const attempt, attempts = 30 * time.Second, 20
	for name, rejection := range map[string]http.HandlerFunc{
		"401":                   respondWith(401, ""),
		"403":                   respondWith(403, ""),
		"429":                   respondWith(429, ""),
		"a limit in status 200": respondWith(200, `{"note": "Our standard API rate limit is 25 requests per day."}`),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				handler := rejection
				w := newAPIMarket(t, "price: $.nav", func(w http.ResponseWriter, r *http.Request) { handler(w, r) })
				w.Interval = attempts * attempt
				var requests [3]int
				for i := range len(requests) * attempts {
					_, _ = w.round(t, attempt, "ACME-USD")
					requests[i/attempts] += len(w.requests)
				}
				if want := [3]int{6, 1, 1}; requests != want {
					t.Errorf("requests per round: got %d, want %d", requests, want)
				}
				handler = respondWith(200, `{"nav": 7}`)
				w.expect(t, "ACME-USD", "7")

				// After a recovery, a single rejection costs one attempt and not the round.
				handler = rejection
				_, _ = w.round(t, attempt, "ACME-USD")
				handler = respondWith(200, `{"nav": 8}`)
				w.expect(t, "ACME-USD", "8")
			})
		})
	}
}

// An API plan that excludes one pair doesn't cost the others their requests.
func TestRejectedPairDoesNotPauseSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withFeeds(t, source.Config{Sources: []string{"api"}, Interval: time.Minute},
			`sources: {api: {url: "http://api.test/{BASE}", price: $.nav}}`)
		w := newTestMarket(t, c, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/A0" {
				w.WriteHeader(http.StatusForbidden)
			}
			fmt.Fprint(w, `{"nav": 7}`)
		})
		for round := range 5 {
			_, err := w.round(t, 30*time.Second, "A0-USD", "A1-USD")
			if got := w.quotes["A1-USD"].Price.String(); got != "7" {
				t.Errorf("round %d: A1-USD is %s (%v), want 7", round, got, err)
			}
			_, _ = w.round(t, 30*time.Second, "A0-USD")
		}
	})
}

// The exchanges' rate limits must not cost a price when a mock serves GP_PRICEURL, even one that implements only the
// single-pair calls.
func TestMockServerIsNotSubjectToRateLimits(t *testing.T) {
	t.Parallel()
	pairs := somePairs(4)
	singles := func(other http.HandlerFunc) func(*sources) http.HandlerFunc {
		return func(s *sources) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Query().Has("assetVersion") || strings.HasSuffix(r.URL.Path, "/ticker/") {
					other(w, r)
					return
				}
				live(s)(w, r)
			}
		}
	}
	for name, c := range map[string]struct {
		handler func(*sources) http.HandlerFunc
		round   time.Duration
	}{
		"a replay":               {func(s *sources) http.HandlerFunc { return s.ServeHTTP }, time.Minute},
		"all calls":              {live, 2 * time.Second},
		"404 for bulk calls":     {singles(http.NotFound), 2 * time.Second},
		"403 for bulk calls":     {singles(respondWith(403, "")), 2 * time.Second},
		"502 for bulk calls":     {singles(respondWith(502, "")), 2 * time.Second},
		"a crash for bulk calls": {singles(abortConnection), 2 * time.Second},
		"bulk calls unknown":     {singles(respondWith(400, `"EQuery:Unknown pair"`)), 2 * time.Second},
		"one pair in bulk":       {singles(live(newSources(t, pairs[0]))), 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWithPriceURL(t, defaults, c.handler(newSources(t, pairs...)))
				w.UseMinimum(len(defaults))
				for range 3 {
					if took, err := w.round(t, c.round, pairs...); took != 0 || err != nil || len(w.errs) > 0 {
						t.Errorf("took %s with the errors %v, %v, want no delay and no error", took, err, w.errs)
					}
				}
			})
		})
	}
}

// A mock that responds to the bulk call with one pair is awaited for the others, although it seems not to list them.
func TestReplacementOfBulkCallIsAwaited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one, all := newBooks("kraken: A0-USD=1"), newBooks("kraken: A0-USD=1 A1-USD=2")
		w := newWithPriceURL(t, []string{"kraken", "gemini"}, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("pair") {
				global.Wait(r.Context(), 4500*time.Millisecond)
				all.ServeHTTP(w, r)
			} else {
				one.ServeHTTP(w, r)
			}
		})
		if _, err := w.fetch(t, somePairs(2)...); err != nil {
			t.Errorf("got %v, want both prices", err)
		}
	})
}

// A proxy that serves the bulk call gets no single requests for the pairs that the exchange doesn't list.
func TestProxyWithBulkCallGetsOneRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWithPriceURL(t, []string{"kraken"}, live(newSources(t, somePairs(2)...)))
		if _, _ = w.fetch(t, somePairs(4)...); len(w.requests) != 1 {
			t.Errorf("got the requests %q, want one", w.requests)
		}
	})
}

// A pair that the exchange doesn't list must not affect the other pairs, or cause another request.
func TestUnlistedPairDoesNotAffectABulkCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newExchanges(t, []string{"kraken"}, live(newSources(t, "ETH-USD", "BTC-USD")))
		_, err := w.round(t, time.Minute, "NONE-USD", "ETH-USD", "BTC-USD")
		if len(w.pricedBy(0)) != 2 || len(w.requests) != 1 || !strings.Contains(fmt.Sprint(err), unknown) {
			t.Errorf("priced %s with the requests %q (error: %v), want 2 pairs, 1 request and %q",
				w.pricedBy(0), w.requests, err, unknown)
		}
	})
}

// A source gets no requests until its Retry-After delay ends, for at most a day. Meanwhile it counts as an error in
// each round.
func TestFetchHonorsRetryAfter(t *testing.T) {
	t.Parallel()
	const round, day = 20 * time.Minute, 24 * time.Hour
	const date, later = "Mon, 01 Jun 2020 10:00:00 GMT", "Mon, 01 Jun 2020 13:00:00 GMT"
	const morning = "Sat, 01 Jan 2000 05:00:00 GMT" // virtual time begins on that day
	for name, c := range map[string]struct {
		header http.Header
		wait   time.Duration
	}{
		"seconds":         {http.Header{"Retry-After": {"7200"}}, 2 * time.Hour},
		"a week":          {http.Header{"Retry-After": {"604800"}}, day},
		"too many digits": {http.Header{"Retry-After": {strings.Repeat("9", 40)}}, day},
		"a date":          {http.Header{"Retry-After": {later}, "Date": {date}}, 3 * time.Hour},
		"a date far away": {http.Header{"Retry-After": {later}}, day},
		"no Date header":  {http.Header{"Retry-After": {morning}, "Date": nil}, 5 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				pairs := somePairs(4)
				s := newSources(t, pairs...)
				s.faults["coinbase"] = source.Fault{Status: http.StatusTooManyRequests}
				s.header = c.header
				w := newExchanges(t, []string{"coinbase"}, live(s))
				_, _ = w.round(t, round, pairs...)
				for range c.wait/round - 1 {
					took, err := w.round(t, round, pairs...)
					explained := strings.Contains(fmt.Sprint(err), "waiting until 2000-") && strings.Contains(fmt.Sprint(err), "Retry-After")
					if len(w.requests) > 0 || took > 0 || !explained || len(w.errs) != 1 {
						t.Fatalf("got the requests %q in %s (errors: %v, %v), want none, and one error about Retry-After",
							w.requests, took, err, w.errs)
					}
				}
				clear(s.faults)
				if _, err := w.round(t, round, pairs...); err != nil {
					t.Errorf("after the wait: got %v, want all prices", err)
				}
			})
		})
	}
}

func TestInvalidOrPastRetryAfterIsIgnored(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"soon", "-5", "Fri, 31 Dec 1999 23:00:00 GMT"} {
		synctest.Test(t, func(t *testing.T) {
			s := newSources(t, "ETH-USD")
			s.faults["coinbase"] = source.Fault{Status: http.StatusServiceUnavailable}
			s.header.Set("Retry-After", text)
			w := newExchanges(t, []string{"coinbase"}, live(s))
			_, _ = w.round(t, 30*time.Second, "ETH-USD")
			if len(w.requests) < 2 {
				t.Errorf("Retry-After %s: got the requests %q, want at least one retry", text, w.requests)
			}
		})
	}
}

func TestFailingSourceIsQueriedAndReportedEachRound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSources(t, "ETH-USD")
		s.faults["kraken"] = source.Fault{Status: http.StatusBadGateway}
		w := newExchanges(t, defaults, live(s))
		requests := 0
		for i := range 20 {
			_, _ = w.round(t, 10*time.Second, "ETH-USD")
			requests += w.requestsTo("kraken")
			if len(w.errs) != 1 || source.CauseOf(w.errs[0]) != source.CauseStatus {
				t.Errorf("round %d: got the errors %v, want one status error", i, w.errs)
			}
		}
		if requests != 20 {
			t.Errorf("got %d requests in 20 rounds, want 20", requests)
		}
	})
}

// A node that starts late in a round does not send a proxy all its requests at once.
func TestLateStartDoesNotFloodAProxy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pairs := somePairs(4)
		w := newWithPriceURL(t, defaults, live(newSources(t, pairs...)))
		w.Interval = 15 * time.Second
		if _, err := w.round(t, 2*time.Second, pairs...); err != nil || w.requestsTo("gemini") != 1 {
			t.Errorf("got the requests %q (error: %v), want all prices and 1 request to gemini", w.requests, err)
		}
	})
}

// If prices depend on a rate-limited source, a failed or slow request for one pair must not cost the other pairs.
func TestPacedRequestsContinueAfterAFailure(t *testing.T) {
	t.Parallel()
	const always, slow = 100, 2400 * time.Millisecond
	for name, c := range map[string]struct {
		open     func(*testing.T, []string, http.HandlerFunc) *testMarket
		source   string
		pair     string // the pair whose requests fail
		failures int
		delay    time.Duration // before each response
		prices   int           // expected, out of four
	}{
		"a broken pair":          {newExchanges, "gemini", "a1", always, 0, 3},
		"a lost request":         {newExchanges, "coinbase-exchange", "a1", 1, 0, 4},
		"a lost last request":    {newExchanges, "coinbase-exchange", "a3", 1, 0, 4},
		"slow responses":         {newExchanges, "gemini", "", 0, slow, 4},
		"a proxy's broken pair":  {newWithPriceURL, "gemini", "a1", always, 0, 3},
		"a proxy's lost request": {newWithPriceURL, "gemini", "a1", 1, 0, 4},
		"a slow proxy":           {newWithPriceURL, "gemini", "", 0, slow, 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				pairs := somePairs(4)
				healthy := live(newSources(t, pairs...))
				var requests atomic.Int64
				w := c.open(t, []string{c.source}, func(w http.ResponseWriter, r *http.Request) {
					global.Wait(r.Context(), c.delay)
					if strings.Contains(strings.ToLower(r.URL.Path), c.pair) && requests.Add(1) <= int64(c.failures) {
						w.WriteHeader(http.StatusBadGateway)
						return
					}
					healthy(w, r)
				})
				took, err := w.round(t, 30*time.Second, pairs...)
				if len(w.pricedBy(0)) != c.prices || took > 8500*time.Millisecond {
					t.Errorf("priced %s in %s (error: %v), want %d pairs within 8.5s", w.pricedBy(0), took, err, c.prices)
				}
			})
		})
	}
}

// A proxy may be slow because the exchange queues requests. While no price is missing, that is no reason to
// send it the rest at once.
func TestSlowProxyKeepsTheGap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pairs := somePairs(4)
		serve := live(newSources(t, pairs...))
		var mu sync.Mutex
		var last time.Time
		w := newWithPriceURL(t, defaults, func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/pubticker/") {
				mu.Lock()
				if gap := time.Since(last); gap < 2*time.Second {
					t.Errorf("gemini got requests %s apart, want at least 2s", gap)
				}
				isFirst := last.IsZero()
				last = time.Now()
				mu.Unlock()
				if !isFirst {
					global.Wait(r.Context(), 1990*time.Millisecond)
				}
				<-time.After(20 * time.Millisecond) // the network round trip
			}
			serve(w, r)
		})
		if _, err := w.round(t, 15*time.Second, pairs...); err != nil {
			t.Errorf("got %v, want all prices", err)
		}
	})
}

// A maintenance page may ask for a day, although the exchange is back in a moment.
func TestRetryAfterOnAServerErrorCostsNoRound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		w := newExchanges(t, defaults[:1], func(w http.ResponseWriter, _ *http.Request) {
			if time.Since(began) < time.Second {
				w.Header().Set("Retry-After", "86400")
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			fmt.Fprint(w, usd)
		})
		w.expect(t, "ETH-USD", "status 503")
		global.Wait(t.Context(), 4*time.Minute)
		w.expect(t, "ETH-USD", "Retry-After")
		global.Wait(t.Context(), time.Minute)
		w.expect(t, "ETH-USD", "3280.25")
	})
}
