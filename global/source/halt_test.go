package source_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// The source's name says how it responds.
const haltSources = `
sources:
  open: &api {url: "http://api.test/open", price: "$.p", time: $.at, halt_if: $.halted, pair: EUR-USD}
  open2: *api
  shut: {url: "http://api.test/shut", price: "$.p", halt_if: $.halted, pair: EUR-USD}
  plain: &plain {url: "http://api.test/open", price: "$.p", pair: EUR-USD}
  plain2: *plain
  stale: {url: "http://api.test/stale", price: "$.p", time: $.at, pair: EUR-USD}
  down: {<<: *api, url: "http://api.test/down"}
  eth: {<<: *api, pair: ETH-USD}
  eth-down: {<<: *api, url: "http://api.test/down", pair: ETH-USD}
pairs:
`

func serveMarketStates(w http.ResponseWriter, r *http.Request) {
	now := time.Now().Unix()
	switch r.URL.Path {
	case "/open":
		fmt.Fprintf(w, `{"p": 1.1, "at": %d, "halted": false}`, now)
	case "/shut":
		fmt.Fprint(w, `{"halted": true}`)
	case "/stale":
		fmt.Fprintf(w, `{"p": 1.1, "at": %d}`, now-3600)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

// The rules must learn which sources are halted or stale, which have a halt_if, and whether a leg is halted.
func TestFetchTellsAClosedMarketFromAFailure(t *testing.T) {
	t.Parallel()
	const closedLeg = ", EUR-USD: {sources: [shut]}"
	for _, c := range []struct{ entries, want string }{
		{"EUR-USD: {sources: [shut]}", "halted"},
		{"EUR-USD: {sources: [shut, open, open2]}", "failed"},
		{"EUR-USD: {sources: [shut, plain, plain2]}", "halted"}, // these may just repeat the closing price
		{"ETH-EUR: {sources: [eth:USD]}, EUR-USD: {sources: [shut, open, open2], rule: first}", "failed"},
		{"EUR-USD: {sources: [open, shut]}", "halted"},
		{"EUR-USD: {sources: [open, shut, plain]}", "priced"},
		{"EUR-USD: {sources: [down, shut, plain]}", "failed"},
		{"EUR-USD: {sources: [stale, shut]}", "halted"},
		{"ETH-EUR: {sources: [eth:USD]}" + closedLeg, "halted"},
		{"ETH-EUR: {sources: [eth-down:USD]}" + closedLeg, "halted"},
		{"ETH-EUR: {sources: [eth:USD]}, EUR-USD: {sources: [down]}", "failed"},
	} {
		t.Run(c.entries, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newTestMarket(t, withFeeds(t, source.Config{}, haltSources+"  {"+c.entries+"}"), serveMarketStates)
				pair := price.Pair(c.entries[:len("EUR-USD")])
				_, err := w.fetch(t, pair)
				got := "failed"
				if errors.Is(w.quotes[pair].Err, price.ErrHalted) {
					got = "halted"
				} else if err == nil {
					got = "priced"
				}
				if got != c.want {
					t.Errorf("the pair is %s (%v), want %s", got, err, c.want)
				}
			})
		})
	}
}

func TestHaltBecomesFailureAfterMaxHalt(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	expectHalted := func(t *testing.T, w *testMarket, want bool) {
		t.Helper()
		_, err := w.fetch(t, "ACME-USD")
		if got := errors.Is(w.quotes["ACME-USD"].Err, price.ErrHalted); got != want || strings.Contains(err.Error(), "max_halt") == want {
			t.Errorf("at %s, halted is %t with the error %q, want %t", time.Now().UTC(), got, err, want)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		var body atomic.Value
		body.Store(`{"h": true}`)
		w := newFundMarket(t, "halt_if: $.h", &body)
		expectHalted(t, w, true)
		global.Wait(t.Context(), 5*day)
		expectHalted(t, w, true)

		body.Store(`{}`) // an error doesn't restart the clock
		global.Wait(t.Context(), time.Hour)
		w.expect(t, "ACME-USD", "matches nothing")
		body.Store(`{"h": true}`)
		global.Wait(t.Context(), time.Hour)
		expectHalted(t, w, false)

		body.Store(`{"p": 7, "h": false}`) // a price does
		global.Wait(t.Context(), time.Hour)
		w.expect(t, "ACME-USD", "7")
		signed := time.Now()
		body.Store(`{"h": true}`)
		global.Wait(t.Context(), 2*day)
		expectHalted(t, w, true)

		restarted := newFundMarket(t, "halt_if: $.h, max_halt: 1d", &body)
		restarted.LastSigned = func(price.Pair) time.Time { return signed }
		expectHalted(t, restarted, false)
	})
}

func TestRateLimitErrorIsNotAHalt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var body atomic.Value
		body.Store(`{"status": "error", "message": "rate limit exceeded"}`)
		w := newFundMarket(t, "halt_if: $.status != open, refresh: 1h", &body)
		if q := w.expect(t, "ACME-USD", "rate limit"); errors.Is(q.Err, price.ErrHalted) {
			t.Error("the pair is halted, want a failure")
		}
		body.Store(`{"status": "open", "p": 7}`)
		global.Wait(t.Context(), time.Minute)
		w.expect(t, "ACME-USD", "7")
	})
}
