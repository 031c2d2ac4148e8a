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

// live answers as s does, but does not say that it is a replay.
func live(s *sources) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		answer := httptest.NewRecorder()
		s.ServeHTTP(answer, r)
		maps.Copy(w.Header(), s.header)
		w.WriteHeader(answer.Code)
		fmt.Fprint(w, answer.Body)
	}
}

// newStandIn returns a market whose GP_PRICEURL is a handler.
func newStandIn(t *testing.T, names []string, handler http.HandlerFunc) *world {
	t.Helper()
	return newWorld(t, source.Config{Sources: names}, handler)
}

// newExchanges returns a market that takes a handler for the exchanges themselves.
func newExchanges(t *testing.T, names []string, handler http.HandlerFunc) *world {
	t.Helper()
	w := newStandIn(t, names, handler)
	w.URL = ""
	return w
}

// round fetches pairs as a node does in a round of some length, and waits for its end.
func (w *world) round(t *testing.T, length time.Duration, pairs ...price.Pair) (time.Duration, error) {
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

// answered returns the pairs for which source i gave a price in the last fetch.
func (w *world) answered(i int) (pairs []price.Pair) {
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

// gemini has that exchange's limit: two requests a second, five more wait, the others are refused.
type gemini struct {
	next http.HandlerFunc

	mu      sync.Mutex
	free    time.Time
	refused int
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
		g.refused++
		g.mu.Unlock()
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	g.free = time.Now().Add(wait + step)
	g.mu.Unlock()
	global.Wait(r.Context(), wait)
	g.next(w, r)
}

// Four nodes behind one address get four pairs from every source in each round of 15 s, in time for peers.
func TestSharedAddress(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T, []string, http.HandlerFunc) *world{
		"the exchanges": newExchanges, "a proxy": newStandIn,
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
							if err != nil || took > 8*time.Second || len(w.errs) > 0 || len(w.answered(3)) != 4 {
								t.Errorf("after %s gemini gave %s: %v, %v", took, w.answered(3), err, w.errs)
							}
							if w.asked("kraken") != 1 || w.asked("bitstamp") != 1 || w.asked("coinbase") != 4 {
								t.Errorf("asked %q", w.requests)
							}
						}
					})
				}
				nodes.Wait()
				if limit.refused > 0 {
					t.Errorf("%d requests were refused", limit.refused)
				}
			})
		})
	}
}

func TestSpreading(t *testing.T) {
	t.Parallel()
	const s = time.Second
	for name, c := range map[string]struct {
		pairs       int
		round, skew time.Duration
		fault       source.Fault // of gemini
		took        time.Duration
		answers     int // of gemini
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
					if err != nil || took != c.took || len(w.answered(3)) != c.answers {
						t.Errorf("after %s gemini gave %s: %v", took, w.answered(3), err)
					}
					last := w.quotes[pairs[c.pairs-1]].Sources[3].Err
					if errors.Is(last, price.ErrNotAsked) != (c.answers > 0 && c.answers < c.pairs) {
						t.Errorf("of the last pair it says: %v", last)
					}
				}
			})
		})
	}
}

// A source that can't be asked for all pairs in time gives the open ones in the next attempts.
func TestNoPairStarves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		open := somePairs(12)
		exchange := live(newSources(t, open...))
		var last time.Time
		w := newExchanges(t, []string{"gemini"}, func(w http.ResponseWriter, r *http.Request) {
			if time.Since(last) < 2*time.Second {
				t.Errorf("asked again after %s", time.Since(last))
			}
			last = time.Now()
			exchange(w, r)
		})
		for attempt := range 3 {
			_, err := w.round(t, 30*time.Second, open...)
			if errors.Is(err, price.ErrNotAsked) != (attempt < 2) {
				t.Errorf("attempt %d: %v", attempt, err)
			}
			open = slices.DeleteFunc(open, func(pair price.Pair) bool { return !w.quotes[pair].Price.IsZero() })
		}
		if len(open) > 0 {
			t.Errorf("no price of %s", open)
		}
	})
}

// Of very many pairs, the source with a limit is asked for those that have no price without it.
func TestUrgentPairFirst(t *testing.T) {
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
		w.Minimum = 3
		if _, err := w.round(t, 30*time.Second, pairs...); err != nil || w.asked("gemini") != 2 {
			t.Errorf("asked %q: %v", w.requests, err)
		}
	})
}

// A rate-limited source is queried for a pair that has no price before those that are only unconfirmed.
func TestMissingPriceComesBeforeUnconfirmed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBooks("gemini: GUSD-USD=1")
		unconfirmed := live(newSources(t, somePairs(7)...))
		c := withFeeds(t, source.Config{Sources: []string{"coinbase", "gemini"}}, "pairs: {GUSD-USD: {sources: [gemini]}}")
		w := newWorld(t, c, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/gemini/") {
				b.ServeHTTP(w, r)
			} else {
				unconfirmed(w, r)
			}
		})
		w.URL = ""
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
		for i, phase := range []http.HandlerFunc{healthy, answering(200, `{"error":["EGeneral:Too many requests"]}`), healthy} {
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
		w := newStandIn(t, defaults, limit.ServeHTTP)
		for range 5 {
			_, _ = w.round(t, 15*time.Second, pairs...)
		}
		if limit.refused != 2 || len(w.answered(3)) != 4 {
			t.Errorf("%d requests were rejected and the last round has %s; want 2, and four pairs", limit.refused, w.answered(3))
		}
		<-time.After(time.Hour)
		if _, _ = w.round(t, 15*time.Second, pairs...); w.asked("gemini") != len(pairs) {
			t.Errorf("an hour later: got %d requests, want %d", w.asked("gemini"), len(pairs))
		}
	})
}

