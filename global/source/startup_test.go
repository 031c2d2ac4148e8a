package source_test

import (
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

// test tests ACME-USD, and reports whether its response is merely old.
func (w *testMarket) test(t *testing.T) (isOld bool) {
	t.Helper()
	tested := []price.Pair{"ACME-USD"}
	old, _ := w.FetchAtStartup(t.Context(), tested, tested, func(price.Quote) {})
	return slices.Equal(old, tested)
}

func TestNextRoundReplacesResponseOfTest(t *testing.T) {
	t.Parallel()
	for _, response := range []any{`{"p": 7, "h": false}`, `{"h": true}`, `{}`, http.StatusServiceUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			var body atomic.Pointer[any]
			body.Store(new(response))
			w := newAPIMarket(t, "price: $.p, refresh: 1h, halt_if: $.h", respondWithCurrent(&body))
			w.Interval = 10 * time.Minute
			for range 20 {
				w.test(t)
				global.Wait(t.Context(), 30*time.Second)
			}
			if got := len(w.requests); got > 6 {
				t.Errorf("20 tests that got %v sent %d requests, want at most 6", response, got)
			}
			body.Store(new(any(`{"p": 8, "h": false}`)))
			w.expect(t, "ACME-USD", "8")

			// That response is reused as usual.
			body.Store(new(any(`{"p": 9, "h": false}`)))
			global.Wait(t.Context(), w.Interval)
			w.expect(t, "ACME-USD", "8")
		})
	}
}

func TestDisagreementDoesNotCountAsOld(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withFeeds(t, source.Config{}, `
sources: {fund: {url: "http://api.test/{base}", price: $.a}, check: {url: "http://api.test/{base}", price: $.b}}
pairs: {ACME-USD: {sources: [fund, check]}}`)
		if newTestMarket(t, c, respondWith(200, `{"a": 7, "b": 9}`)).test(t) {
			t.Error("sources that disagree count as old, want a failure")
		}
	})
}

func TestOnlyWellFormedResponseCountsAsOld(t *testing.T) {
	t.Parallel()
	// The round starts at 946684800, with the clock of the synctest bubble. The node starts two hours later.
	const old = `{"p": 7, "at": 946684800, "live": 8}`
	for _, c := range []struct {
		name, pair, body, cachedFor string
		want                        bool
	}{
		{"old", "sources: [daily]", old, "0", true},
		{"old copy in a cache", "sources: [daily]", old, "7200", true},
		{"old leg", `sources: ["live:EUR"]`, old, "0", true},
		{"leg too old for this round", `sources: ["live:EUR"]`, `{"p": 7, "at": 946600000, "live": 8}`, "0", false},
		{"live source has moved on", "sources: [daily, live]", old, "0", true},
		{"fresh", "sources: [daily]", `{"p": 7, "at": 946692000}`, "0", false},
		{"future", "sources: [daily]", `{"p": 7, "at": 946700000}`, "0", false},
		{"no price", "sources: [daily]", `{"at": 946684800}`, "0", false},
		{"no price in a cache", "sources: [daily]", `{"at": 946684800}`, "7200", false},
		{"out of bounds", "sources: [daily], min: 50", old, "0", false},
		{"primary source is broken", "sources: [live, daily]", `{"p": 7, "at": 946684800}`, "0", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				global.Wait(t.Context(), 2*time.Hour)
				config := withFeeds(t, source.Config{Interval: 24 * time.Hour}, `
sources:
  daily: {url: "http://api.test/{base}/{quote}", price: $.p, time: $.at, max_age: 1h}
  live: {url: "http://api.test/{base}/{quote}", price: $.live}
pairs: {EUR-USD: {sources: [daily]}, ACME-USD: {`+c.pair+`}}`)
				w := newTestMarket(t, config, func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("Age", c.cachedFor)
					fmt.Fprint(w, c.body)
				})
				if got := w.test(t); got != c.want {
					t.Errorf("got old = %t, want %t; errors: %v", got, c.want, w.errs)
				}
			})
		})
	}
}

func TestOldResponsePassesOnlyIfItMetMaxAgeInTheRound(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		round, start time.Duration // start counts from the beginning of the round
		age          time.Duration // max_age is 5 minutes
		want         bool
	}{
		{15 * time.Second, 10 * time.Second, 15 * time.Minute, false},
		{10 * time.Minute, 10 * time.Second, 15 * time.Minute, false},
		{10 * time.Minute, 590 * time.Second, 15 * time.Minute, false},
		{10 * time.Minute, 9 * time.Minute, 14*time.Minute + time.Second, false},
		{10 * time.Minute, 9 * time.Minute, 14 * time.Minute, true},
		{10 * time.Minute, 9 * time.Minute, 6 * time.Minute, true}, // published again since the round began
		{24 * time.Hour, 23 * time.Hour, 7 * time.Hour, true},
		{24 * time.Hour, 23 * time.Hour, 31 * time.Hour, false},
	} {
		for _, shownBy := range []string{"at", "Last-Modified", "Date", "Age"} {
			for _, keys := range []string{"price: $.p", "price: $.p, time: $.at"} {
				hasTime := strings.Contains(keys, "time")
				if shownBy == "at" && !hasTime || shownBy == "Last-Modified" && hasTime {
					continue
				}
				synctest.Test(t, func(t *testing.T) {
					w := newAPIMarket(t, keys+", max_age: 5m", respondWithAge(shownBy, c.age))
					w.Interval = c.round
					global.Wait(t.Context(), c.start)
					if got := w.test(t); got != c.want {
						t.Errorf("%+v, {%s}, shown by %s: got old = %t, want %t", c, keys, shownBy, got, c.want)
					}
				})
			}
		}
	}
}

