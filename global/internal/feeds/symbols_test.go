package feeds_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/message"
)

// withAPI returns a file with a pairs section on line 2. It defines the source api if that section uses it.
func withAPI(pairs string) string {
	if !strings.Contains(pairs, "api") {
		return "\n" + pairs
	}
	return "sources: {api: {url: 'http://api.test/{BASE}/{QUOTE}', price: $.p, invert: true}}\n" + pairs
}

func TestOnlyCustomSourcesTakeProviderSpellings(t *testing.T) {
	t.Parallel()
	const both, custom, neither = "kraken api", "api", ""
	for symbol, acceptedBy := range map[string]string{
		"BRK.B": both, "OANDA:XAU_USD": both, "Crypto.BTC/USD": both, "_": both,
		"^GSPC": custom, "M&M.NS/INR=X": custom, "BRK B": custom, ".SPX": custom, "USD₮0": custom,
		strings.Repeat("a", 128): custom, strings.Repeat("a", 129): neither,
		"A/B/C": neither, "/ES": neither, "A/": neither, "A / B": neither, "..": neither, "A/.": neither,
		`A"`: neither, "A'": neither, `A\`: neither, "{QUOTE}": neither, "1,2": neither, "A[0]": neither,
		"A\nB": neither, "A\u200bB": neither,
	} {
		for _, name := range []string{"kraken", "api"} {
			text := fmt.Sprintf("pairs: {ETH-USD: {sources: [%s], symbols: {%[1]s: %q}}}", name, symbol)
			file, problems := feeds.Parse(withAPI(text), settings(0))
			if !strings.Contains(acceptedBy, name) {
				if !message.Mentions(fmt.Sprint(problems), "symbols."+name+" want the source's symbol") {
					t.Errorf("%s: got the problems %v, want the symbol rejected", text, problems)
				}
				continue
			}
			base, quote, _ := strings.Cut(symbol, "/")
			if problems != nil {
				t.Errorf("%s: %v", text, problems)
			} else if ref := file.Feed("ETH-USD", feeds.Feed{}).Sources[0]; ref.Base != base || ref.Quote != quote {
				t.Errorf("%s: got the base %q and the quote %q, want %q and %q", text, ref.Base, ref.Quote, base, quote)
			}
		}
	}
}

// parseReversed parses entries for a node that signs one pair, and also returns the warnings.
func parseReversed(pair price.Pair, entries string) (problems, warnings []feeds.Problem) {
	s := settings(3)
	s.Pairs = []price.Pair{pair}
	s.Spellings = map[string]map[string]string{"kraken": {"BTC": "XBT"}}
	file, problems := feeds.Parse(withAPI("pairs: {"+entries+"}"), s)
	return problems, file.Warnings()
}

func TestReversedSymbolsAreRejected(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		pair          price.Pair
		entries, want string
	}{
		{"USDT-USDC", "USDT-USDC: {sources: [kraken], symbols: {kraken: USDC/USDT}}", "kraken…invert: true…price USDC-USDT"},
		{"USD-ETH", "USD-ETH: {sources: [gemini, kraken, bitstamp], symbols: {Gemini: eth/Usd}}", "price ETH-USD"},
		{"USD-ETH", "USD-ETH: {sources: [kraken], rule: median, symbols: {kraken: ETH/USD}}", "price ETH-USD"},
		{"USD-ETH", "USD-ETH: {sources: [gemini, kraken, bitstamp], symbols: {kraken: ETH/USD}}", "price ETH-USD"},
		{"USD-BTC", "USD-BTC: {sources: [kraken], symbols: {kraken: xbt/USD}}", "price BTC-USD"},
		{"BTC-ETH", "BTC-ETH: {sources: [kraken], symbols: {kraken: ETH/XBT}}", "price ETH-BTC"},
		{"USD-LIT", "USD-LIT: {sources: [kraken], symbols: {kraken: LIGHTER/USD}}", "price LIT-USD"},
		{"TRY-USD", "TRY-USD: {sources: [binance:USDT], symbols: {binance: USDT/TRY}}", "of TRY-USDT…price USDT-TRY"},
		{"TRY-USDT", "TRY-USDT: {symbols: {binance: USDT/TRY}}", "price USDT-TRY"},
		// As a leg, the entry has only its direct source.
		{"ETH-USD", "USD-USDT: {sources: [gemini:EUR, api:EUR, kraken], symbols: {kraken: USDT/USD}}", "price USDT-USD"},
	} {
		problems, _ := parseReversed(c.pair, c.entries)
		if len(problems) != 1 || problems[0].Line != 2 || !message.Mentions(fmt.Sprint(problems), ".symbols.…reciprocal…"+c.want) {
			t.Errorf("%s: got the problems %v, want one on line 2 that mentions %s", c.entries, problems, c.want)
		}
	}
}

func TestHarmlessSymbolsAreNotTakenForReversed(t *testing.T) {
	t.Parallel()
	for _, entries := range []string{
		"BTC-USD: {sources: [api], symbols: {api: USD/BTC}}",
		"BTC-USD: {sources: [kraken], symbols: {kraken: XBT/USD}}",
		"BTC-USD: {sources: [kraken], symbols: {kraken: USD}}",
		"BTC-USD: {sources: [gemini], symbols: {gemini: WBTC/USDT}}",
	} {
		if problems, warnings := parseReversed("BTC-USD", entries); problems != nil || warnings != nil {
			t.Errorf("%s: got the problems %v and the warnings %v, want none", entries, problems, warnings)
		}
	}
}
