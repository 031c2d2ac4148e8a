package source

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/currency"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// Exchange describes how to request prices from an exchange and how to parse its responses.
//
// Its templates may contain these placeholders for a pair:
//
//	{Base} {Quote}   the pair's symbols, such as BTC
//	{BASE} {QUOTE}   the exchange's names for those symbols, such as XBT
//	{base} {quote}   the exchange's names in lower case, such as xbt
//	{:}              a colon if either of the exchange's names has more than three letters
type Exchange struct {
	Name    string            // the name used in GP_SOURCES
	Address string            // base URL
	Quotes  string            // usual quote currencies, separated by spaces; empty means any
	Names   map[string]string // the exchange's own names for symbols, where they differ
	Unknown string            // regular expression that matches the JSON response for an unknown or delisted pair
	One     Call              // the call for a single pair
	All     Call              // the bulk call for all pairs (or all in one quote currency); may be zero
	Limit   Limit             // rate limit shared by both calls; zero if unknown
	// Commercial summarizes the exchange's terms for commercial use. It is empty if they have not been
	// checked.
	Commercial string

	// unknownText is set if the exchange also reports an unlisted pair in plain text, with status 404. The text follows
	// the pair's name, and must be too specific to appear in a proxy's error page.
	unknownText string
	// fallsBackToAll is true if the exchange responds to an unlisted pair as it does to the bulk call.
	fallsBackToAll bool
	// selection is set if the bulk call can be limited to some pairs.
	selection selection
	// renamed is for assets that the exchange lists under another symbol, even in {Base} and {Quote}.
	renamed map[string]string
	// hasAllCurrencies is true if the exchange lists every national currency under its ISO code.
	hasAllCurrencies bool
}

// Call describes an API request and the format of its response.
type Call struct {
	// Get is the path and query.
	Get string
	// Answer is a pattern for the relevant part of the JSON response. It may contain these placeholders:
	//
	//	{BID} {ASK}   the best bid and ask; without {ASK}, {BID} is the price
	//	{INVERSE}     the price of one unit of the quote currency in the base currency
	//	{TIME}        a Unix timestamp in seconds or milliseconds
	//
	// Within any number of enclosing objects, it has the markets in one of these shapes:
	//
	//	[MARKET]                     an array; each market has its name in one member, or in its first position
	//	{"{BASE}/{QUOTE}":MARKET}    an object whose keys are the markets' names
	//	{"*":MARKET}                 an object whose only member is the requested market
	//	MARKET                       the requested market, with or without its name
	//
	// Within a market, arrays match by position, and null matches anything.
	Answer string
}

// Quote currencies.
const (
	cryptoQuotes = "USDT USDC BTC ETH"
	allQuotes    = "USD EUR GBP " + cryptoQuotes
)

// coinbaseNames returns the symbols that Coinbase uses for both its rates and its order books. Its MNT and RON are
// national currencies, and JUP and LIT are other coins.
func coinbaseNames() map[string]string {
	return map[string]string{"MNT": "MANTLE", "RON": "RONIN", "JUP": "JUPITER", "LIT": "LIGHTER", "CELO": "CGLD"}
}