// respondWithAge serves a price whose age shows only in one place: a header, or the body's "at".
func respondWithAge(place string, age time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		at := time.Now()
		switch place {
		case "at":
			at = at.Add(-age)
		case "Age":
			w.Header().Set(place, fmt.Sprint(age.Seconds()))
		default:
			w.Header().Set(place, at.Add(-age).UTC().Format(http.TimeFormat))
		}
		fmt.Fprintf(w, `{"p": 7, "at": %d}`, at.Unix())
	}
}

func TestStartupResponseStandsInUntilItIsReplaced(t *testing.T) {
	t.Parallel()
	// The node starts at 00:05, and each later fetch is at the start of a 10-minute round.
	const seven, eight, closed = `{"p": 7, "h": false}`, `{"p": 8, "h": false}`, `{"h": true}`
	const limited = http.StatusTooManyRequests
	for _, c := range []struct {
		name, keys string
		startup    string
		later      []any  // the API's response or status in each round; the last one repeats
		want       string // the price in each round, with a * if the round sent a request
	}{
		{"replaced at once", "refresh: 1h", seven, []any{eight}, "8* 8 8 8 8 8*"},
		{"replaced by a retry", "refresh: 1h", seven, []any{limited, eight}, "7* 8* 8 8 8 8*"},
		{"replaced by a halt", "refresh: 1h", seven, []any{closed}, "halted* halted"},
		{"ends at the refresh", "refresh: 1h", seven, []any{limited}, "7* 7* 7* 7 7* status*"},
		{"bad response", "refresh: 1h", seven, []any{`{}`}, "7* 7* 7* 7 7* nothing*"},
		{
			"old response", "refresh: 1h, time: $.at", `{"p": 7, "h": false, "at": 946685100}`,
			[]any{`{"p": 8, "h": false, "at": 946600000}`},
			"7* 7* 7* 7 7* max_age*",
		},
		{"halt", "refresh: 1h", closed, []any{limited, limited, eight}, "halted* halted* 8* 8"},
		{"no refresh", "max_age: 1h", seven, []any{limited}, "status*"},
		{"halt without refresh", "max_age: 1h", closed, []any{limited}, "status*"},
		{
			"obeys max_age", "refresh: 1h, time: $.at, max_age: 80m", `{"p": 7, "h": false, "at": 946681500}`,
			[]any{limited},
			"7* 7* status* status",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var body atomic.Pointer[any]
				body.Store(new(any(c.startup)))
				w := newAPIMarket(t, "price: $.p, halt_if: $.h, "+c.keys, respondWithCurrent(&body))
				w.Interval = 10 * time.Minute
				global.Wait(t.Context(), 5*time.Minute)
				w.test(t)
				for i, step := range strings.Fields(c.want) {
					global.Wait(t.Context(), time.Until(time.Now().Truncate(w.Interval).Add(w.Interval)))
					body.Store(&c.later[min(i, len(c.later)-1)])
					want, wantsRequest := strings.CutSuffix(step, "*")
					w.expect(t, "ACME-USD", want)
					if got := len(w.requests) > 0; got != wantsRequest {
						t.Errorf("round %d sent a request: got %t, want %t", i+1, got, wantsRequest)
					}
				}
			})
		})
	}
}

// respondWithCurrent responds with the current value of body, which is a text or an HTTP status.
func respondWithCurrent(body *atomic.Pointer[any]) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		response := *body.Load()
		if status, isError := response.(int); isError {
			w.WriteHeader(status)
		}
		fmt.Fprint(w, response)
	}
}

func TestStartupResponseOfALegStandsInHoweverTheRequestFails(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]http.HandlerFunc{
		"timeout": hang,
		"Retry-After": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "600")
			w.WriteHeader(http.StatusTooManyRequests)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				w := newTestMarket(t, withFeeds(t, source.Config{Interval: time.Minute}, `
sources:
  fx: {url: "http://api.test/fx", pair: EUR-USD, price: $, refresh: 1h}
  fund: {url: "http://api.test/fund", pair: ACME-EUR, price: $}
pairs: {EUR-USD: {sources: [fx]}, ACME-USD: {sources: ["fund:EUR"]}}`), func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/fx" && time.Since(began) >= time.Minute {
						fail(w, r)
						return
					}
					fmt.Fprint(w, 3)
				})
				w.test(t)
				for range 3 {
					global.Wait(t.Context(), time.Minute)
					q := w.expect(t, "ACME-USD", "9")
					if !q.Sources[0].Conversion.Leg.Sources[0].Reused {
						t.Error("the leg's price counts as live, want it reused")
					}
					if age, limit := time.Since(q.At), w.ClockSkew+5*time.Second; age > limit {
						t.Errorf("the price is %s old after the fetch, but peers accept only %s", age, limit)
					}
				}
			})
		})
	}
}
