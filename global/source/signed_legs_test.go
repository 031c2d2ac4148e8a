package source_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/message"
)

// One RETH is worth two ETH.
func TestSignedLegHasOnePrice(t *testing.T) {
	t.Parallel()
	const apart = "coinbase: ETH-USD=3220; kraken: ETH-USD=3200; bitstamp: ETH-USD=3192; gemini: ETH-USD=3191"
	for name, c := range map[string]struct {
		sources, entry, books string
		want                  int // ETH-USD
	}{
		"the default rule gives way to the median": {"coinbase kraken bitstamp gemini", "", apart, 3192},
		"so the primary source may be down":        {"htx:USD kraken bitstamp gemini", "", apart + "; htx: down", 3192},
		"the pair's own rule":                      {"coinbase kraken bitstamp gemini", "ETH-USD: {rule: first}", apart, 3220},
		"the pair's converted sources": {
			"coinbase kraken bitstamp binance:USDT okx:USDT", "",
			apart + "; coinbase kraken bitstamp: USDT-USD=1; binance okx: ETH-USDT=3195", 3195,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				config := source.Config{Pairs: []price.Pair{"ETH-USD", "RETH-USD", "USDT-USD"}, Sources: strings.Fields(c.sources)}
				config = withFeeds(t, config, "pairs:\n  RETH-USD: {sources: [gate:ETH]}\n  "+c.entry)
				w := newTestMarket(t, config, newBooks(c.books+"; gate: RETH-ETH=2").ServeHTTP)
				w.expect(t, "RETH-USD", fmt.Sprint(2*c.want)) // a later attempt fetches only some of the pairs
				w.expect(t, "ETH-USD", fmt.Sprint(c.want))
			})
		})
	}
}

func TestConversionStopsWithItsSignedLeg(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		config := withFeeds(t, source.Config{Pairs: []price.Pair{"XYZ-USD", "STXYZ-USD"}}, `
pairs:
  STXYZ-USD: {sources: [gate:XYZ]}
  XYZ-USD: {sources: [kraken, binance:USDT, okx:USDT]}`)
		b := newBooks("coinbase bitstamp: USDT-USD=1; binance okx: XYZ-USDT=10; kraken: XYZ-USD=7; gate: STXYZ-XYZ=2")
		newTestMarket(t, config, b.ServeHTTP).expect(t, "STXYZ-USD", "no XYZ-USD price…disagree")
	})
}

// binance:USDT can't price USDT-USD, so the user has configured only one source for that pair.
func TestSignedLegWithOneUsableSourceHasAPrice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		config := source.Config{Pairs: []price.Pair{"ETH-USD", "USDT-USD"}, Sources: []string{"coinbase", "binance:USDT"}}
		w := newTestMarket(t, config, newBooks("coinbase: ETH-USD=3000 USDT-USD=1; binance: ETH-USDT=3001").ServeHTTP)
		w.expect(t, "USDT-USD", "1")
		w.expect(t, "ETH-USD", "3000")
	})
}

func TestSignedLegWithOneListingNamesTheRuleThatAcceptsIt(t *testing.T) {
	t.Parallel()
	for entry, want := range map[string]string{"": "only 1 source…rule: first", "XYZ-USD: {rule: first}": "7"} {
		synctest.Test(t, func(t *testing.T) {
			config := source.Config{Pairs: []price.Pair{"XYZ-USD", "STXYZ-USD"}, Sources: []string{"coinbase", "kraken"}}
			config = withFeeds(t, config, "pairs:\n  STXYZ-USD: {sources: [gate:XYZ]}\n  "+entry)
			b := newBooks("coinbase: XYZ-USD=7; kraken: ETH-USD=3000; gate: STXYZ-XYZ=2")
			newTestMarket(t, config, b.ServeHTTP).expect(t, "XYZ-USD", want)
		})
	}
}

func TestPairKeepsTheFirstRuleUnlessAnotherPairConvertsWithIt(t *testing.T) {
	t.Parallel()
	for pairs, want := range map[[2]price.Pair]string{{"USDT-USD", "USDT-USD"}: "1.005", {"USDT-USD", "ETH-USD"}: "1"} {
		synctest.Test(t, func(t *testing.T) {
			config := source.Config{Pairs: pairs[:], Sources: strings.Fields("coinbase kraken bitstamp binance:USDT")}
			b := newBooks("coinbase: USDT-USD=1.005; kraken bitstamp: USDT-USD=1")
			newTestMarket(t, config, b.ServeHTTP).expect(t, "USDT-USD", want)
		})
	}
}

func TestCircularConversionsAreLeftOut(t *testing.T) {
	t.Parallel()
	for _, pairs := range [][]price.Pair{{"ETH-USD", "USDC-USD", "USDT-USD"}, {"USDT-USD", "USDC-USD", "ETH-USD"}} {
		synctest.Test(t, func(t *testing.T) {
			config := source.Config{Pairs: pairs, Sources: strings.Fields("kraken bitstamp binance:USDT okx:USDC"), Rule: source.Median}
			w := newTestMarket(t, config, newBooks("kraken bitstamp: USDT-USD=0.5 USDC-USD=2; "+
				"binance: ETH-USDT=6000 USDC-USDT=4; okx: ETH-USDC=1500 USDT-USDC=0.25").ServeHTTP)
			_, err := w.fetch(t, pairs...)
			if got := fmt.Sprint(w.quotes["ETH-USD"].Price, w.quotes["USDC-USD"].Price, w.quotes["USDT-USD"].Price); got != "3000 2 0.5" {
				t.Errorf("%s: got %s (error: %v), want ETH at 3000, USDC at 2 and USDT at 0.5", pairs, got, err)
			}
			got := fmt.Sprint(w.quotes["USDC-USD"].Sources[2].Err, w.quotes["USDT-USD"].Sources[3].Err)
			if want := "not queried: its leg USDT-USD…not queried: its leg USDC-USD"; !message.Mentions(got, want) {
				t.Errorf("%s: got the errors %s, want %s", pairs, got, want)
			}
		})
	}
}

// RON is both the coin Ronin and the Romanian leu, by which ETH-RON is converted.
func TestSignedPairIsTheLegOfACurrencyOnlyIfItPricesThatCurrency(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ entry, leuOnCoinbase, want string }{
		{"{sources: [kraken, coinbase]}", "0.25", "0.06"},
		{"{sources: [coinbase, fx, fx2], symbols: {coinbase: RON}}", "0.251", "0.25"},
	} {
		synctest.Test(t, func(t *testing.T) {
			config := withFeeds(t, source.Config{Pairs: []price.Pair{"ETH-RON", "RON-USD"}}, `
sources: {fx: &fx {url: "http://api.test/fx", pair: RON-USD, price: $}, fx2: *fx}
pairs: {ETH-RON: {sources: [kraken:USD]}, RON-USD: `+c.entry+"}")
			b := newBooks("kraken: ETH-USD=3000 RON-USD=0.06")
			w := newTestMarket(t, config, func(w http.ResponseWriter, r *http.Request) {
				rates := map[string]string{"RON": c.leuOnCoinbase, "RONIN": "0.06"}
				switch base := r.URL.Query().Get("currency"); {
				case base != "":
					fmt.Fprintf(w, `{"data":{"currency":%q,"rates":{"USD":%q}}}`, base, rates[base])
				case r.URL.Path == "/fx":
					fmt.Fprint(w, "0.25")
				default:
					b.ServeHTTP(w, r)
				}
			})
			w.expect(t, "RON-USD", c.want)
			w.expect(t, "ETH-RON", "12000")
		})
	}
}
