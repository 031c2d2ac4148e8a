package source_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// Like the real exchanges, the mock fails a whole request that names a pair that it doesn't list.
func TestBulkRequestsSelectOnlyListedPairs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, all, two, one string
		unknown             http.HandlerFunc
	}{
		{
			"kraken", "/0/public/Ticker?assetVersion=1", "&pair=XBTUSDT,ETHUSDT", "&pair=XBTUSDT",
			respondWith(200, `{"error":["EQuery:Unknown asset pair"]}`),
		},
		{
			"binance", "/api/v3/ticker/bookTicker", "?symbols=%5B%22BTCUSDT%22,%22ETHUSDT%22%5D", "?symbols=%5B%22BTCUSDT%22%5D",
			respondWith(400, `{"code":-1121,"msg":"Invalid symbol."}`),
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			seven, _ := price.Parse("7")
			w := newExchanges(t, []string{c.name}, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case time.Since(began) < 2*time.Minute: // ETH is then delisted
					source.ServePrices(w, r, map[price.Pair]price.Price{"BTC-USDT": seven, "ETH-USDT": seven})
				case strings.Contains(r.RequestURI, "ETH"):
					c.unknown(w, r)
				default:
					source.ServePrices(w, r, map[price.Pair]price.Price{"BTC-USDT": seven})
				}
			})
			for _, step := range []struct {
				minute int
				want   []string
			}{
				{0, []string{c.all}},
				{1, []string{c.all + c.two}},
				{2, []string{c.all + c.two, c.all}},
				{3, []string{c.all}},
				{8, []string{c.all}},
				{9, []string{c.all + c.one}},
				{13, []string{c.all}},
			} {
				global.Wait(t.Context(), time.Until(began.Add(time.Duration(step.minute)*time.Minute)))
				_, _ = w.fetch(t, "BTC-USDT", "ETH-USDT", "NONE-USDT")
				if got := w.quotes["BTC-USDT"].Price; got != seven || fmt.Sprint(w.requests) != fmt.Sprint(step.want) {
					t.Errorf("minute %d: got %s from the requests %s, want 7 from %s", step.minute, got, w.requests, step.want)
				}
			}
		})
	}
}

func TestOneIncompleteResponseDoesNotDeselectAPair(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBooks("kraken: A-USD=1 B-USD=1")
		w := newExchanges(t, []string{"kraken", "bitstamp"}, b.ServeHTTP)
		_, _ = w.round(t, 5*time.Minute, "A-USD", "B-USD")
		b.set("kraken", "A-USD=1")
		for range 2 {
			_, _ = w.round(t, 15*time.Second, "A-USD", "B-USD")
		}
		if got := fmt.Sprint(w.requests); strings.Contains(got, "pair=") {
			t.Errorf("got the requests %s, want one for all pairs", got)
		}
	})
}

// Mocks and older Replays respond to a selection with 404.
func TestServerAtPriceURLGetsNoSelection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		replay := newSources(t, somePairs(2)...)
		for name, handler := range map[string]http.HandlerFunc{"a replay": replay.ServeHTTP, "a mock": live(replay)} {
			w := newWithPriceURL(t, []string{"kraken"}, handler)
			for range 3 {
				_, err := w.round(t, 15*time.Second, somePairs(2)...)
				if got, want := fmt.Sprint(w.requests), "[/0/public/Ticker?assetVersion=1]"; got != want || err != nil {
					t.Errorf("%s got the requests %s (error: %v), want %s", name, got, err, want)
				}
			}
		}
	})
}