// A pair without a price is fetched in each of a round's 20 attempts. A source that keeps rejecting requests must
// not get more of them than a healthy one, or the node would lock itself out of a metered API.
func TestRejectingSourceIsBackedOff(t *testing.T) {
	t.Parallel()
	const attempt, attempts = 30 * time.Second, 20
	for name, rejection := range map[string]http.HandlerFunc{
		"401":                   answering(401, ""),
		"403":                   answering(403, ""),
		"429":                   answering(429, ""),
		"a limit in status 200": answering(200, `{"note": "Our standard API rate limit is 25 requests per day."}`),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				handler := rejection
				w := apiWorld(t, "price: $.nav", func(w http.ResponseWriter, r *http.Request) { handler(w, r) })
				w.Interval = attempts * attempt
				var requests [3]int
				for i := range len(requests) * attempts {
					_, _ = w.round(t, attempt, "ACME-USD")
					requests[i/attempts] += len(w.requests)
				}
				if want := [3]int{6, 1, 1}; requests != want {
					t.Errorf("requests per round: got %d, want %d", requests, want)
				}
				handler = answering(200, `{"nav": 7}`)
				w.expect(t, "ACME-USD", "7")

				// After a recovery, a single rejection costs one attempt and not the round.
				handler = rejection
				_, _ = w.round(t, attempt, "ACME-USD")
				handler = answering(200, `{"nav": 8}`)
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
		w := newWorld(t, c, func(w http.ResponseWriter, r *http.Request) {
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

// A stand-in loses no price to the limits of the exchanges, even if it knows only the calls for one pair.
func TestStandIns(t *testing.T) {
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
		"a replay":           {func(s *sources) http.HandlerFunc { return s.ServeHTTP }, time.Minute},
		"all calls":          {live, 2 * time.Second},
		"404 for all":        {singles(http.NotFound), 2 * time.Second},
		"403 for all":        {singles(answering(403, "")), 2 * time.Second},
		"502 for all":        {singles(answering(502, "")), 2 * time.Second},
		"a crash for all":    {singles(cut), 2 * time.Second},
		"unknown for all":    {singles(answering(400, `"EQuery:Unknown pair"`)), 2 * time.Second},
		"one pair as of all": {singles(live(newSources(t, pairs[0]))), 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newStandIn(t, defaults, c.handler(newSources(t, pairs...)))
				w.Minimum = len(defaults)
				for range 3 {
					if took, err := w.round(t, c.round, pairs...); took != 0 || err != nil || len(w.errs) > 0 {
						t.Errorf("after %s: %v, %v", took, err, w.errs)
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
		w := newStandIn(t, []string{"kraken", "gemini"}, func(w http.ResponseWriter, r *http.Request) {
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
		w := newStandIn(t, []string{"kraken"}, live(newSources(t, somePairs(2)...)))
		if _, _ = w.fetch(t, somePairs(4)...); len(w.requests) != 1 {
			t.Errorf("got the requests %q, want one", w.requests)
		}
	})
}

// A pair that an exchange lacks costs neither the other pairs nor a request.
func TestUnknownPairInOneCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newExchanges(t, []string{"kraken"}, live(newSources(t, "ETH-USD", "BTC-USD")))
		_, err := w.round(t, time.Minute, "NONE-USD", "ETH-USD", "BTC-USD")
		if len(w.answered(0)) != 2 || len(w.requests) != 1 || !strings.Contains(fmt.Sprint(err), unknown) {
			t.Errorf("%s by %q: %v", w.answered(0), w.requests, err)
		}
	})
}

// A source is left alone for as long as it demands, up to a day, and counts as an error in each round.
func TestRetryAfter(t *testing.T) {
	t.Parallel()
	const round, day = 20 * time.Minute, 24 * time.Hour
	const date, later = "Mon, 01 Jun 2020 10:00:00 GMT", "Mon, 01 Jun 2020 13:00:00 GMT"
	const morning = "Sat, 01 Jan 2000 05:00:00 GMT" // virtual time begins on that day
	for name, c := range map[string]struct {
		header http.Header
		wait   time.Duration
	}{
		"seconds":           {http.Header{"Retry-After": {"7200"}}, 2 * time.Hour},
		"a week":            {http.Header{"Retry-After": {"604800"}}, day},
		"too many digits":   {http.Header{"Retry-After": {strings.Repeat("9", 40)}}, day},
		"a date":            {http.Header{"Retry-After": {later}, "Date": {date}}, 3 * time.Hour},
		"a date far away":   {http.Header{"Retry-After": {later}}, day},
		"without its clock": {http.Header{"Retry-After": {morning}, "Date": nil}, 5 * time.Hour},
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
					told := strings.Contains(fmt.Sprint(err), "waiting until 2000-") && strings.Contains(fmt.Sprint(err), "Retry-After")
					if len(w.requests) > 0 || took > 0 || !told || len(w.errs) != 1 {
						t.Fatalf("asked %q for %s: %v, %v", w.requests, took, err, w.errs)
					}
				}
				clear(s.faults)
				if _, err := w.round(t, round, pairs...); err != nil {
					t.Errorf("when it answers again: %v", err)
				}
			})
		})
	}
}

