package source_test

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

const unknown = "pair not listed"

// responses lists what each exchange sends for ETH-USD (or ETH-USDT if it has no USD markets), and the resulting price
// or part of the error. SEC and MS are placeholders for the time.
var responses = map[string][]struct {
	status     int
	body, want string
}{
	"coinbase": {
		{200, `{"data":{"currency":"ETH","rates":{"00":"180000.12345678901234567","1INCH":"1e400","USD":"3280.25","VND":7}}}`, "3280.25"},
		{200, `{"data":{"currency":"ETH","rates":{"USD":"3280.2512345678901234567"}}}`, "3280.251234567890123457"},
		{200, `{"data":{"currency":"ETH","rates":{"USD":"-1"}}}`, "parse price"},
		{200, `{"data":{"currency":"ETH","rates":{"USD":"0"}}}`, "no usable bid"},
		{200, `{"data":{"currency":"ETH","rates":{"USD":"NaN"}}}`, "parse price"},
		{200, `{"data":{"currency":"ETH","rates":{"USD":"` + strings.Repeat("0", 1000) + `1e0"}}}`, "parse price"}, // a longer number would be slow to parse
		{200, `{"data":{"currency":"ETH","rates":{"EUR":"2800"}}}`, unknown},
		{200, `{"data":{"currency":"USD","rates":{"USD":"1","EUR":"0.9"}}}`, "no prices"}, // the request was for ETH
		{200, `{"data":{"rates":{"USD":"3280.25"}}}`, "no prices"},
		{400, `{"errors":[{"id":"invalid_request","message":"Currency is invalid"}]}`, unknown},
		{400, `{"error":"base currency not recognized","code":3}`, unknown},
		{503, `{"error":"base currency not recognized","code":3}`, "status 503"},
		{429, `{"errors":[{"id":"rate_limit_exceeded","message":"Too many requests"}]}`, "status 429"},
		{503, `{"data":{"currency":"ETH","rates":{"USD":"3280.25"}}}`, "status 503"}, // the body has a price, but the status counts
		{500, `{"data":{"currency":"ETH","rates":{"USD":"3280.25"}}}`, "status 500"},
	},
	"coinbase-exchange": {
		// The last trade was a year ago, but the order book is current.
		{200, `{"ask":"3280.50","bid":"3280.00","price":"3100","trade_id":123,"time":"2025-10-22T03:13:31.3484Z"}`, "3280.25"},
		{404, `{"message":"NotFound"}`, unknown},
		{400, `{"message":"Not allowed for delisted products"}`, unknown},
		{404, `<html>not found</html>`, "status 404"}, // from a proxy
		{429, `{"message":"Public rate limit exceeded"}`, "status 429"},
	},
	"kraken": {
		{200, `{"error":[],"result":{"XETHZUSD":{"a":["3280.50000","3","3.000"],"b":["3280.00000","6","6.000"],"c":["1","2"]}}}`, "3280.25"},
		{200, `{"error":["EQuery:Unknown asset pair"]}`, unknown},
		{200, `{"error":["EGeneral:Too many requests"]}`, "EGeneral:Too many requests"},
		{200, `{"error":"EService:Unavailable"}`, "EService:Unavailable"},
		{200, `{"error":[],"result":{}}`, "no prices"},
		{200, `{"error":[],"result":{"XETHZUSD":{"a":["3280.5"],"b":["0.00001"]}}}`, "are more than 1% apart"},
		{200, `{"error":[],"result":{"XETHZUSD":{"a":["3280.5"],"b":[]}}}`, "no usable bid"},
	},
	"bitstamp": {
		{200, `{"timestamp":"SEC","last":"3270","bid":"3280.00","ask":"3280.50","market_type":"SPOT"}`, "3280.25"},
		{200, `{"timestamp":"1793491079","last":"3270","bid":"3280.00","ask":"3280.50"}`, "stale price from 2026-"},
		{200, `{"timestamp":"SEC","bid":"3250.00","ask":"3282.60"}`, "are more than 1% apart"},
		{200, `{"timestamp":"SEC","bid":"3281","ask":"3280"}`, "bid 3281 is above ask 3280"},
		{200, `{"timestamp":"SEC","bid":"3250.00","ask":"3282.50"}`, "3266.25"}, // a spread of exactly 1%
		{200, `[{"pair":"BTC/USD","timestamp":"SEC","bid":"82748.10","ask":"82748.11"}]`, unknown},
		{400, `{"status":"error","code":"400.002","reason":"Request rate limit exceeded"}`, "status 400"},
	},
	"gemini": {
		{200, `{"bid":"3280.00","ask":"3280.50","last":"3270","volume":{"ETH":"1144.91","USD":"1.1","timestamp":MS}}`, "3280.25"},
		{200, `{"bid":"3280.00","ask":"3280.50","volume":{"timestamp":1790000000000}}`, "stale price from 2026-"},
		{400, `{"result":"error","reason":"Bad Request","message":"Supplied value 'ethusd' is not a valid symbol."}`, unknown},
		{400, `{"result":"error","reason":"InvalidSymbol","message":"Received unsupported symbol 'ethusd'"}`, unknown},
		{404, `'ethusd' does not have available data yet`, unknown},
		{404, "'ETHUSD' does not have available data yet\n", unknown},
		{503, `'ethusd' does not have available data yet`, "status 503"},
		{404, "404 page not found\n", "status 404"}, // this and the next three are from a proxy
		{404, `no route for /v1/pubticker/:symbol`, "status 404"},
		{404, `<html><svg><symbol id="logo"/></svg>/v1/pubticker/ethusd not found</html>`, "status 404"},
		{404, ``, "status 404"},
		{429, `{"result":"error","reason":"RateLimit"}`, "status 429"},
		{503, `{"result":"error","message":"The symbol service is down"}`, "status 503"},
	},
	"bitfinex": {
		{200, `[3280,6.7,3280.5,2.4,-39,-0.05,3100,2212.5,3300,3200,1552298737974]`, "3280.25"},
		{200, `[0.328025e4,1,3.28025E3,1]`, "3280.25"},
		{200, `[1e999999999,1,1e999999999,1]`, "parse price"},
		{200, `[1e-999999999,1,1e-999999999,1]`, "parse price"},
		{200, `[1e-30,1,1e-30,1]`, "parse price"},
		{200, `[null,1,3280,1]`, "no usable bid"},
		{500, `["error",10020,"symbol: invalid"]`, unknown},
		{429, `["error",11010,"ratelimit: error"]`, "status 429"},
		{500, `["error",20060,"maintenance"]`, "status 500"},
	},
	"cryptocom": {
		{200, `{"id":-1,"code":0,"result":{"data":[{"i":"ETH_USD","a":"1","c":"-0.0036","b":"3280","k":"3280.5","t":MS}]}}`, "3280.25"},
		{200, `{"id":-1,"code":0,"result":{"data":[{"i":"ETH_USD","b":"3280","k":"3280.5","t":1790000000000}]}}`, "stale price from"},
		{400, `{"id":-1,"code":40004,"message":"Invalid instrument_name"}`, unknown},
		{200, `{"id":-1,"code":40004,"message":"Invalid instrument_name"}`, unknown},
		{200, `{"id":-1,"code":0,"result":{"data":[]}}`, "no prices"},
	},
	"binance": {
		{200, `{"symbol":"ETHUSDT","bidPrice":"3280.00000000","bidQty":"0.1","askPrice":"3280.50000000","askQty":"0.1"}`, "3280.25"},
		{200, `{"symbol":"BTCUSDT","bidPrice":"3280.00000000","askPrice":"3280.50000000"}`, "no prices"},
		{400, `{"code":-1121,"msg":"Invalid symbol."}`, unknown},
		{451, `{"code":0,"msg":"Service unavailable from a restricted location"}`, "status 451"},
		{418, `{"code":-1003,"msg":"Way too many requests; IP banned"}`, "status 418"},
	},
	"okx": {
		{200, `{"code":"0","data":[{"instId":"ETH-USDT","last":"1","askPx":"3280.5","bidPx":"3280","ts":"MS"}],"msg":""}`, "3280.25"},
		{200, `{"code":"51001","data":[],"msg":"Instrument ID does not exist"}`, unknown},
		{429, `{"code":"50011","data":[],"msg":"Rate limit reached"}`, "status 429"},
	},
	"bybit": {
		{200, `{"retCode":0,"result":{"list":[{"symbol":"ETHUSDT","bid1Price":"3280","ask1Price":"3280.5"}]},"time":MS}`, "3280.25"},
		{200, `{"retCode":10001,"retMsg":"params error","result":{}}`, unknown},
		{403, "{\n    error:The distribution is configured to block access from your country\n}", "status 403"},
	},
	"kucoin": {
		{200, `{"code":"200000","data":{"price":"1","bestAsk":"3280.5","bestBid":"3280","time":MS}}`, "3280.25"},
		{200, `{"code":"200000","data":null}`, unknown},
	},
	"gate": {
		{200, `[{"currency_pair":"ETH_USDT","last":"1","lowest_ask":"3280.5","highest_bid":"3280"}]`, "3280.25"},
		{200, "[" + strings.Repeat("1,", 10_000) + `{"currency_pair":"ETH_USDT","lowest_ask":"1","highest_bid":"1"}]`, "no prices"},
		{400, `{"label":"INVALID_CURRENCY_PAIR","message":"Invalid currency pair ETH_USDT"}`, unknown},
		{400, `{"label":"INVALID_CURRENCY","message":"Invalid currency ETH"}`, unknown},
	},
	"htx": {
		{200, `{"status":"ok","ts":MS,"tick":{"close":1,"vol":4.347E8,"bid":[3280.0,0.5],"ask":[3280.5,0.1]}}`, "3280.25"},
		{200, `{"status":"ok","ts":MS,"tick":{"bid":[4.3E8,0.5],"ask":[4.3E8,0.1]}}`, "430000000"},
		{200, `{"ts":MS,"status":"error","err-code":"invalid-parameter","err-msg":"invalid symbol"}`, unknown},
	},
}

