package source

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

// Exchange is a row of the table of sources: how an exchange is asked, and what it answers.
//
// Its texts may have placeholders for a pair:
//
//	{Base} {Quote}   the symbols of the pair: BTC
//	{BASE} {QUOTE}   the exchange's names for them: XBT
//	{base} {quote}   those names in lower case: xbt
//	{:}              a colon if one of those names has more than three letters
type Exchange struct {
	Name    string            // as in GP_SOURCES
	Address string            // the URL before the path of a call
	Quotes  string            // the quote currencies of its pairs, separated by spaces; empty: any
	Names   map[string]string // its own names for symbols, where they differ
	Unknown string            // a regular expression; an answer without a price that matches it: no such pair
	One     Call              // for one pair
	All     Call              // for all pairs, or all of one quote currency; zero: there is no such call
	Limit   Limit             // for both calls together; zero: none is known
	// Commercial says what commercial use of its prices needs; empty: its terms were not checked.
	Commercial string
}

// Call is a request and the form of its answer.
type Call struct {
	// Get is the path and the query.
	Get string
	// Answer is a pattern: the part of the JSON answer that matters, with these placeholders.
	//
	//	{BID} {ASK}   the best bid and ask; without {ASK}, {BID} is the price
	//	{INVERSE}     what one unit of the quote currency costs in the base currency
	//	{TIME}        seconds or milliseconds since 1970
	//
	// A list of one element matches any list that has such an element. Longer lists match by position, and
	// null matches anything. The name "*" matches the only member of an object. An element of a list names
	// its pair in at most one member, or at its first position.
	Answer string
}

// Quote currencies.
const (
	coins   = "USDT USDC BTC ETH"
	dollars = "USD EUR GBP " + coins
)

// Exchanges returns the table of sources.
func Exchanges() []Exchange { //nolint:funlen // a table
	return []Exchange{
		{
			Name:    "coinbase",
			Address: "https://api.coinbase.com",
			Unknown: `invalid|"currency":"{BASE}"`,
			One: Call{
				Get:    "/v2/exchange-rates?currency={BASE}",
				Answer: `{"data":{"currency":"{BASE}","rates":{"{QUOTE}":"{BID}"}}}`,
			},
			All: Call{
				Get:    "/v2/exchange-rates?currency={QUOTE}",
				Answer: `{"data":{"currency":"{QUOTE}","rates":{"{BASE}":"{INVERSE}"}}}`,
			},
		},
		{ // the time in its answer is that of the last trade
			Name:       "coinbase-exchange",
			Address:    "https://api.exchange.coinbase.com",
			Quotes:     dollars,
			Unknown:    "NotFound",
			Limit:      Limit{Requests: 10, Per: time.Second},
			Commercial: "is reported to need written consent, by its Market Data Terms of Use",
			One: Call{
				Get:    "/products/{BASE}-{QUOTE}/ticker",
				Answer: `{"bid":"{BID}","ask":"{ASK}"}`,
			},
		},
		{
			Name:       "kraken",
			Address:    "https://api.kraken.com",
			Quotes:     dollars,
			Names:      map[string]string{"BTC": "XBT", "DOGE": "XDG"},
			Unknown:    "EQuery:Unknown",
			Limit:      Limit{Requests: 1, Per: time.Second},
			Commercial: "needs its permission: marketdata@kraken.com",
			One: Call{
				Get:    "/0/public/Ticker?pair={BASE}{QUOTE}",
				Answer: `{"result":{"*":{"b":["{BID}"],"a":["{ASK}"]}}}`,
			},
			All: Call{
				Get:    "/0/public/Ticker?assetVersion=1",
				Answer: `{"result":{"{Base}/{Quote}":{"b":["{BID}"],"a":["{ASK}"]}}}`,
			},
		},
		{ // for a pair that it does not have, it answers with the list of all
			Name:       "bitstamp",
			Address:    "https://www.bitstamp.net",
			Quotes:     dollars,
			Unknown:    "pair",
			Limit:      Limit{Requests: 10_000, Per: 10 * time.Minute},
			Commercial: "is reported to need its Data License Agreement",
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
			Name:    "gemini",
			Address: "https://api.gemini.com",
			Quotes:  dollars,
			Unknown: "symbol",
			Limit:   Limit{Requests: 120, Per: time.Minute},
			One: Call{
				Get:    "/v1/pubticker/{base}{quote}",
				Answer: `{"bid":"{BID}","ask":"{ASK}","volume":{"timestamp":"{TIME}"}}`,
			},
		},
		{ // the last number of its answer is the time of the first trade ever
			Name:    "bitfinex",
			Address: "https://api-pub.bitfinex.com",
			Quotes:  dollars,
			Names:   map[string]string{"USDT": "UST", "USDC": "UDC", "UST": "-"},
			Unknown: "10020",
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
			Quotes:  dollars,
			Unknown: "40004",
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
			Quotes:  coins,
			Unknown: "-1121",
			One: Call{
				Get:    "/api/v3/ticker/bookTicker?symbol={BASE}{QUOTE}",
				Answer: `{"symbol":"{BASE}{QUOTE}","bidPrice":"{BID}","askPrice":"{ASK}"}`,
			},
			All: Call{
				Get:    "/api/v3/ticker/bookTicker",
				Answer: `[{"symbol":"{BASE}{QUOTE}","bidPrice":"{BID}","askPrice":"{ASK}"}]`,
			},
		},
		{
			Name:    "okx",
			Address: "https://www.okx.com",
			Quotes:  coins,
			Unknown: "51001",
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
			Quotes:  coins,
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
			Quotes:  coins,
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
			Quotes:  coins,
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
			Quotes:  coins,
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

// trades reports whether an exchange has markets in the quote of a pair.
func (e *Exchange) trades(pair price.Pair) bool {
	return e.Quotes == "" || slices.Contains(strings.Fields(e.Quotes), pair.Quote())
}

// fill replaces the placeholders for a pair in one of the exchange's texts.
func (e *Exchange) fill(text string, pair price.Pair) string {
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
		filled = append(filled, e.expand(text[start:end], pair)...)
		text = text[end:]
	}
}

// expand returns what a placeholder stands for. Other text stays as it is.
func (e *Exchange) expand(placeholder string, pair price.Pair) string {
	switch placeholder {
	case "{Base}":
		return pair.Base()
	case "{Quote}":
		return pair.Quote()
	case "{BASE}":
		return e.nameOf(pair.Base())
	case "{QUOTE}":
		return e.nameOf(pair.Quote())
	case "{base}":
		return strings.ToLower(e.nameOf(pair.Base()))
	case "{quote}":
		return strings.ToLower(e.nameOf(pair.Quote()))
	case "{:}":
		if len(e.nameOf(pair.Base())) > 3 || len(e.nameOf(pair.Quote())) > 3 {
			return ":"
		}
		return ""
	}
	return placeholder
}

// nameOf returns the exchange's name for a symbol.
func (e *Exchange) nameOf(symbol string) string { return cmp.Or(e.Names[symbol], symbol) }