// A Retry-After that is no time, or a past one, holds nothing back.
func TestRetryAfterWithoutWait(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"soon", "-5", "Fri, 31 Dec 1999 23:00:00 GMT"} {
		synctest.Test(t, func(t *testing.T) {
			s := newSources(t, "ETH-USD")
			s.faults["coinbase"] = source.Fault{Status: http.StatusServiceUnavailable}
			s.header.Set("Retry-After", text)
			w := newExchanges(t, []string{"coinbase"}, live(s))
			_, _ = w.round(t, 30*time.Second, "ETH-USD")
			if len(w.requests) < 2 {
				t.Errorf("%s: asked %q", text, w.requests)
			}
		})
	}
}

// A source that is down is an error in each round.
func TestErrorInEachRound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSources(t, "ETH-USD")
		s.faults["kraken"] = source.Fault{Status: http.StatusBadGateway}
		w := newExchanges(t, defaults, live(s))
		asked := 0
		for i := range 20 {
			_, _ = w.round(t, 10*time.Second, "ETH-USD")
			asked += w.asked("kraken")
			if len(w.errs) != 1 || source.CauseOf(w.errs[0]) != source.CauseStatus {
				t.Errorf("round %d: %v", i, w.errs)
			}
		}
		if asked != 20 {
			t.Errorf("got %d requests in 20 rounds, want 20", asked)
		}
	})
}

// A node that starts late in a round does not send a proxy all its requests at once.
func TestLateStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pairs := somePairs(4)
		w := newStandIn(t, defaults, live(newSources(t, pairs...)))
		w.Interval = 15 * time.Second
		if _, err := w.round(t, 2*time.Second, pairs...); err != nil || w.asked("gemini") != 1 {
			t.Errorf("asked %q: %v", w.requests, err)
		}
	})
}

// Where prices depend on a source with a limit, a failed or slow request does not cost the other pairs.
func TestSpreadingOutlastsFaults(t *testing.T) {
	t.Parallel()
	const always, slow = 100, 2400 * time.Millisecond
	for name, c := range map[string]struct {
		open     func(*testing.T, []string, http.HandlerFunc) *world
		source   string
		pair     string // whose requests fail
		failures int
		delay    time.Duration // of each answer
		prices   int           // of four
	}{
		"a broken pair":             {newExchanges, "gemini", "a1", always, 0, 3},
		"a lost request":            {newExchanges, "coinbase-exchange", "a1", 1, 0, 4},
		"a lost last request":       {newExchanges, "coinbase-exchange", "a3", 1, 0, 4},
		"slow answers":              {newExchanges, "gemini", "", 0, slow, 4},
		"a stand-in's broken pair":  {newStandIn, "gemini", "a1", always, 0, 3},
		"a stand-in's lost request": {newStandIn, "gemini", "a1", 1, 0, 4},
		"a slow stand-in":           {newStandIn, "gemini", "", 0, slow, 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				pairs := somePairs(4)
				well := live(newSources(t, pairs...))
				var asked atomic.Int64
				w := c.open(t, []string{c.source}, func(w http.ResponseWriter, r *http.Request) {
					global.Wait(r.Context(), c.delay)
					if strings.Contains(strings.ToLower(r.URL.Path), c.pair) && asked.Add(1) <= int64(c.failures) {
						w.WriteHeader(http.StatusBadGateway)
						return
					}
					well(w, r)
				})
				took, err := w.round(t, 30*time.Second, pairs...)
				if len(w.answered(0)) != c.prices || took > 8500*time.Millisecond {
					t.Errorf("after %s it gave %s: %v", took, w.answered(0), err)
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
		answer := live(newSources(t, pairs...))
		var mu sync.Mutex
		var last time.Time
		w := newStandIn(t, defaults, func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/pubticker/") {
				mu.Lock()
				if gap := time.Since(last); gap < 2*time.Second {
					t.Errorf("gemini is asked again after %s", gap)
				}
				isFirst := last.IsZero()
				last = time.Now()
				mu.Unlock()
				if !isFirst {
					global.Wait(r.Context(), 1990*time.Millisecond)
				}
				<-time.After(20 * time.Millisecond) // the way there and back
			}
			answer(w, r)
		})
		if _, err := w.round(t, 15*time.Second, pairs...); err != nil {
			t.Error(err)
		}
	})
}
