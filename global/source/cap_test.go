package source_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

func TestSourceCapAppliesAfterScalingAndBounds(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ keys, body, want, uncapped string }{
		{"cap: 1.2", `{"p": 1.15}`, "1.15", "0"},
		{"cap: 1.2", `{"p": 1.2}`, "1.2", "0"},
		{"cap: 1.2", `{"p": 1.5}`, "1.2", "1.5"},
		{"cap: 1.2, decimals: 2", `{"p": 115}`, "1.15", "0"},
		{"cap: 1.2, invert: true", `{"p": 0.5}`, "1.2", "2"},
		{"cap: 1.2, max: 2", `{"p": 3}`, "3 is above the configured max of 2", "0"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var body atomic.Value
			body.Store(c.body)
			q := newFundMarket(t, c.keys, &body).expect(t, "ACME-USD", c.want)
			if got := q.Sources[0].Uncapped.String(); got != c.uncapped {
				t.Errorf("%s with %s: the uncapped price is %s, want %s", c.keys, c.body, got, c.uncapped)
			}
		})
	}
}

// The cap grows by 0.001 in each 10-minute round. The test's clock starts at cap_from.
func TestReusedResponseGetsTheCapOfTheRoundsStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var body atomic.Value
		body.Store(`{"p": 525.6025}`)
		w := newFundMarket(t, "refresh: 1h, cap: 525.6, cap_growth: 10%, cap_from: 2000-01-01", &body)
		for i, want := range []string{"525.6", "525.601", "525.602", "525.6025"} {
			global.Wait(t.Context(), 9*time.Minute)
			if q := w.expect(t, "ACME-USD", want); q.Sources[0].Reused != (i > 0) {
				t.Errorf("round %d: Reused is %t, want only the first response to be fresh", i, q.Sources[0].Reused)
			}
			global.Wait(t.Context(), time.Minute)
		}
	})
}

func TestCapsInConversions(t *testing.T) {
	t.Parallel()
	const file = `
sources:
  rate: &rate {url: "http://api.test/rate", price: $.p, pair: LST-USDT, cap: 1.2}
  other: {<<: *rate, price: $.other}
  wide: &wide {url: "http://api.test/rate", bid: $.bid, ask: $.ask, pair: W-USDT, cap: 1.2}
  wide2: *wide
  wide3: *wide
  low: &low {<<: *wide, pair: L-USDT, cap: 1.35}
  low2: *low
  low3: *low
pairs:
  USDT-USD: {sources: [kraken], cap: 1.04}
  BNB-USD: {sources: ["binance:USDT"]}
  SOL-USD: {sources: ["binance:USDT"], cap: 105}
  XRP-USD: {sources: ["binance:USDT"], cap: 1, max: 2}
  LST-USD: {sources: ["rate:USDT", "other:USDT"]}
  W-USD: {sources: ["wide:USDT", "wide2:USDT", "wide3:USDT"], tolerance: 45%}
  L-USD: {sources: ["low:USDT", "low2:USDT", "low3:USDT"], tolerance: 45%}`
	for name, signed := range map[string][]price.Pair{"signed leg": {"BNB-USD", "USDT-USD"}, "unsigned leg": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				books := newBooks("kraken: USDT-USD=1.1; binance: BNB-USDT=600 SOL-USDT=100 XRP-USDT=2")
				w := newTestMarket(t, withFeeds(t, source.Config{Pairs: signed}, file), func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/rate" {
						respondWith(http.StatusOK, `{"p": 1.5, "other": 2, "bid": 1.2, "ask": 1.4}`)(w, r)
					} else {
						books.ServeHTTP(w, r)
					}
				})
				_, _ = w.fetch(t, "USDT-USD", "BNB-USD")
				usdt, bnb := w.quotes["USDT-USD"], w.quotes["BNB-USD"]
				if usdt.Price.String() != "1.04" || usdt.Uncapped.String() != "1.1" || bnb.Price.String() != "660" {
					t.Errorf("got USDT at %s (uncapped %s) and BNB at %s, want 1.04 (1.1) and 660", usdt.Price, usdt.Uncapped, bnb.Price)
				}
				w.expect(t, "SOL-USD", "105")
				w.expect(t, "XRP-USD", "2.2 is above the configured max of 2")
				w.expect(t, "LST-USD", "1.32")
				w.expect(t, "W-USD", "1.32")
				w.expect(t, "L-USD", "1.43") // only the ask is above the cap
			})
		})
	}
}

func TestCapFarBelowTheFirstPriceIsNotSigned(t *testing.T) {
	t.Parallel()
	const file = `
sources: {fund: {url: "http://api.test/{base}", price: $.p, %s}}
pairs: {ACME-USD: {sources: [fund], %s}}`
	const suspect = "is more than twice its cap of 1.2…wrong unit"
	for _, c := range []struct {
		keys          string
		prices, wants []string
	}{
		{"cap: 1.2", []string{"3680", "2.41", "2.4"}, []string{suspect, suspect, "1.2"}},
		{"cap: 1.2", []string{"1.15", "3680"}, []string{"1.15", "1.2"}},
		{"cap: 1.2, max: 5000", []string{"3680"}, []string{suspect}},
	} {
		for _, text := range []string{fmt.Sprintf(file, c.keys, ""), fmt.Sprintf(file, "", c.keys)} {
			synctest.Test(t, func(t *testing.T) {
				var current atomic.Value
				w := newTestMarket(t, withFeeds(t, source.Config{}, text), func(w http.ResponseWriter, _ *http.Request) {
					fmt.Fprintf(w, `{"p": %s}`, current.Load())
				})
				for i, p := range c.prices {
					current.Store(p)
					w.expect(t, "ACME-USD", c.wants[i])
				}
			})
		}
	}
}

func TestOnlyTheCapOfARateAppliesAtAnyDistanceFromTheStart(t *testing.T) {
	t.Parallel()
	for ref, want := range map[string]string{"rate:ETH": "3600", "rate": "more than twice its cap"} {
		synctest.Test(t, func(t *testing.T) {
			config := withFeeds(t, source.Config{}, `
sources: {rate: {url: "http://api.test/{base}", price: $.p, cap: 1.2}}
pairs: {LST-USD: {sources: ["`+ref+`"]}}`)
			books := newBooks("kraken bitstamp: ETH-USD=3000")
			newTestMarket(t, config, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/lst" {
					fmt.Fprint(w, `{"p": 115}`)
				} else {
					books.ServeHTTP(w, r)
				}
			}).expect(t, "LST-USD", want)
		})
	}
}

func TestNoRuleIsSuggestedForACapInTheWrongUnit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withFeeds(t, source.Config{}, "pairs: {ETH-USD: {sources: [kraken, bitstamp], cap: 1.2}}")
		w := newTestMarket(t, c, newBooks("kraken bitstamp: ETH-USD=3000").ServeHTTP)
		if advice := w.Suggest(t.Context(), []price.Quote{w.expect(t, "ETH-USD", "wrong unit")}); len(advice) > 0 {
			t.Errorf("got the advice %v, want none", advice)
		}
	})
}