// format is the shape of a response: a market with the symbol COIN, and the body around the MARKETS.
type format struct{ body, market string }

// dialect is how an exchange writes its responses for pairs in USDC. Numbers that resemble its error code are
// deliberate.
type dialect struct {
	one, all format // without one, both calls have the same format
	// The response for an unknown pair.
	status  int
	unknown string
}

const now2000 = "946684800" // the start of virtual time

var dialects = map[string]dialect{
	"coinbase": {
		one:    format{`{"data":{"currency":"ETH","rates":{MARKETS}}}`, `"USDC":BID`},
		all:    format{`{"data":{"currency":"USDC","rates":{MARKETS}}}`, `"COIN":BID`},
		status: 400, unknown: `{"errors":[{"id":"invalid_request"}]}`,
	},
	"coinbase-exchange": {
		one:    format{`MARKETS`, `{"bid":BID,"ask":ASK}`},
		status: 404, unknown: `{"message":"NotFound"}`,
	},
	"kraken": {
		one:    format{`{"error":[],"result":{MARKETS}}`, `"COINUSDC":{"b":[BID,"1","1.0"],"a":[ASK,"1","1.0"]}`},
		all:    format{`{"error":[],"result":{MARKETS}}`, `"COIN/USDC":{"b":[BID,"1","1.0"],"a":[ASK,"1","1.0"]}`},
		status: 200, unknown: `{"error":["EQuery:Unknown asset pair"]}`,
	},
	"bitstamp": {
		one:    format{`MARKETS`, `{"pair":"COIN/USDC","bid":BID,"ask":ASK,"timestamp":"` + now2000 + `"}`},
		all:    format{`[MARKETS]`, `{"pair":"COIN/USDC","bid":BID,"ask":ASK,"timestamp":"` + now2000 + `"}`},
		status: 200, unknown: `[{"pair":"BTC/USD","bid":"1","ask":"1"}]`,
	},
	"gemini": {
		one:    format{`MARKETS`, `{"symbol":"coinusdc","bid":BID,"ask":ASK,"volume":{"timestamp":` + now2000 + `}}`},
		status: 404, unknown: `'ethusdc' does not have available data yet`,
	},
	"bitfinex": {
		one:    format{`MARKETS`, `[BID,10020,ASK,1]`},
		all:    format{`[MARKETS]`, `["tCOINUDC",BID,10020,ASK,1]`},
		status: 500, unknown: `["error",10020,"symbol: invalid"]`,
	},
	"cryptocom": {
		all:    format{`{"code":0,"result":{"data":[MARKETS]}}`, `{"i":"COIN_USDC","b":BID,"k":ASK,"v":"40004","t":` + now2000 + `}`},
		status: 400, unknown: `{"code":40004}`,
	},
	"binance": {
		one:    format{`MARKETS`, `{"symbol":"COINUSDC","bidPrice":BID,"askPrice":ASK}`},
		all:    format{`[MARKETS]`, `{"symbol":"COINUSDC","bidPrice":BID,"askPrice":ASK}`},
		status: 400, unknown: `{"code":-1121,"msg":"Invalid symbol."}`,
	},
	"okx": {
		all:    format{`{"code":"0","data":[MARKETS]}`, `{"instId":"COIN-USDC","bidPx":BID,"askPx":ASK,"vol24h":"51001","ts":"` + now2000 + `"}`},
		status: 200, unknown: `{"code":"51001","data":[]}`,
	},
	"bybit": {
		all:    format{`{"retCode":0,"result":{"list":[MARKETS]},"time":1793491000123}`, `{"symbol":"COINUSDC","bid1Price":BID,"ask1Price":ASK}`},
		status: 200, unknown: `{"retCode":10001,"result":{"category":"","list":[]},"time":1793491200000}`,
	},
	"kucoin": {
		one:    format{`{"code":"200000","data":MARKETS}`, `{"price":null,"bestBid":BID,"bestAsk":ASK,"time":` + now2000 + `}`},
		all:    format{`{"code":"200000","data":{"time":` + now2000 + `,"ticker":[MARKETS]}}`, `{"symbol":"COIN-USDC","last":null,"buy":BID,"sell":ASK}`},
		status: 200, unknown: `{"code":"200000","data":null}`,
	},
	"gate": {
		all:    format{`[MARKETS]`, `{"currency_pair":"COIN_USDC","highest_bid":BID,"lowest_ask":ASK}`},
		status: 400, unknown: `{"label":"INVALID_CURRENCY"}`,
	},
	"htx": {
		one:    format{`{"status":"ok","ts":` + now2000 + `,"tick":MARKETS}`, `{"bid":[BID,1],"ask":[ASK,1]}`},
		all:    format{`{"status":"ok","ts":` + now2000 + `,"data":[MARKETS]}`, `{"symbol":"coinusdc","bid":BID,"ask":ASK}`},
		status: 200, unknown: `{"status":"error","err-msg":"invalid symbol"}`,
	},
}