// Exchanges returns the table of sources.
func Exchanges() []Exchange { //nolint:funlen // a table
	return []Exchange{
		{ // returns exchange rates that Coinbase derives, not order book prices
			// Like cryptocom, it reportedly treats USDC as USD, so expect both to be outvoted if USDC loses its peg.
			Name:             "coinbase",
			Address:          "https://api.coinbase.com",
			Names:            coinbaseNames(),
			hasAllCurrencies: true,
			Unknown:          "invalid|currency not recognized",
			One: Call{
				Get:    "/v2/exchange-rates?currency={BASE}",
				Answer: `{"data":{"currency":"{BASE}","rates":{"{QUOTE}":"{BID}"}}}`,
			},
			All: Call{
				Get:    "/v2/exchange-rates?currency={QUOTE}",
				Answer: `{"data":{"currency":"{QUOTE}","rates":{"{BASE}":"{INVERSE}"}}}`,
			},
		},
		{ // its timestamp is the time of the last trade, so it is not used
			Name:       "coinbase-exchange",
			Address:    "https://api.exchange.coinbase.com",
			Quotes:     allQuotes,
			Names:      coinbaseNames(),
			Unknown:    "NotFound|delisted products",
			Limit:      Limit{Requests: 10, Per: time.Second},
			Commercial: "reportedly requires written consent (Market Data Terms of Use)",
			One: Call{
				Get:    "/products/{BASE}-{QUOTE}/ticker",
				Answer: `{"bid":"{BID}","ask":"{ASK}"}`,
			},
		},
		{
			Name:       "kraken",
			Address:    "https://api.kraken.com",
			Quotes:     allQuotes,
			Names:      map[string]string{"BTC": "XBT", "DOGE": "XDG"},
			renamed:    map[string]string{"LUNA": "LUNA2", "LUNC": "LUNA", "USTC": "UST", "LIT": "LIGHTER"},
			Unknown:    "EQuery:Unknown|EQuery:Invalid asset pair",
			Limit:      Limit{Requests: 1, Per: time.Second},
			Commercial: "requires permission (marketdata@kraken.com)",
			One: Call{
				Get:    "/0/public/Ticker?pair={BASE}{QUOTE}",
				Answer: `{"result":{"*":{"b":["{BID}"],"a":["{ASK}"]}}}`,
			},
			All: Call{
				Get:    "/0/public/Ticker?assetVersion=1",
				Answer: `{"result":{"{Base}/{Quote}":{"b":["{BID}"],"a":["{ASK}"]}}}`,
			},
			selection: selection{before: "&pair=", item: "{BASE}{QUOTE}"},
		},
		{
			Name:           "bitstamp",
			Address:        "https://www.bitstamp.net",
			Quotes:         allQuotes,
			Unknown:        "pair",
			fallsBackToAll: true,
			Limit:          Limit{Requests: 10_000, Per: 10 * time.Minute},
			Commercial:     "reportedly requires a Data License Agreement",
			One: Call{
				Get:    "/api/v2/ticker/{base}{quote}/",
				Answer: `{"bid":"{BID}","ask":"{ASK}","timestamp":"{TIME}"}`,
			},
			All: Call{
				Get:    "/api/v2/ticker/",
				Answer: `[{"pair":"{BASE}/{QUOTE}","bid":"{BID}","ask":"{ASK}","timestamp":"{TIME}"}]`,
			},
		},
		{
			Name:        "gemini",
			Address:     "https://api.gemini.com",
			Quotes:      allQuotes,
			Unknown:     "symbol",
			unknownText: "does not have available data yet",
			Limit:       Limit{Requests: 120, Per: time.Minute},
			One: Call{
				Get:    "/v1/pubticker/{base}{quote}",
				Answer: `{"bid":"{BID}","ask":"{ASK}","volume":{"timestamp":"{TIME}"}}`,
			},
		},
		{ // the last number in its response is the time of the first trade ever, so it is not used
			Name:    "bitfinex",
			Address: "https://api-pub.bitfinex.com",
			Quotes:  allQuotes,
			Names: map[string]string{
				"USDT": "UST", "USDC": "UDC", "ALGO": "ALG", "ATOM": "ATO", "BCH": "BCHN", "DASH": "DSH",
				"IOTA": "IOT", "MANA": "MNA", "QTUM": "QTM", "TUSD": "TSD", "WBTC": "WBT",
				"LUNA": "LUNA2", "LUNC": "LUNA", "USTC": "TERRAUST", "AMPL": "AMP",
				// These would return Tether, wrapped bitcoin and Ampleforth.
				"UST": neverListed, "WBT": neverListed, "AMP": neverListed,
			},
			Unknown: "10020",
			Limit:   Limit{Requests: 30, Per: time.Minute},
			One: Call{
				Get:    "/v2/ticker/t{BASE}{:}{QUOTE}",
				Answer: `["{BID}",null,"{ASK}"]`,
			},
			All: Call{
				Get:    "/v2/tickers?symbols=ALL",
				Answer: `[["t{BASE}{:}{QUOTE}","{BID}",null,"{ASK}"]]`,
			},
		},
		{
			Name:    "cryptocom",
			Address: "https://api.crypto.com",
			Quotes:  allQuotes,
			Unknown: "40004",
			Limit:   Limit{Requests: 100, Per: time.Second},
			One: Call{
				Get:    "/exchange/v1/public/get-tickers?instrument_name={BASE}_{QUOTE}",
				Answer: `{"result":{"data":[{"i":"{BASE}_{QUOTE}","b":"{BID}","k":"{ASK}","t":"{TIME}"}]}}`,
			},
			All: Call{
				Get:    "/exchange/v1/public/get-tickers",
				Answer: `{"result":{"data":[{"i":"{BASE}_{QUOTE}","b":"{BID}","k":"{ASK}","t":"{TIME}"}]}}`,
			},
		},
		{
			Name:    "binance",
			Address: "https://data-api.binance.vision",
			Quotes:  cryptoQuotes,
			Unknown: "-1121",
			Limit:   Limit{Requests: 1500, Per: time.Minute}, // 6,000 units, and a bulk call costs 4
			One: Call{
				Get:    "/api/v3/ticker/bookTicker?symbol={BASE}{QUOTE}",
				Answer: `{"symbol":"{BASE}{QUOTE}","bidPrice":"{BID}","askPrice":"{ASK}"}`,
			},
			All: Call{
				Get:    "/api/v3/ticker/bookTicker",
				Answer: `[{"symbol":"{BASE}{QUOTE}","bidPrice":"{BID}","askPrice":"{ASK}"}]`,
			},
			selection: selection{before: "?symbols=%5B", item: "%22{BASE}{QUOTE}%22", after: "%5D"},
		},
		{
			Name:    "okx",
			Address: "https://www.okx.com",
			Quotes:  cryptoQuotes,
			Unknown: "51001",
			Limit:   Limit{Requests: 20, Per: 2 * time.Second},
			One: Call{
				Get:    "/api/v5/market/ticker?instId={BASE}-{QUOTE}",
				Answer: `{"data":[{"instId":"{BASE}-{QUOTE}","bidPx":"{BID}","askPx":"{ASK}","ts":"{TIME}"}]}`,
			},
			All: Call{
				Get:    "/api/v5/market/tickers?instType=SPOT",
				Answer: `{"data":[{"instId":"{BASE}-{QUOTE}","bidPx":"{BID}","askPx":"{ASK}","ts":"{TIME}"}]}`,
			},
		},
		{
			Name:    "bybit",
			Address: "https://api.bybit.com",
			Quotes:  cryptoQuotes,
			Unknown: "10001",
			Limit:   Limit{Requests: 600, Per: 5 * time.Second},
			One: Call{
				Get: "/v5/market/tickers?category=spot&symbol={BASE}{QUOTE}",
				Answer: `{"result":{"list":[{"symbol":"{BASE}{QUOTE}","bid1Price":"{BID}","ask1Price":"{ASK}"}]},` +
					`"time":"{TIME}"}`,
			},
			All: Call{
				Get: "/v5/market/tickers?category=spot",
				Answer: `{"result":{"list":[{"symbol":"{BASE}{QUOTE}","bid1Price":"{BID}","ask1Price":"{ASK}"}]},` +
					`"time":"{TIME}"}`,
			},
		},
		{
			Name:    "kucoin",
			Address: "https://api.kucoin.com",
			Quotes:  cryptoQuotes,
			Names:   map[string]string{"ALT": "KALT"}, // its ALT is AptosLaunch, not AltLayer
			Unknown: "200000.*null",
			One: Call{
				Get:    "/api/v1/market/orderbook/level1?symbol={BASE}-{QUOTE}",
				Answer: `{"data":{"bestBid":"{BID}","bestAsk":"{ASK}","time":"{TIME}"}}`,
			},
			All: Call{
				Get: "/api/v1/market/allTickers",
				Answer: `{"data":{"ticker":[{"symbol":"{BASE}-{QUOTE}","buy":"{BID}","sell":"{ASK}"}],` +
					`"time":"{TIME}"}}`,
			},
		},
		{
			Name:    "gate",
			Address: "https://api.gateio.ws",
			Quotes:  cryptoQuotes,
			Unknown: "INVALID_CURRENCY",
			One: Call{
				Get:    "/api/v4/spot/tickers?currency_pair={BASE}_{QUOTE}",
				Answer: `[{"currency_pair":"{BASE}_{QUOTE}","highest_bid":"{BID}","lowest_ask":"{ASK}"}]`,
			},
			All: Call{
				Get:    "/api/v4/spot/tickers",
				Answer: `[{"currency_pair":"{BASE}_{QUOTE}","highest_bid":"{BID}","lowest_ask":"{ASK}"}]`,
			},
		},
		{
			Name:    "htx",
			Address: "https://api.huobi.pro",
			Quotes:  cryptoQuotes,
			Unknown: "invalid symbol",
			One: Call{
				Get:    "/market/detail/merged?symbol={base}{quote}",
				Answer: `{"tick":{"bid":["{BID}"],"ask":["{ASK}"]},"ts":"{TIME}"}`,
			},
			All: Call{
				Get:    "/market/tickers",
				Answer: `{"data":[{"symbol":"{base}{quote}","bid":"{BID}","ask":"{ASK}"}],"ts":"{TIME}"}`,
			},
		},
	}
}

