package source_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

var defaults = []string{"coinbase", "kraken", "bitstamp", "gemini"}

// sources mocks the default sources. A test may change their faults and delays between fetches.
type sources struct {
	*source.Replay
	delays map[string]time.Duration
	faults map[string]source.Fault
	header http.Header
}

func newSources(t *testing.T, pairs ...price.Pair) *sources {
	t.Helper()
	replay, err := source.NewReplay(source.Recorded(), pairs, time.Hour, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	s := &sources{replay, map[string]time.Duration{}, map[string]source.Fault{}, http.Header{}}
	replay.Fault = func(name string) source.Fault { return s.faults[name] }
	return s
}

func (s *sources) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	global.Wait(r.Context(), s.delays[strings.Split(r.URL.Path, "/")[1]])
	for name, values := range s.header {
		w.Header()[name] = values
	}
	s.Replay.ServeHTTP(w, r)
}

// requestsTo returns how many requests went to a source in the last fetch.
func (w *testMarket) requestsTo(name string) (n int) {
	for _, r := range w.requests {
		if strings.HasPrefix(r, "/"+name+"/") {
			n++
		}
	}
	return n
}

// A hanging source delays a confirmed price by two seconds.
func TestFetchWaitsALimitedTimeForSlowSources(t *testing.T) {
	t.Parallel()
	const ms, never = time.Millisecond, time.Hour
	for name, c := range map[string]struct {
		rule   source.Rule
		delays [4]time.Duration
		took   time.Duration // the fetch's expected duration, or never if it must fail
	}{
		"first, all respond":       {source.First, [4]time.Duration{100 * ms, 200 * ms, 300 * ms, 400 * ms}, 400 * ms},
		"first, one is slow":       {source.First, [4]time.Duration{100 * ms, 200 * ms, 300 * ms, 900 * ms}, 900 * ms},
		"first, one is silent":     {source.First, [4]time.Duration{100 * ms, 200 * ms, 300 * ms, never}, 2300 * ms},
		"first, confirmed late":    {source.First, [4]time.Duration{100 * ms, 2500 * ms, never, never}, 4500 * ms},
		"first, primary is slow":   {source.First, [4]time.Duration{900 * ms, 100 * ms, 100 * ms, 100 * ms}, 900 * ms},
		"first, primary is alone":  {source.First, [4]time.Duration{100 * ms, never, never, never}, never},
		"first, primary is silent": {source.First, [4]time.Duration{never, 100 * ms, 100 * ms, 100 * ms}, never},
		"median, all respond":      {source.Median, [4]time.Duration{100 * ms, 200 * ms, 300 * ms, 400 * ms}, 400 * ms},
		"median, one is silent":    {source.Median, [4]time.Duration{never, 800 * ms, 100 * ms, 100 * ms}, 2800 * ms},
		"median, two are silent":   {source.Median, [4]time.Duration{never, never, 100 * ms, 100 * ms}, never},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSources(t, "ETH-USD")
				w := newTestMarket(t, source.Config{Sources: defaults, Rule: c.rule}, s.ServeHTTP)
				for i, name := range defaults {
					s.delays[name] = c.delays[i]
				}
				took, err := w.fetch(t, "ETH-USD")
				if c.took == never && err == nil || c.took != never && (took != c.took || err != nil) {
					t.Errorf("took %s with the error %v, want %s", took, err, c.took)
				}
				if at := w.quotes["ETH-USD"].At; err == nil && (at.After(time.Now()) || at.Before(time.Now().Add(-took))) {
					t.Errorf("the price's time is %s, want one within the %s before %s", at, took, time.Now())
				}
			})
		})
	}
}

// The first request fails and the retry hangs until the fetch is canceled. The error must still name the first failure.
func TestCanceledFetchReportsTheEarlierFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var n atomic.Int32
		w := newTestMarket(t, source.Config{Sources: []string{"coinbase"}}, func(w http.ResponseWriter, r *http.Request) {
			if n.Add(1) == 1 {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			global.Wait(r.Context(), time.Hour)
		})
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		err := w.Fetch(ctx, []price.Pair{"ETH-USD"}, func(price.Quote) {})
		if !strings.Contains(fmt.Sprint(err), "status 502") || n.Load() < 2 {
			t.Errorf("got %v after %d requests, want status 502 after at least 2", err, n.Load())
		}
	})
}

// One lost request costs no price if the attempt has time for a retry after the timeout.
func TestLostRequestIsRetriedAfterItsTimeout(t *testing.T) {
	t.Parallel()
	for _, left := range []time.Duration{11 * time.Second, 22 * time.Second} {
		t.Run(left.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSources(t, "ETH-USD")
				var n atomic.Int32 // atomic, because the lost request's handler may overlap with the next
				w := newTestMarket(t, source.Config{Sources: []string{"coinbase"}}, func(w http.ResponseWriter, r *http.Request) {
					if n.Add(1) == 1 {
						hang(w, r)
						return
					}
					<-time.After(150 * time.Millisecond)
					s.ServeHTTP(w, r)
				})
				ctx, cancel := context.WithTimeout(t.Context(), left)
				defer cancel()
				err := w.Fetch(ctx, []price.Pair{"ETH-USD"}, func(price.Quote) {})
				if err != nil || n.Load() != 2 {
					t.Errorf("got error %v after %d requests, want a price after 2", err, n.Load())
				}
			})
		})
	}
}

// A transient error of the only other source doesn't keep it from vetoing, even if its limit delays the retry.
func TestRetriedSourceCanStillVeto(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBooks("coinbase: ETH-USD=3000000; kraken: down")
		time.AfterFunc(time.Second, func() { b.set("kraken", "ETH-USD=3000") })
		newExchanges(t, defaults[:2], b.ServeHTTP).expect(t, "ETH-USD", "kraken contradicts coinbase")
	})
}