// marketErrors are further responses to a request for one pair. A delisted market is not listed, whereas one that is
// halted or under maintenance is down.
var marketErrors = map[string][]listingCase{
	"coinbase-exchange": {
		{400, `{"message":"Not allowed for delisted products"}`, isUnlisted},
		{404, `{"message":"Not allowed for delisted products"}`, isUnlisted},
		{503, `{"message":"Not allowed for delisted products"}`, isDown},
		{400, `{"message":"Cancel only mode"}`, isDown},
	},
	"kraken": {
		{200, `{"error":["EQuery:Invalid asset pair"]}`, isUnlisted},
		{200, `{"error":["EGeneral:Invalid arguments"]}`, isDown},
		{200, `{"error":["EService:Market in cancel_only mode"]}`, isDown},
	},
	"bitstamp":  {{200, `{"error":"Bitstamp.net is under scheduled maintenance."}`, isDown}},
	"gemini":    {{500, `{"result":"error","reason":"Maintenance"}`, isDown}},
	"bitfinex":  {{500, `["error",20060,"maintenance"]`, isDown}},
	"cryptocom": {{200, `{"code":9010001,"message":"SYSTEM_MAINTENANCE"}`, isDown}},
	"binance":   {{200, `{"code":1,"msg":"System is under maintenance."}`, isDown}},
	"okx":       {{200, `{"code":"50001","data":[]}`, isDown}},
	"bybit": {
		{200, `{"retCode":10001,"retMsg":"Not supported symbols","result":{}}`, isUnlisted},
		{200, `{"retCode":10006,"retMsg":"Too many visits!","result":{}}`, isDown},
	},
	"gate": {{400, `{"label":"INVALID_CURRENCY","message":"currency ETH is delisted"}`, isUnlisted}},
	"htx": {
		{200, `{"status":"error","err-code":"invalid-parameter","err-msg":"symbol trade not open now"}`, isDown},
		{200, `{"status":"error","err-code":"base-symbol-trade-disabled","data":null}`, isDown},
		{200, `{"status":"error","err-code":"system-maintenance","data":null}`, isDown},
	},
}

