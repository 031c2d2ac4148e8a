package source_test

import (
	"cmp"
	"errors"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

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

func (f format) entry(coin, bid, ask string) string {
	return strings.NewReplacer("COIN", coin, "coin", strings.ToLower(coin), "BID", bid, "ASK", ask).Replace(f.market)
}

func (f format) with(markets ...string) string {
	return strings.Replace(f.body, "MARKETS", strings.Join(markets, ","), 1)
}

// renamed returns the format with other names for the bid and ask, or with an object in place of each.
func (f format) renamed() format {
	market := strings.NewReplacer(`":BID`, `2":BID`, `":ASK`, `2":ASK`, `":[`, `2":[`).Replace(f.market)
	if market == f.market || strings.HasSuffix(f.market, "BID") { // the numbers have no names of their own
		market = strings.NewReplacer("BID", `{"value":BID}`, "ASK", `{"value":ASK}`).Replace(f.market)
	}
	return format{f.body, market}
}

// The outcomes for a pair.
const (
	isPriced   = "priced"
	isUnlisted = "not listed"
	isDown     = "down"
	isEmpty    = "down, with advice about a market without orders"
)

type listingCase struct {
	status     int
	body, want string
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

// casesOfAnyCall returns responses about ETH. The others are healthy markets that accompany it.
func casesOfAnyCall(f format, others ...string) []listingCase {
	with := func(market string) string { return f.with(append([]string{market}, others...)...) }
	cases := []listingCase{
		{200, with(f.entry("ETH", `"2"`, `"2"`)), isPriced},
		{200, with(f.renamed().entry("ETH", `"2"`, `"2"`)), isDown},
		{200, f.with(), isDown},
		{200, `{"error":"maintenance"}`, isDown},
		{200, `[{"error":"maintenance"}]`, isDown},
		{200, `[]`, isDown},
	}
	for nothing, want := range map[string]string{
		`null`: isEmpty, `""`: isEmpty, `0`: isEmpty, `"0"`: isEmpty, `"0.00000000"`: isEmpty,
		`[]`: isDown, `{}`: isDown, `false`: isDown,
	} {
		cases = append(cases, listingCase{200, with(f.entry("ETH", nothing, `"2"`)), want})
		if strings.Contains(f.market, "ASK") {
			cases = append(cases, listingCase{200, with(f.entry("ETH", `"2"`, nothing)), want},
				listingCase{200, with(f.entry("ETH", nothing, nothing)), want})
		}
	}
	if side := regexp.MustCompile(`:\[BID.*?]`); side.MatchString(f.market) {
		for _, nothing := range []string{":[]", ":null"} {
			empty := format{f.body, side.ReplaceAllString(f.market, nothing)}
			cases = append(cases, listingCase{200, with(empty.entry("ETH", "", `"2"`)), isEmpty})
		}
	}
	return cases
}

// casesOfList returns lists of markets without ETH.
func casesOfList(f format) []listingCase {
	other := f.entry("XYZ", `"7"`, `"7"`)
	return []listingCase{
		{200, f.with(other), isUnlisted},
		{200, f.with(f.entry("ABC", "null", "null"), other), isUnlisted},
		{500, f.with(other), isDown},
		{200, f.with(f.renamed().entry("XYZ", `"7"`, `"7"`)), isDown},
		{200, f.with(f.entry("X Y", `"7"`, `"7"`)), isDown}, // the names have another form
	}
}

func TestOneRuleDecidesWhetherAPairIsListed(t *testing.T) {
	t.Parallel()
	for _, e := range source.Exchanges() {
		d, ok := dialects[e.Name]
		if !ok || (d.all == format{}) != (e.All == source.Call{}) {
			t.Fatalf("dialects must describe each call of %s", e.Name)
		}
		t.Run(e.Name+" single", func(t *testing.T) {
			t.Parallel()
			cases := append(casesOfAnyCall(cmp.Or(d.one, d.all)),
				listingCase{d.status, d.unknown, isUnlisted},
				listingCase{403, d.unknown, isDown}, listingCase{429, d.unknown, isDown}, listingCase{503, d.unknown, isDown})
			cases = append(cases, marketErrors[e.Name]...)
			switch {
			case e.Name == "coinbase": // its lists depend on the request
				cases = append(cases, casesOfList(format{d.one.body, d.all.market})...)
			case e.Name == "bitstamp":
				cases = append(cases, casesOfList(d.all)...)
				cases = append(cases, casesOfAnyCall(d.all, d.all.entry("XYZ", `"7"`, `"7"`))...)
			case e.All.Get != "" && e.Name != "kraken": // Kraken's only market is taken to be the requested one
				// A cache that ignores queries responds with another market.
				cases = append(cases, listingCase{200, d.all.with(d.all.entry("XYZ", `"7"`, `"7"`)), isDown})
			}
			checkListing(t, e.Name, cases, "ETH-USDC")
		})
		if e.All.Get == "" {
			continue
		}
		t.Run(e.Name+" bulk", func(t *testing.T) {
			t.Parallel()
			cases := append(casesOfList(d.all), listingCase{200, `{"code":"200000","data":null}`, isDown})
			cases = append(cases, casesOfAnyCall(d.all)...)
			for _, other := range []string{"XYZ", "BTC"} { // only BTC is requested
				cases = append(cases, casesOfAnyCall(d.all, d.all.entry(other, `"7"`, `"7"`))...)
			}
			checkListing(t, e.Name, cases, "ETH-USDC", "BTC-USDC", "AAA-USDC", "BBB-USDC", "CCC-USDC")
		})
	}
}

// checkListing checks the outcome of each response for the first of the pairs.
func checkListing(t *testing.T, exchange string, cases []listingCase, pairs ...price.Pair) {
	t.Helper()
	for _, c := range cases {
		synctest.Test(t, func(t *testing.T) {
			w := newTestMarket(t, source.Config{Sources: []string{exchange}}, respondWith(c.status, c.body))
			_, _ = w.fetch(t, pairs...)
			result := w.quotes[pairs[0]].Sources[0]
			got := isDown
			switch {
			case result.Err == nil:
				got = isPriced
			case errors.Is(result.Err, price.ErrNoSuchPair):
				got = isUnlisted
			case c.want == isEmpty && strings.Contains(remedyOf(result.Err), "no orders"):
				got = isEmpty
			}
			if got != c.want {
				t.Errorf("response %d %s\ngot %s (%v), want %s", c.status, c.body, got, result.Err, c.want)
			}
		})
	}
}

func remedyOf(err error) string {
	var advisor interface{ Remedy() string }
	if errors.As(err, &advisor) {
		return advisor.Remedy()
	}
	return ""
}
