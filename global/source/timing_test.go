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

// sources is a stand-in for the default sources whose faults and delays a test may change between two fetches.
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

// asked returns how many requests went to a source in the last fetch.
func (w *world) asked(name string) (n int) {
	for _, r := range w.requests {
		if strings.HasPrefix(r, "/"+name+"/") {
			n++
		}
	}
	return n
}

// TestWaits: a dead or slow source delays no price by more than half a second.
func TestWaits(t *testing.T) {
	t.Parallel()
	const ms, never = time.Millisecond, time.Hour
	for name, c := range map[string]struct {
		rule   source.Rule
		delays [4]time.Duration
		took   time.Duration // of the fetch; never: there is no price
	}{
		"first, all answer":        {source.First, [4]time.Duration{100 * ms, 200 * ms, 300 * ms, 400 * ms}, 400 * ms},
		"first, one is slow":       {source.First, [4]time.Duration{100 * ms, 200 * ms, 300 * ms, 900 * ms}, 600 * ms},
		"first, the first is slow": {source.First, [4]time.Duration{900 * ms, 100 * ms, 100 * ms, 100 * ms}, 900 * ms},
		"first, it is alone":       {source.First, [4]time.Duration{100 * ms, never, never, never}, 600 * ms},
		"first, it is silent":      {source.First, [4]time.Duration{never, 100 * ms, 100 * ms, 100 * ms}, never},
		"median, all answer":       {source.Median, [4]time.Duration{100 * ms, 200 * ms, 300 * ms, 400 * ms}, 400 * ms},
		"median, one is silent":    {source.Median, [4]time.Duration{never, 800 * ms, 100 * ms, 100 * ms}, 1300 * ms},
		"median, two are silent":   {source.Median, [4]time.Duration{never, never, 100 * ms, 100 * ms}, never},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSources(t, "ETH-USD")
				w := newWorld(t, source.Config{Sources: defaults, Rule: c.rule}, s.ServeHTTP)
				_, _ = w.fetch(t, "ETH-USD") // until the sources have agreed once, a fetch waits longer
				for i, name := range defaults {
					s.delays[name] = c.delays[i]
				}
				took, err := w.fetch(t, "ETH-USD")
				if c.took == never && err == nil || c.took != never && (took != c.took || err != nil) {
					t.Errorf("it took %s: %v", took, err)
				}
				if at := w.quotes["ETH-USD"].At; err == nil && (at.After(time.Now()) || at.Before(time.Now().Add(-took))) {
					t.Errorf("the price is of %s, now it is %s", at, time.Now())
				}
			})
		})
	}
}

// TestReason: the end of a fetch does not hide why it has no price.
func TestReason(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var n atomic.Int32
		w := newWorld(t, source.Config{Sources: []string{"coinbase"}}, func(w http.ResponseWriter, r *http.Request) {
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
			t.Errorf("after %d requests: %v", n.Load(), err)
		}
	})
}

// TestLostRequest: one lost request costs no price, however short the attempt is.
func TestLostRequest(t *testing.T) {
	t.Parallel()
	for _, left := range []time.Duration{750 * time.Millisecond, 4 * time.Second, 11 * time.Second, 22 * time.Second} {
		t.Run(left.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSources(t, "ETH-USD")
				var n atomic.Int32 // nothing orders the handler of a lost request before the next one
				w := newWorld(t, source.Config{Sources: []string{"coinbase"}}, func(w http.ResponseWriter, r *http.Request) {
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
					t.Errorf("after %d requests: %v", n.Load(), err)
				}
			})
		})
	}
}

// TestOutage: a price that lacks a source at first still comes in the same attempt, perhaps the only one of its round. It
// is then no older than its peers take it, though the other source answered long ago.
func TestOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, began := newSources(t, "ETH-USD"), time.Now()
		w := newWorld(t, source.Config{Sources: defaults[:2], Minimum: 2}, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/kraken/") && time.Since(began) < 8*time.Second {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			s.ServeHTTP(w, r)
		})
		for range 2 { // it needs no rest then
			_, err := w.fetch(t, "ETH-USD")
			if age := time.Since(w.quotes["ETH-USD"].At); err != nil || age > 5*time.Second || len(w.requests) > 11 {
				t.Errorf("after %d requests, %s old: %v", len(w.requests), age, err)
			}
		}
	})
}

// TestShortAttempt: a source comes when too little time is left to ask all again. An old price is better than none.
func TestShortAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, asked := newSources(t, "ETH-USD"), 0
		w := newWorld(t, source.Config{Sources: defaults[:2], Minimum: 2}, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/kraken/") {
				asked++
				if asked != 2 {
					w.Header().Set("Retry-After", "7")
					w.WriteHeader(http.StatusServiceUnavailable)
					return
				}
			}
			s.ServeHTTP(w, r)
		})
		ctx, cancel := context.WithTimeout(t.Context(), 7500*time.Millisecond) // of an attempt of 10 s
		defer cancel()
		if err := w.Fetch(ctx, []price.Pair{"ETH-USD"}, func(price.Quote) {}); err != nil || asked != 2 {
			t.Errorf("kraken was asked %d times: %v", asked, err)
		}
	})
}