func TestFetchParsesEachExchangesResponses(t *testing.T) {
	t.Parallel()
	for _, name := range source.Names() {
		for _, c := range responses[name] {
			t.Run(name+" "+c.want, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					now := time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
					sent := now.Add(-110 * time.Second)
					body := strings.NewReplacer("SEC", strconv.FormatInt(sent.Unix(), 10), "MS", strconv.FormatInt(sent.UnixMilli(), 10)).Replace(c.body)
					w := newTestMarket(t, source.Config{Sources: []string{name}, Now: func() time.Time { return now }}, respondWith(c.status, body))
					pair := price.Pair("ETH-USD")
					if slices.Index(source.Names(), name) >= slices.Index(source.Names(), "binance") {
						pair = "ETH-USDT"
					}
					_, err := w.fetch(t, pair)
					if got := w.quotes[pair].Price.String(); got != c.want && (got != "0" || !strings.Contains(fmt.Sprint(err), c.want)) {
						t.Errorf("response %d %s\ngot %s (error: %v), want %s", c.status, body, got, err, c.want)
					}
				})
			})
		}
	}
}

// Each exchange is queried for one, a few and many pairs. The replay server builds its responses from the same table of
// exchanges as the client.
func TestEveryExchangeWorksAgainstTheReplay(t *testing.T) {
	t.Parallel()
	bases := []string{"ETH", "BTC", "DOGE", "SOL", "USDC", "A", "LONGERNAME"}
	for _, e := range source.Exchanges() {
		for _, n := range []int{1, 4, len(bases)} {
			t.Run(fmt.Sprint(e.Name, " ", n), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					quote := slices.Concat(strings.Fields(e.Quotes), []string{"USD"})[0]
					var pairs []price.Pair
					for _, base := range bases[:n] {
						pairs = append(pairs, price.Pair(base+"-"+quote))
					}
					replay, err := source.NewReplay(source.Recorded(), pairs, time.Minute, time.Now)
					if err != nil {
						t.Fatal(err)
					}
					w := newTestMarket(t, source.Config{Sources: []string{e.Name}}, replay.ServeHTTP)
					_, err = w.fetch(t, append(pairs, price.Pair("NONE-"+quote), "ETH-NONE")...)
					if !strings.Contains(fmt.Sprint(err), unknown) {
						t.Errorf("Fetch = %v, want %q for the unlisted pairs", err, unknown)
					}
					for _, pair := range pairs {
						q, want := w.quotes[pair], replay.Price(pair, time.Now())
						if !q.Recorded || q.Price != want {
							t.Errorf("%s = %s (recorded: %t, error: %v), want the recorded price %s",
								pair, q.Price, q.Recorded, q.Sources[0].Err, want)
						}
					}
					if e.All.Get != "" && n == len(bases) && len(w.requests) > 2 {
						t.Errorf("got the requests %q, want at most 2 with a bulk call", w.requests)
					}
				})
			})
		}
	}
}

