package source_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/message"
)

// withBinance serves the books, except that Binance and OKX send the given response.
func withBinance(text string, status int, body string) http.HandlerFunc {
	others := newBooks(text)
	return func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/binance/") || strings.HasPrefix(r.URL.Path, "/okx/") {
			respondWith(status, body)(w, r)
		} else {
			others.ServeHTTP(w, r)
		}
	}
}

func binanceBook(symbol, bid, ask string) string {
	return fmt.Sprintf(`{"symbol":%q,"bidPrice":%q,"askPrice":%q}`, symbol, bid, ask)
}

func TestNamedQuoteCurrencyIsQueried(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		sources, feeds string
		pair           price.Pair
		want           string
	}{
		"converted":           {"binance:FDUSD,coinbase", "", "ETH-USD", "1500"},
		"direct":              {"binance:FDUSD,coinbase", "", "ETH-FDUSD", "3000"},
		"converted in a file": {"coinbase", "pairs: {ETH-USD: {sources: [binance:FDUSD]}}", "ETH-USD", "1500"},
		"direct in a file":    {"coinbase", "pairs: {ETH-FDUSD: {sources: [binance:FDUSD]}}", "ETH-FDUSD", "3000"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				config := source.Config{Sources: strings.Split(c.sources, ",")}
				if c.feeds != "" {
					config = withFeeds(t, config, c.feeds)
				}
				handler := withBinance("coinbase: FDUSD-USD=0.5", 200, binanceBook("ETHFDUSD", "3000", "3000"))
				newTestMarket(t, config, handler).expect(t, c.pair, c.want)
			})
		})
	}
}

// The exchange may list the market, so the primary source must not go unchecked.
func TestSourceInANamedQuoteCurrencyIsDownFromItsFirstFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		config := source.Config{Sources: []string{"coinbase", "binance:JPY"}}
		newTestMarket(t, config, withBinance("coinbase: ETH-JPY=100", 503, "")).expect(t, "ETH-JPY", "confirms coinbase…503")
	})
}

func TestPriceInANamedQuoteCurrencyHasAVote(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		handler := withBinance("kraken: ETH-USD=3000 FDUSD-USD=1; bitstamp: FDUSD-USD=1", 200, binanceBook("ETHFDUSD", "3000", "3000"))
		sources := []string{"kraken", "bitstamp", "binance:FDUSD"}
		newTestMarket(t, source.Config{Sources: sources, Rule: source.Median}, handler).expect(t, "ETH-USD", "3000")
	})
}

func TestNamedQuoteCurrencyKeepsItsVoteAfterItsFirstPrice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		handler := withBinance("coinbase kraken bitstamp: ETH-JPY=100", 200, binanceBook("ETHJPY", "100", "100"))
		config := source.Config{Sources: strings.Fields("coinbase kraken:JPY bitstamp:JPY binance:JPY"), Rule: source.Median}
		w := newTestMarket(t, config, func(w http.ResponseWriter, r *http.Request) { handler(w, r) })
		w.expect(t, "ETH-JPY", "100")
		handler = withBinance("coinbase: ETH-JPY=100; kraken bitstamp: ETH-JPY=200", 503, "")
		w.expect(t, "ETH-JPY", "disagree")
	})
}

// Such a source has no vote, and programs still recognize it by price.ErrNoSuchPair.
func TestSourceThatIsNotQueriedSaysSo(t *testing.T) {
	t.Parallel()
	const custom = `sources: {own: {url: "http://127.0.0.1/own", price: $.price, pair: XAU-USD}}`
	for _, c := range []struct{ source, pair, reason, remedy string }{
		{"kraken", "BTC-JPY", "not queried for JPY markets", "kraken:JPY"},
		{"binance", "ETH-EUR", "not queried for EUR markets", "binance:EUR"},
		{"binance", "USDT-USD", "not queried for USD markets", "write binance:USD if"},
		{"binance:USDT", "USDT-USD", "not queried…USDT in itself", ""},
		{"own", "ETH-USD", "not queried…only XAU-USD", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			config := withFeeds(t, source.Config{Sources: []string{"coinbase"}}, custom)
			config.Sources = []string{c.source, "gemini"}
			w := newTestMarket(t, config, respondWith(400, `"symbol"`))
			err := w.expect(t, price.Pair(c.pair), "not queried").Sources[0].Err
			if !errors.Is(err, price.ErrNoSuchPair) || !message.Mentions(err.Error(), c.reason) ||
				!strings.Contains(remedyOf(err), c.remedy) {
				t.Errorf("%s for %s: got %#v, want %q with a remedy about %s", c.source, c.pair, err, c.reason, c.remedy)
			}
			if name, _, _ := strings.Cut(c.source, ":"); strings.Contains(fmt.Sprint(w.requests), name) {
				t.Errorf("got the requests %q, want none to %s", w.requests, name)
			}
		})
	}
}
