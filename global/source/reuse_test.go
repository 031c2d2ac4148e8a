package source_test

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/source"
)

// newFundMarket prices ACME-USD in 10-minute rounds, from an API that returns the current value of body.
func newFundMarket(t *testing.T, keys string, body *atomic.Value) *testMarket {
	t.Helper()
	c := withFeeds(t, source.Config{Interval: 10 * time.Minute}, `
sources: {fund: {url: "http://api.test/{base}", price: $.p, `+keys+`}}
pairs: {ACME-USD: {sources: [fund]}}`)
	return newTestMarket(t, c, func(w http.ResponseWriter, _ *http.Request) {
		if status, isError := body.Load().(int); isError {
			w.WriteHeader(status)
		}
		fmt.Fprint(w, body.Load())
	})
}

// requestTimes fetches ACME-USD every 30 s for some time, and returns the times of day at which that sent a request.
func (w *testMarket) requestTimes(t *testing.T, length time.Duration) string {
	t.Helper()
	var times []string
	for end := time.Now().Add(length); time.Now().Before(end); {
		began := time.Now().UTC()
		if _, _ = w.round(t, 30*time.Second, "ACME-USD"); len(w.requests) > 0 {
			times = append(times, began.Format("15:04"))
		}
	}
	return strings.Join(times, " ")
}

func TestResponsesAreReusedUntilTheNextRefresh(t *testing.T) {
	t.Parallel()
	// The node starts at 00:47 on 2000-01-01. 946684800 is midnight.
	const backoff = "00:47 00:47 00:48 00:49 00:51 00:55 01:00 01:13 01:39 02:00"
	for _, c := range []struct {
		name, keys      string
		body            any // or an HTTP status
		wantTimes, want string
	}{
		{"price", "refresh: 1h", `{"p": 7}`, "00:47 01:00 02:00", "7"},
		{"period that splits a round", "refresh: 15m, max_age: 1h", `{"p": 7}`, "00:47 01:00 01:15 01:30 01:45 02:00", "7"},
		{
			"period shorter than a round", "refresh: 8m", `{"p": 7}`,
			"00:47 00:48 00:56 01:04 01:12 01:20 01:28 01:36 01:44 01:52 02:00", "7",
		},
		{"halt", "refresh: 1h, halt_if: $.h", `{"h": true}`, "00:47 01:00 02:00", "halted"},
		{"halt without refresh", "halt_if: $.h", `{"h": true}`, "00:47 00:50 01:00 01:10 01:20 01:30 01:40 01:50 02:00", "halted"},
		{"bad response", "refresh: 1h", `{}`, backoff, "matches nothing"},
		{"bad status", "refresh: 1h", http.StatusNotFound, backoff, "status 404 Not Found; last queried at"},
		{"server error", "refresh: 1h", http.StatusServiceUnavailable, backoff, "status 503"},
		{"expired price", "refresh: 1h, time: $.at, max_age: 100m", `{"p": 7, "at": 946684800}`, "00:47 01:00 02:00 02:00 02:01", "stale"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var body atomic.Value
				body.Store(c.body)
				w := newFundMarket(t, c.keys, &body)
				global.Wait(t.Context(), 47*time.Minute)
				if got := w.requestTimes(t, 75*time.Minute); got != c.wantTimes {
					t.Errorf("requests at %s, want %s", got, c.wantTimes)
				}
				// Peers ignore an observation with an old timestamp.
				if q := w.expect(t, "ACME-USD", c.want); !q.At.Equal(time.Now()) {
					t.Errorf("the quote's time is %s, want %s", q.At, time.Now())
				}
			})
		})
	}
}

func TestReusedPriceExpiresWithItsResponse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		date := time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat)
		w := newAPIMarket(t, "price: $, refresh: 1h, max_age: 62m", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", date)
			fmt.Fprint(w, 7)
		})
		w.expect(t, "ACME-USD", "7")
		global.Wait(t.Context(), 3*time.Minute)
		w.expect(t, "ACME-USD", "more than max_age")
	})
}

func TestRefreshWorksAlongsideSlowSources(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestMarket(t, withFeeds(t, source.Config{Interval: time.Minute}, `
sources:
  a: &fast {url: "http://api.test/fast", price: $, pair: A-USD}
  b: *fast
  metered: {<<: *fast, url: "http://api.test/slow", refresh: 1h}
  only: {<<: *fast, pair: C-USD, refresh: 1h}
  broken: {url: "http://api.test/broken", price: $, pair: B-USD}
pairs: {A-USD: {sources: [a, b, metered]}, B-USD: {sources: [broken]}, C-USD: {sources: [only]}}`),
			func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/fast" {
					global.Wait(r.Context(), 2400*time.Millisecond)
				}
				if r.URL.Path == "/broken" {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
				fmt.Fprint(w, 7)
			})
		if q := w.expect(t, "A-USD", "7"); q.Sources[2].Err != nil {
			t.Errorf("got %v from the metered source, want its response to be awaited", q.Sources[2].Err)
		}
		w.expect(t, "C-USD", "7")
		w.ClockSkew = time.Second
		_, _ = w.fetch(t, "C-USD", "B-USD")
		if age, limit := time.Since(w.quotes["C-USD"].At), w.ClockSkew+5*time.Second; age > limit {
			t.Errorf("the reused price is %s old after the fetch, but peers accept only %s", age, limit)
		}
	})
}