// TestManyPairsWithLiars: two of four sources lie together. Gemini is asked for eight of the pairs only, but the liars
// win none of the others.
func TestManyPairsWithLiars(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pairs []price.Pair
		for i := range 20 {
			pairs = append(pairs, price.Pair(fmt.Sprintf("A%d-USD", i)))
		}
		s := newSources(t, pairs...)
		w := newWorld(t, source.Config{Sources: defaults, Rule: source.Median}, s.ServeHTTP)
		for liars, want := range map[string]int{"kraken": 8, "kraken bitstamp": 0, "bitstamp gemini": 0} {
			clear(s.faults)
			for _, name := range strings.Fields(liars) {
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
					t.Errorf("%s lie: %s of %s", liars, q.Price, pair)
				}
			}
			if got != want {
				t.Errorf("%s lie: %d prices, want %d", liars, got, want)
			}
		}
	})
}

// TestRest: "a source that failed five times rests for five minutes", but not if there is no price without it.
func TestRest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSources(t, "ETH-USD")
		retryAfter := "0"
		w := newWorld(t, source.Config{Sources: defaults}, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Retry-After", retryAfter)
			s.ServeHTTP(w, r)
		})
		s.faults["gemini"] = source.Fault{Status: http.StatusInternalServerError}
		asked := 0
		for range 20 {
			_, _ = w.fetch(t, "ETH-USD")
			asked += w.asked("gemini")
			<-time.After(10 * time.Second)
		}
		took, err := w.fetch(t, "ETH-USD")
		text := fmt.Sprint(w.quotes["ETH-USD"].Sources[3].Err)
		if asked < 5 || asked > 7 || took != 0 || err != nil || !strings.Contains(text, "circuit breaker is open") || !strings.Contains(text, "status 500") {
			t.Errorf("asked %d times, then it took %s: %v, %s", asked, took, err, text)
		}
		retryAfter = "1" // otherwise chance decides how often the next fetch fails
		<-time.After(5 * time.Minute)
		if _, err := w.fetch(t, "ETH-USD"); err != nil || w.asked("gemini") == 0 { // one more failure is no reason for another rest
			t.Errorf("after its rest: %v, asked %q", err, w.requests)
		}
		retryAfter = "0"
		<-time.After(time.Second)
		s.faults["gemini"] = source.Fault{}
		if _, err := w.fetch(t, "ETH-USD"); err != nil || w.quotes["ETH-USD"].Sources[3].Err != nil {
			t.Errorf("after its rest: %v", w.quotes["ETH-USD"])
		}
		for _, name := range defaults { // the network is away for an hour
			s.faults[name] = source.Fault{Status: http.StatusBadGateway}
		}
		for range 120 {
			if _, err := w.fetch(t, "ETH-USD"); err == nil || w.asked("coinbase") == 0 {
				t.Fatalf("%v, asked %q", err, w.requests)
			}
			<-time.After(20 * time.Second)
		}
		clear(s.faults)
		if _, err := w.fetch(t, "ETH-USD"); err != nil || slices.ContainsFunc(defaults, func(name string) bool { return w.asked(name) == 0 }) {
			t.Errorf("when it is back: %v, asked %q", err, w.requests)
		}
	})
}

// TestPartlyBroken: what a source refuses for one pair costs the others nothing.
func TestPartlyBroken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSources(t, "ETH-USD", "BTC-USD")
		w := newWorld(t, source.Config{Sources: defaults}, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("currency") == "BTC" {
				w.WriteHeader(http.StatusInternalServerError)
				return
			}
			s.ServeHTTP(w, r)
		})
		for range 20 {
			took, err := w.fetch(t, "BTC-USD", "ETH-USD")
			if w.quotes["ETH-USD"].Price.IsZero() || took > 500*time.Millisecond || !strings.Contains(err.Error(), "BTC-USD: coinbase: status 500") {
				t.Fatalf("after %s: %v", took, err)
			}
		}
	})
}

// TestUnknownPairs: a pair that a source does not have is not asked for again for an hour.
func TestUnknownPairs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		few, all := newSources(t, "ETH-USD"), newSources(t, "ETH-USD", "BTC-USD")
		w := newWorld(t, source.Config{Sources: defaults}, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/gemini/") {
				few.ServeHTTP(w, r)
			} else {
				all.ServeHTTP(w, r)
			}
		})
		for began := time.Now(); time.Since(began) < 61*time.Minute; <-time.After(time.Minute) {
			want := 1
			if passed := time.Since(began); passed == 0 || passed >= time.Hour {
				want = 2
			}
			took, err := w.fetch(t, "ETH-USD", "BTC-USD")
			if w.asked("gemini") != want || took != 0 || err != nil {
				t.Errorf("after %s: asked %q, %v", time.Since(began), w.requests, err)
			}
		}
	})
}

// TestPairMissingOnce: a pair that its only source forgets once is asked for again at once, though others have a price.
func TestPairMissingOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		few, all := newSources(t, "ETH-USD"), newSources(t, "ETH-USD", "BTC-USD")
		now := few
		w := newWorld(t, source.Config{Sources: []string{"coinbase"}}, func(w http.ResponseWriter, r *http.Request) {
			now.ServeHTTP(w, r)
		})
		for _, now = range []*sources{few, all} {
			if _, err := w.fetch(t, "ETH-USD", "BTC-USD"); (err != nil) != (now == few) {
				t.Error(err)
			}
		}
	})
}

// TestManyPairs: 100 pairs take no 100 requests, and no longer than one.
func TestManyPairs(t *testing.T) {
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
					w := newWorld(t, source.Config{Sources: defaults, Rule: rule}, s.ServeHTTP)
					took, err := w.fetch(t, pairs...)
					if took > 1500*time.Millisecond || len(w.requests) > 12 || err != nil {
						t.Errorf("it took %s and %d requests: %v", took, len(w.requests), err)
					}
				})
			})
		}
	}
}
