package source_test

import (
	"fmt"
	"net/http"
	"slices"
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

func TestNextRoundNeverReusesResponseOfTest(t *testing.T) {
	t.Parallel()
	for _, response := range []any{`{"p": 7, "h": false}`, `{"h": true}`, `{}`, http.StatusServiceUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			var body atomic.Pointer[any]
			body.Store(new(response))
			w := newAPIMarket(t, "price: $.p, refresh: 1h, halt_if: $.h", func(w http.ResponseWriter, _ *http.Request) {
				response := *body.Load()
				if status, isError := response.(int); isError {
					w.WriteHeader(status)
				}
				fmt.Fprint(w, response)
			})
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

func TestObjectionDuringTestIsNotRemembered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var isCheckDown atomic.Bool
		c := withFeeds(t, source.Config{}, `
sources: {fund: {url: "http://api.test/{base}", price: $.a}, check: {url: "http://api.test/{base}", price: $.b}}
pairs: {ACME-USD: {sources: [fund, check]}}`)
		w := newTestMarket(t, c, func(w http.ResponseWriter, _ *http.Request) {
			if isCheckDown.Load() {
				fmt.Fprint(w, `{"a": 7}`)
			} else {
				fmt.Fprint(w, `{"a": 7, "b": 9}`)
			}
		})
		if w.test(t) {
			t.Error("sources that disagree count as old, want a failure")
		}
		isCheckDown.Store(true)
		w.expect(t, "ACME-USD", "7")
	})
}

func TestOnlyWellFormedResponseCountsAsOld(t *testing.T) {
	t.Parallel()
	// The clock of a synctest bubble starts at 946684800.
	const old = `{"p": 7, "at": 946600000, "live": 8}`
	for _, c := range []struct {
		name, pair, body, cachedFor string
		want                        bool
	}{
		{"old", "sources: [daily]", old, "0", true},
		{"old copy in a cache", "sources: [daily]", old, "7200", true},
		{"old leg", `sources: ["live:EUR"]`, old, "0", true},
		{"live source has moved on", "sources: [daily, live]", old, "0", true},
		{"fresh", "sources: [daily]", `{"p": 7, "at": 946684800}`, "0", false},
		{"future", "sources: [daily]", `{"p": 7, "at": 946700000}`, "0", false},
		{"no price", "sources: [daily]", `{"at": 946600000}`, "0", false},
		{"no price in a cache", "sources: [daily]", `{"at": 946600000}`, "7200", false},
		{"out of bounds", "sources: [daily], min: 50", old, "0", false},
		{"primary source is broken", "sources: [live, daily]", `{"p": 7, "at": 946600000}`, "0", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				config := withFeeds(t, source.Config{}, `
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
