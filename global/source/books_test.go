package source_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/message"
)

// books mocks the exchanges. It maps an exchange's name to its markets, as in "ETH-USD=3200 BTC-USD=95000",
// or to "down". A single market may have a bid and an ask, as in "ETH-USD=3100..3300". Other exchanges list nothing.
// Tests may change it between fetches.
type books struct {
	mu      sync.Mutex
	markets map[string]string
}

// newBooks parses "kraken bitstamp: ETH-USD=3200; gemini: down". Later markets add to earlier ones.
func newBooks(text string) *books {
	b := &books{markets: map[string]string{}}
	for part := range strings.SplitSeq(text, ";") {
		exchanges, markets, _ := strings.Cut(part, ":")
		for name := range strings.FieldsSeq(exchanges) {
			b.set(name, strings.TrimSpace(b.markets[name]+markets))
		}
	}
	return b
}

func (b *books) set(exchange, markets string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.markets[exchange] = markets
}

func (b *books) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	markets := b.markets[strings.Split(r.URL.Path, "/")[1]]
	b.mu.Unlock()
	if markets == "down" {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	markets, ask, _ := strings.Cut(markets, "..")
	prices := map[price.Pair]price.Price{}
	for market := range strings.FieldsSeq(markets) {
		pair, text, _ := strings.Cut(market, "=")
		prices[price.Pair(pair)], _ = price.Parse(text)
	}
	source.ServeBooks(w, r, prices, ask)
}

// expect fetches a pair, and checks for the wanted price or else for an error that mentions want.
func (w *testMarket) expect(t *testing.T, pair price.Pair, want string) price.Quote {
	t.Helper()
	_, err := w.fetch(t, pair)
	q := w.quotes[pair]
	_, notAPrice := price.Parse(want)
	if got := q.Price.String(); got != want && (err == nil || notAPrice == nil || !message.Mentions(err.Error(), want)) {
		t.Errorf("%s is %s, error %v; want %s\n%+v", pair, got, err, want, q.Sources)
	}
	return q
}