// The bodies have the shape of recorded bulk responses. Only the first of the requested pairs is listed.
func TestFetchParsesEachExchangesBulkResponse(t *testing.T) {
	t.Parallel()
	for name, body := range map[string]string{
		"coinbase":  `{"data":{"currency":"USD","rates":{"AED":"3.67","ETH":"0.000304854812895358"}}}`,
		"kraken":    `{"error":[],"result":{"BTC/USD":{"a":["1"],"b":["1"]},"ETH/USD":{"a":["3280.5","4","4.000"],"b":["3280","2","2.000"]}}}`,
		"bitstamp":  `[{"pair":"BTC/USD","bid":"1","ask":"1","timestamp":"1"},{"pair":"ETH/USD","bid":"3280","ask":"3280.5","timestamp":"1793491200"}]`,
		"bitfinex":  `[["tBTCUSD",1,1,1],["tETHUSD",3280,1.6,3280.5,1.8,23,0.009],["fUSD",0.0003,null,3]]`,
		"cryptocom": `{"code":0,"result":{"data":[{"i":"ETH_USDT","b":"1","k":"1","t":1},{"i":"ETH_USD","b":"3280","k":"3280.5","t":1793491200000}]}}`,
		"binance":   `[{"symbol":"ETHBTC","bidPrice":"1","askPrice":"1"},{"symbol":"ETHUSDT","bidPrice":"3280","bidQty":"1","askPrice":"3280.5"}]`,
		"okx":       `{"code":"0","data":[{"instId":"ETH-BTC","bidPx":"","askPx":"","ts":"1"},{"instId":"ETH-USDT","bidPx":"3280","askPx":"3280.5","ts":"1793491200000"}]}`,
		"bybit":     `{"retCode":0,"result":{"list":[{"symbol":"ETHUSDT","bid1Price":"3280","ask1Price":"3280.5"}]},"time":1793491200000}`,
		"kucoin":    `{"code":"200000","data":{"time":1793491200000,"ticker":[{"symbol":"ETH-USDT","buy":"3280","sell":"3280.5","last":"1"}]}}`,
		"gate":      `[{"currency_pair":"ETH_USDT","last":"1","lowest_ask":"3280.5","highest_bid":"3280"}]`,
		"htx":       `{"data":[{"symbol":"ethusdt","open":1,"bid":3280,"bidSize":1,"ask":3280.5}],"status":"ok","ts":1793491200000}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				quote := "-USD"
				if strings.Contains(strings.ToUpper(body), "USDT") && name != "cryptocom" {
					quote = "-USDT"
				}
				var pairs []price.Pair
				for _, base := range []string{"ETH", "NONE", "A", "B", "C"} {
					pairs = append(pairs, price.Pair(base+quote))
				}
				now := func() time.Time { return time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC) }
				w := newTestMarket(t, source.Config{Sources: []string{name}, Now: now}, respondWith(200, body))
				_, err := w.fetch(t, pairs...)
				if got := w.quotes[pairs[0]].Price.String(); got != "3280.25" || !strings.Contains(err.Error(), unknown) || len(w.requests) != 1 {
					t.Errorf("got %s (error: %v) from the requests %q, want 3280.25 and %q from one request",
						got, err, w.requests, unknown)
				}
			})
		})
	}
}

// Some exchanges have their own symbols for some coins.
func TestFetchUsesEachExchangesOwnSymbols(t *testing.T) {
	t.Parallel()
	for request, want := range map[string]string{
		"coinbase DOGE-USD": "/v2/exchange-rates?currency=DOGE", "coinbase-exchange BTC-USD": "/products/BTC-USD/ticker",
		"kraken BTC-USD": "/0/public/Ticker?pair=XBTUSD", "kraken DOGE-EUR": "/0/public/Ticker?pair=XDGEUR",
		"bitstamp BTC-USD": "/api/v2/ticker/btcusd/", "gemini ETH-BTC": "/v1/pubticker/ethbtc",
		"bitfinex ETH-USDT": "/v2/ticker/tETHUST", "bitfinex DOGE-USD": "/v2/ticker/tDOGE:USD", "bitfinex UST-USD": "/v2/ticker/t-USD",
		"htx ETH-USDT": "/market/detail/merged?symbol=ethusdt", "gate ETH-USDC": "/api/v4/spot/tickers?currency_pair=ETH_USDC",
		"coinbase MNT-USD": "/v2/exchange-rates?currency=MANTLE", "coinbase JUP-USD": "/v2/exchange-rates?currency=JUPITER",
		"coinbase LIT-USD": "/v2/exchange-rates?currency=LIGHTER", "coinbase RON-USD": "/v2/exchange-rates?currency=RONIN",
		"kraken LUNA-USD": "/0/public/Ticker?pair=LUNA2USD", "kraken LUNC-USD": "/0/public/Ticker?pair=LUNAUSD",
		"bitfinex WBTC-USD": "/v2/ticker/tWBTUSD", "bitfinex WBT-USD": "/v2/ticker/t-USD", "bitfinex ATOM-USD": "/v2/ticker/tATOUSD",
		"coinbase-exchange JUP-USD": "/products/JUPITER-USD/ticker", "coinbase-exchange MNT-USD": "/products/MANTLE-USD/ticker",
		"coinbase-exchange LIT-USD": "/products/LIGHTER-USD/ticker", "coinbase-exchange RON-USD": "/products/RONIN-USD/ticker",
		"bitfinex LUNA-USD": "/v2/ticker/tLUNA2:USD", "bitfinex LUNC-USD": "/v2/ticker/tLUNA:USD",
		"bitfinex AMPL-USD": "/v2/ticker/tAMPUSD", "bitfinex AMP-USD": "/v2/ticker/t-USD",
		"kraken USTC-USD": "/0/public/Ticker?pair=USTUSD", "bitfinex USTC-USD": "/v2/ticker/tTERRAUST:USD",
		"kraken LIT-USD": "/0/public/Ticker?pair=LIGHTERUSD", "kucoin ALT-USDT": "/api/v1/market/orderbook/level1?symbol=KALT-USDT",
		"binance ETH-USD": "", "okx ETH-EUR": "", "kraken ETH-TRY": "", // the quote currency isn't a usual one
	} {
		t.Run(request, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				name, pair, _ := strings.Cut(request, " ")
				w := newTestMarket(t, source.Config{Sources: []string{name}}, respondWith(400, "invalid"))
				_, _ = w.fetch(t, price.Pair(pair))
				if got := strings.Join(slices.Compact(w.requests), " "); got != want {
					t.Errorf("got the requests %q, want %q", got, want)
				}
			})
		})
	}
}

func TestFetchRejectsStaleCachedResponses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		age  string
		date time.Duration // how long ago
		want string
	}{
		{"2400", 0, "stale"},
		{"", 40 * time.Minute, "stale"},
		{"99999999999999999999", 0, "stale"},
		{"121", 0, "stale"},
		{"100", 100 * time.Second, "3280.25"}, // both headers describe the same age
		{"soon", -time.Hour, "3280.25"},
	} {
		t.Run(fmt.Sprint(c.age, " ", c.date), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newTestMarket(t, source.Config{Sources: []string{"coinbase"}}, func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Age", c.age)
					w.Header().Set("Date", time.Now().Add(-c.date).UTC().Format(http.TimeFormat))
					respondWith(200, usd)(w, r)
				})
				w.expect(t, "ETH-USD", c.want)
			})
		})
	}
}