// Names returns the names of all sources.
func Names() []string {
	var names []string
	for _, e := range Exchanges() {
		names = append(names, e.Name)
	}
	return names
}

// quotes returns the quote currencies that the exchange is queried for, unless the user names another.
func (e *Exchange) quotes() []string { return strings.Fields(e.Quotes) }

// isMinorCurrency reports whether a symbol is the ISO code of a currency that order books don't list as a base.
// If they list the symbol, it is a coin.
func isMinorCurrency(symbol string) bool {
	_, err := currency.ParseISO(symbol)
	return err == nil && !slices.Contains([]string{"USD", "EUR", "GBP", "AUD", "CAD", "CHF", "JPY"}, symbol)
}

// ticker holds the symbols that a source uses for a pair.
type ticker struct {
	base, quote       string // {Base} and {Quote}
	ownBase, ownQuote string // {BASE} and {QUOTE}
}

// ticker returns the exchange's symbols for a pair. The user's symbols in ref take precedence.
func (e *Exchange) ticker(pair price.Pair, ref feeds.Ref) ticker {
	base := cmp.Or(ref.Base, e.renamed[pair.Base()], pair.Base())
	quote := cmp.Or(ref.Quote, e.renamed[pair.Quote()], pair.Quote())
	if ref.Via == "" && e.hasAllCurrencies && isMinorCurrency(quote) {
		ref.Quote = quote
	}
	return ticker{base, quote, cmp.Or(ref.Base, e.Names[base], base), cmp.Or(ref.Quote, e.Names[quote], quote)}
}

// fill replaces the pair placeholders in a template.
func (t *ticker) fill(text string) string {
	if !strings.Contains(text, "{") {
		return text
	}
	filled := make([]byte, 0, 128) // stays on the stack
	for {
		end := strings.IndexByte(text, '}') + 1
		if end == 0 {
			return string(append(filled, text...))
		}
		start := max(0, strings.LastIndexByte(text[:end], '{'))
		filled = append(filled, text[:start]...)
		filled = append(filled, t.expand(text[start:end])...)
		text = text[end:]
	}
}

// expand returns the value of a pair placeholder. It returns any other text unchanged.
func (t *ticker) expand(placeholder string) string {
	switch placeholder {
	case "{Base}":
		return t.base
	case "{Quote}":
		return t.quote
	case "{BASE}":
		return t.ownBase
	case "{QUOTE}":
		return t.ownQuote
	case "{base}":
		return strings.ToLower(t.ownBase)
	case "{quote}":
		return strings.ToLower(t.ownQuote)
	case "{:}":
		if len(t.ownBase) > 3 || len(t.ownQuote) > 3 {
			return ":"
		}
		return ""
	}
	return placeholder
}
