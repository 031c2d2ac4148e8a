package source_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/global/source"
)

func providerSymbols() []string {
	return []string{
		"^GSPC", "EURUSD=X", "GC=F", "M&M.NS", "BRK B", ".SPX", "$SPX", "ES1!", "@CL.1", "A+B", "A#B?C", "A%20B", "A.*",
		"1 || @.p", "USD₮0", "Ünit", "OANDA:XAU_USD", "usd-coin", "0x" + strings.Repeat("ab", 32),
		"7vfCXTUXx5WJV5JADk17DUJ4ksgau7utNKj4b963voxs", "ethereum:0x" + strings.Repeat("ab", 20),
	}
}

// newSymbolMarket prices ACME-USD from a custom source with the given keys, under the given symbol.
func newSymbolMarket(t *testing.T, keys, symbol string, handler http.HandlerFunc) *testMarket {
	t.Helper()
	text := fmt.Sprintf("sources: {api: {%s}}\npairs: {ACME-USD: {sources: [api], symbols: {api: %q}}}", keys, symbol)
	return newTestMarket(t, withFeeds(t, source.Config{}, text), handler)
}

func TestSymbolsReachTheProviderAsTyped(t *testing.T) {
	t.Parallel()
	const request = `url: "http://api.test/q/{BASE}/x?s={BASE}&l={base}", price: $.p, `
	for _, symbol := range append(providerSymbols(), "BRK.B") {
		for keys, decode := range map[string]func([]byte) string{
			`body: '{"s": "{BASE}"}'`: func(body []byte) string {
				var value struct{ S string }
				_ = json.Unmarshal(body, &value) // an invalid body has no symbol
				return value.S
			},
			`body: "s={BASE}", headers: {Content-Type: application/x-www-form-urlencoded}`: func(body []byte) string {
				form, _ := url.ParseQuery(string(body))
				return form.Get("s")
			},
		} {
			synctest.Test(t, func(t *testing.T) {
				newSymbolMarket(t, request+keys, symbol, func(w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					got := []string{r.Host, r.URL.Path, r.URL.Query().Get("s"), r.URL.Query().Get("l"), decode(body)}
					want := []string{"api.test", "/q/" + symbol + "/x", symbol, strings.ToLower(symbol), symbol}
					if !slices.Equal(got, want) {
						t.Errorf("%s: the host, path, parameters and body are %q, want %q", keys, got, want)
					}
					fmt.Fprint(w, `{"p": 2}`)
				}).expect(t, "ACME-USD", "2")
			})
		}
	}
}

// A provider may compare the raw URL, so nothing is escaped without need.
func TestPlainSymbolsAreNotEscaped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys = `url: "http://api.test/{BASE}/{QUOTE}?s={base}", price: $.p`
		w := newSymbolMarket(t, keys, "A:b_1.c-d/USD", respondWith(200, `{"p": 2}`))
		w.expect(t, "ACME-USD", "2")
		if want := []string{"/A:b_1.c-d/USD?s=a:b_1.c-d"}; !slices.Equal(w.requests, want) {
			t.Errorf("got the requests %q, want %q", w.requests, want)
		}
	})
}

func TestSymbolsCannotChangeTheHost(t *testing.T) {
	t.Parallel()
	for _, symbol := range []string{"other.test#", "other.test?", "user@other"} {
		synctest.Test(t, func(t *testing.T) {
			w := newSymbolMarket(t, `url: "http://{base}.api.test/", price: $.p`, symbol, respondWith(200, `{"p": 2}`))
			w.expect(t, "ACME-USD", "invalid source URL")
		})
	}
}

func TestSymbolsSelectTheirOwnValueInAnyPath(t *testing.T) {
	t.Parallel()
	for _, symbol := range providerSymbols() {
		body := fmt.Sprintf(`{"all": {%q: {"id": %[1]q, "p": 20, "e": -1, "at": 946684800, "h": false}, `+
			`"SPX": {"id": "SPX", "p": 1, "e": 0, "at": 1, "h": true}}}`, symbol)
		for _, path := range []string{
			`$.all.{BASE}`, `$..{BASE}`, `$.all['{BASE}']`, `$.all["{BASE}"]`, `$.all[?@.id == '{BASE}']`,
		} {
			keys := fmt.Sprintf("url: http://api.test, price: %q, exponent: %q, time: %q, halt_if: %q",
				path+".p", path+".e", path+".at", path+".h == true")
			t.Run(symbol+" "+path, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					newSymbolMarket(t, keys, symbol, respondWith(200, body)).expect(t, "ACME-USD", "2")
				})
			})
		}
	}
}

func TestDotInAPlainSymbolDescendsInDotNotation(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]string{`$.{BASE}`: "1", `$['{BASE}']`: "2"} {
		synctest.Test(t, func(t *testing.T) {
			handler := respondWith(200, `{"BRK": {"B": 1}, "BRK.B": 2}`)
			newSymbolMarket(t, fmt.Sprintf("url: http://api.test, price: %q", path), "BRK.B", handler).expect(t, "ACME-USD", want)
		})
	}
}