// The other exchanges are healthy, but respond later than Coinbase in round after round. Then Coinbase jumps.
func TestJumpIsCheckedAfterSlowRounds(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{800 * time.Millisecond, 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			b := newBooks("coinbase kraken bitstamp gemini: ETH-USD=3000")
			w := newTestMarket(t, source.Config{Sources: defaults}, func(w http.ResponseWriter, r *http.Request) {
				if !strings.HasPrefix(r.URL.Path, "/coinbase/") {
					global.Wait(r.Context(), delay)
				}
				b.ServeHTTP(w, r)
			})
			for range 20 {
				w.expect(t, "ETH-USD", "3000")
				<-time.After(15 * time.Second)
			}
			b.set("coinbase", "ETH-USD=3000000")
			w.expect(t, "ETH-USD", "disagree")
		})
	}
}

// On a slow link, the first two sources to agree don't shut out the ones that respond just after them.
func TestSlowNetworkHearsAllSources(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBooks("coinbase kraken: ETH-USD=3000000; bitstamp gemini: ETH-USD=3000")
		w := newTestMarket(t, source.Config{Sources: defaults}, func(w http.ResponseWriter, r *http.Request) {
			position := slices.Index(defaults, strings.Split(r.URL.Path, "/")[1])
			global.Wait(r.Context(), 3*time.Second+time.Duration(position)*10*time.Millisecond)
			b.ServeHTTP(w, r)
		})
		w.expect(t, "ETH-USD", "disagree")
	})
}

// The other exchange was down or didn't list the pair for some rounds, and has recovered when the primary jumps.
func TestJumpIsCheckedAfterShortOutage(t *testing.T) {
	t.Parallel()
	for outage, want := range map[string]string{"down": "no other source confirms", "": "3000"} {
		synctest.Test(t, func(t *testing.T) {
			b := newBooks("coinbase: ETH-USD=3000; kraken:" + outage)
			w := newTestMarket(t, source.Config{Sources: defaults[:2]}, b.ServeHTTP)
			for range 10 {
				w.expect(t, "ETH-USD", want)
				<-time.After(15 * time.Second)
			}
			b.set("kraken", "ETH-USD=3000")
			b.set("coinbase", "ETH-USD=3000000")
			w.expect(t, "ETH-USD", "kraken contradicts coinbase")
		})
	}
}

// Up to two of four sources report the same wrong price. Gemini is queried for only eight of the pairs, but the faulty
// sources must not win any of the others.
func TestFaultySourcesWinNoneOfManyPairs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pairs []price.Pair
		for i := range 20 {
			pairs = append(pairs, price.Pair(fmt.Sprintf("A%d-USD", i)))
		}
		s := newSources(t, pairs...)
		w := newTestMarket(t, source.Config{Sources: defaults, Rule: source.Median}, s.ServeHTTP)
		for faulty, want := range map[string]int{"kraken": 8, "kraken bitstamp": 0, "bitstamp gemini": 0} {
			clear(s.faults)
			for _, name := range strings.Fields(faulty) {
				s.faults[name] = source.Fault{Lie: 50_000}
			}
			_, _ = w.fetch(t, pairs...)
			got := 0
			for pair, q := range w.quotes {
				if q.Price.IsZero() {
					continue
				}
				got++
				if !q.Price.Within(s.Price(pair, time.Now()), 10_000) {
					t.Errorf("with %s faulty: %s is %s, want a price within 1%% of %s",
						faulty, pair, q.Price, s.Price(pair, time.Now()))
				}
			}
			if got != want {
				t.Errorf("with %s faulty: got %d prices, want %d", faulty, got, want)
			}
		}
	})
}

func TestFailureOfOnePairDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSources(t, "ETH-USD", "BTC-USD")
		w := newTestMarket(t, source.Config{Sources: defaults}, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("currency") == "BTC" {
				w.WriteHeader(http.StatusInternalServerError)
				return
			}
			s.ServeHTTP(w, r)
		})
		for range 20 {
			took, err := w.fetch(t, "BTC-USD", "ETH-USD")
			if w.quotes["ETH-USD"].Price.IsZero() || took > 3250*time.Millisecond || !strings.Contains(err.Error(), "BTC-USD: coinbase: status 500") {
				t.Fatalf("took %s with the error %v, want ETH-USD within 3.25s and status 500 for BTC-USD", took, err)
			}
		}
	})
}

// Fetching 100 pairs takes at most a dozen requests, and about as long as fetching one pair.
func TestHundredPairsNeedFewRequests(t *testing.T) {
	t.Parallel()
	for _, rule := range []source.Rule{source.First, source.Median} {
		for _, silent := range defaults[1:] {
			t.Run(fmt.Sprint(rule, ", without ", silent), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					var pairs []price.Pair
					for i := range 100 {
						pairs = append(pairs, price.Pair(fmt.Sprintf("A%d-USD", i)))
					}
					s := newSources(t, pairs...)
					for _, name := range defaults {
						s.delays[name] = 300 * time.Millisecond
					}
					s.faults[silent] = source.Fault{Silent: true}
					w := newTestMarket(t, source.Config{Sources: defaults, Rule: rule}, s.ServeHTTP)
					took, err := w.fetch(t, pairs...)
					if took > 2300*time.Millisecond || len(w.requests) > 12 || err != nil {
						t.Errorf("took %s and %d requests (error: %v), want at most 2.3s and 12", took, len(w.requests), err)
					}
				})
			})
		}
	}
}
