package feeds_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/test/message"
)

const symbolAPI = "sources: {api: {url: 'http://api.test/{BASE}/{QUOTE}', price: $.p, invert: true}}\n"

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
			file, problems := feeds.Parse(symbolAPI+text, settings(0))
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