func TestRotatedSecretEndsTheBackoff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		key := "old"
		file, problems := feeds.Parse(`
sources: {fund: {url: "http://api.test/{base}?key=${KEY}", price: $, refresh: 24h}}
pairs: {ACME-USD: {sources: [fund]}}`, feeds.Settings{Secret: func(string) (string, error) { return key, nil }})
		if problems != nil {
			t.Fatal(problems)
		}
		w := newTestMarket(t, source.Config{Feeds: file, Interval: time.Minute}, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("key") != "new" {
				w.WriteHeader(http.StatusUnauthorized)
			}
			fmt.Fprint(w, 7)
		})
		w.requestTimes(t, 3*time.Hour)
		w.expect(t, "ACME-USD", "status 401")
		key = "new"
		w.expect(t, "ACME-USD", "7")
	})
}

func TestOneStaleCoinCostsNoExtraRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestMarket(t, withFeeds(t, source.Config{Interval: time.Minute}, `
sources: {api: {url: "http://api.test", price: "$.{BASE}.p", time: "$.{BASE}.at", refresh: 5m, max_age: 7m}}
pairs: {FAST-USD: {sources: [api]}, SLOW-USD: {sources: [api]}}`), func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"FAST": {"p": 1, "at": %d}, "SLOW": {"p": 2, "at": %d}}`,
				time.Now().Unix(), time.Now().Truncate(15*time.Minute).Unix())
		})
		requests := 0
		for minute := range 60 {
			_, _ = w.round(t, time.Minute, "FAST-USD", "SLOW-USD")
			requests += len(w.requests)
			if got, want := !w.quotes["SLOW-USD"].Price.IsZero(), minute%15 <= 7; got != want {
				t.Errorf("in minute %d, SLOW-USD has a price: got %t, want %t", minute, got, want)
			}
		}
		if requests != 12 {
			t.Errorf("got %d requests in an hour, want 12", requests)
		}
	})
}

// Sources whose name starts with r have a refresh, so in the second fetch they repeat their first response.
func TestFetchTellsTheRulesWhichResponsesAreReused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ entry, before, a, b, want string }{
		"it doesn't outvote":             {"[a, r1, r2], rule: median", "3200", "2400", "", "1 source…refresh"},
		"it confirms the primary":        {"[a, r1, r2]", "3200", "3190", "", "3190"},
		"it doesn't confirm a move":      {"[a, b, r1, r2]", "3200", "3100", "down", "no other source confirms a"},
		"its halt doesn't delay opening": {"[a, b, r1, r2], rule: median", "closed", "2400", "2400", "2400"},
		"it stands in during an outage":  {"[a, r1, r2], rule: median", "3200", "down", "", "3200"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				w := newTestMarket(t, withFeeds(t, source.Config{Interval: time.Minute}, `
sources:
  a: &live {url: "http://api.test/a", pair: ETH-USD, bid: $.bid, ask: $.ask, halt_if: $.closed}
  b: {<<: *live, url: "http://api.test/b"}
  r1: {<<: *live, refresh: 5m}
  r2: {<<: *live, refresh: 5m}
pairs: {ETH-USD: {sources: `+c.entry+`}}`), func(w http.ResponseWriter, r *http.Request) {
					book := c.before
					if time.Since(began) >= time.Minute {
						book = map[string]string{"/a": c.a, "/b": c.b}[r.URL.Path]
					}
					bid, ask, _ := strings.Cut(book, "..")
					fmt.Fprintf(w, `{"bid": %q, "ask": %q, "closed": %t}`, bid, cmp.Or(ask, bid), book == "closed")
				})
				_, _ = w.round(t, time.Minute, "ETH-USD")
				w.expect(t, "ETH-USD", c.want)
			})
		})
	}
}

// The euro falls by 20% after the leg's sources were queried. Its only live book is too wide to tell.
func TestReusedLegDoesNotOutvoteALiveSource(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"first", "median", "median, tolerance: 35%"} {
		synctest.Test(t, func(t *testing.T) {
			b := newBooks("bitfinex: EUR-USD=0.7..1; kraken: A-USD=100; bitstamp gemini: A-EUR=100")
			w := newTestMarket(t, withFeeds(t, source.Config{}, `
sources: {r1: &fx {url: "http://api.test/fx", pair: EUR-USD, price: $, refresh: 1h}, r2: *fx}
pairs: {EUR-USD: {sources: [r1, r2, bitfinex]}, A-USD: {sources: [bitstamp:EUR, gemini:EUR, kraken, cryptocom], rule: `+rule+`}}`),
				func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/fx" {
						fmt.Fprint(w, 1)
						return
					}
					b.ServeHTTP(w, r)
				})
			w.expect(t, "A-USD", "100")
			w.expect(t, "A-USD", "100")
			b.set("cryptocom", "A-USD=80") // one wrong live source changes nothing
			w.expect(t, "A-USD", "100")
			b.set("cryptocom", "")
			b.set("bitstamp", "A-EUR=125")
			b.set("gemini", "A-EUR=125")
			w.expect(t, "A-USD", "disagree")
		})
	}
}
