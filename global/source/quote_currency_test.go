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

// Releases accepted these sources and ignored them, so their failures must not cost a price.
func TestNamedQuoteCurrencyHasNoVoteBeforeItsFirstPrice(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status int
		body   string
	}{
		"blocked":     {451, ""},
		"an old mock": {404, ""},
		"delisted":    {200, binanceBook("ETHFDUSD", "0.00000000", "0.00000000")},
		"thin":        {200, binanceBook("ETHFDUSD", "2000", "4000")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				handler := withBinance("kraken bitstamp: ETH-USD=3000 FDUSD-USD=1 DAI-USD=1 USDT-USD=1 USDC-USD=1", c.status, c.body)
				for failing, want := range map[string]string{
					"binance:FDUSD okx:DAI": "3000",
					"binance:USDT okx:USDC": "3 are required", // in a usual currency, a source that is down has a vote
				} {
					sources := strings.Fields("kraken bitstamp " + failing)
					q := newTestMarket(t, source.Config{Sources: sources, Rule: source.Median}, handler).expect(t, "ETH-USD", want)
					if err := q.Sources[2].Err; err == nil || errors.Is(err, price.ErrNoSuchPair) {
						t.Errorf("%s has the error %v, want a failure", sources[2], err)
					}
				}
			})
		})
	}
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

func TestWideBookInANamedQuoteCurrencyObjectsOnlyAfterAPrice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var book string
		w := newTestMarket(t, source.Config{Sources: []string{"coinbase", "binance:FDUSD"}},
			func(w http.ResponseWriter, r *http.Request) {
				withBinance("coinbase: ETH-USD=3200 FDUSD-USD=1", 200, book)(w, r)
			})
		for _, step := range []struct{ bid, ask, want string }{
			{"2000", "2900", "3200"}, {"2000", "2900", "3200"}, {"3200", "3200", "3200"}, {"2000", "2900", "contradicts"},
		} {
			book = binanceBook("ETHFDUSD", step.bid, step.ask)
			w.expect(t, "ETH-USD", step.want)
		}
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
