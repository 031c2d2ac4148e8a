//go:build linux && slow

package direct_test

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// The test passes these environment variables to its copies in the namespaces.
const (
	scenarioVariable = "TEST_DIRECTSCENARIO"
	programVariable  = "TEST_DIRECTPROGRAM"
)

// scenario is a node's configuration, a delisting, and the requests that the node must send.
type scenario struct {
	preset   string
	settings []string
	coins    []string
	delisted map[string][]string // coins by exchange
	// steady lists the URIs of each round's requests by exchange. Gemini's are left out, because their pairs vary.
	steady map[string][]string
	// selecting lists the requests that replace those in steady until one of them has failed.
	selecting map[string][]string
	// retries is set if the prices depend on the exchanges in selecting, so the node can't wait for the next round.
	retries bool
	// toGemini is the least and the greatest number of requests to Gemini in a round.
	toGemini [2]int
}

const (
	allOfCoinbase = "/v2/exchange-rates?currency=USD"
	allOfKraken   = "/0/public/Ticker?assetVersion=1"
	allOfBitstamp = "/api/v2/ticker/"
	allOfBinance  = "/api/v3/ticker/bookTicker"
)

func scenarios() map[string]scenario {
	twenty := coins[:20]
	krakenTwenty := allOfKraken + "&pair=" +
		strings.NewReplacer("BTC", "XBT", "DOGE", "XDG").Replace(strings.Join(twenty, "USD,")) + "USD"
	bulkCalls := map[string][]string{"coinbase": {allOfCoinbase}, "kraken": {allOfKraken}, "bitstamp": {allOfBitstamp}}
	return map[string]scenario{
		"defaults, 1 pair": {
			coins:    coins[:1],
			delisted: map[string][]string{"gemini": {"ETH"}},
			steady: map[string][]string{
				"coinbase": {"/v2/exchange-rates?currency=ETH"},
				"kraken":   {"/0/public/Ticker?pair=ETHUSD"},
				"bitstamp": {"/api/v2/ticker/ethusd/"},
			},
			toGemini: [2]int{1, 1},
		},
		// A list with only one of the pairs must not lead to single requests, as it does with GP_PRICEURL.
		"defaults, 2 pairs": {
			coins:    coins[:2],
			delisted: map[string][]string{"kraken": {"BTC"}, "bitstamp": {"ETH"}},
			steady: map[string][]string{
				"coinbase": {"/v2/exchange-rates?currency=BTC", "/v2/exchange-rates?currency=ETH"},
				"kraken":   {allOfKraken},
				"bitstamp": {allOfBitstamp},
			},
			selecting: map[string][]string{"kraken": {allOfKraken + "&pair=ETHUSD,XBTUSD"}},
			toGemini:  [2]int{2, 2},
		},
		"defaults, all pairs delisted": {
			coins:    coins[:2],
			delisted: map[string][]string{"kraken": coins[:2]},
			steady: map[string][]string{
				"coinbase": {"/v2/exchange-rates?currency=BTC", "/v2/exchange-rates?currency=ETH"},
				"kraken":   {allOfKraken},
				"bitstamp": {allOfBitstamp},
			},
			selecting: map[string][]string{"kraken": {allOfKraken + "&pair=ETHUSD,XBTUSD"}},
			toGemini:  [2]int{2, 2},
		},
		// Only four requests to Gemini fit in a round. With GP_PRICEURL, all six are sent at once.
		"defaults, 6 pairs": {
			coins:    coins[:6],
			delisted: map[string][]string{"bitstamp": {"SOL"}},
			steady: map[string][]string{
				"coinbase": {allOfCoinbase},
				"kraken":   {allOfKraken + "&pair=ETHUSD,XBTUSD,XDGUSD,ATOMUSD,SOLUSD,XRPUSD"},
				"bitstamp": {allOfBitstamp},
			},
			toGemini: [2]int{2, 4},
		},
		"defaults, 20 pairs": {
			coins:     twenty,
			delisted:  map[string][]string{"kraken": {"DOGE"}},
			steady:    bulkCalls,
			selecting: map[string][]string{"kraken": {krakenTwenty}},
			toGemini:  [2]int{1, 4},
		},
		"a delisting exchange is needed": {
			settings:  []string{"GP_SOURCES=coinbase,kraken,bitstamp", "GP_MINIMUMSOURCES=2"},
			coins:     twenty,
			delisted:  map[string][]string{"kraken": {"DOGE"}, "bitstamp": {"SOL"}}, // SOL then needs Kraken
			steady:    bulkCalls,
			selecting: map[string][]string{"kraken": {krakenTwenty}},
			retries:   true,
		},
		"preset, 20 pairs": {
			preset:   "onchain",
			coins:    twenty,
			delisted: map[string][]string{"kraken": {"DOGE"}, "binance": {"DOGE"}},
			steady: map[string][]string{
				"coinbase":  {allOfCoinbase},
				"kraken":    {allOfKraken},
				"bitstamp":  {allOfBitstamp},
				"bitfinex":  {"/v2/tickers?symbols=ALL"},
				"cryptocom": {"/exchange/v1/public/get-tickers"},
				"binance":   {allOfBinance},
				"okx":       {"/api/v5/market/tickers?instType=SPOT"},
			},
			selecting: map[string][]string{
				"kraken":  {krakenTwenty + ",USDTUSD"},
				"binance": {allOfBinance + "?symbols=%5B%22" + strings.Join(twenty, "USDT%22,%22") + "USDT%22%5D"},
			},
		},
	}
}

// Each scenario runs in a copy of this process, in namespaces of its own.
func TestNodePricesFromTheExchangesThroughADelisting(t *testing.T) {
	t.Parallel()
	if name := os.Getenv(scenarioVariable); name != "" {
		scenarios()[name].run(t)
		return
	}
	requireNamespaces(t)
	program := cluster.Build(t)
	var running sync.WaitGroup      // the scenarios mostly wait, so they needn't queue for a core as parallel tests do
	for name := range scenarios() { //nolint:paralleltest // see running
		command := isolated(t, "-test.run=^"+t.Name()+"$", "-test.timeout=3m")
		command.Env = []string{scenarioVariable + "=" + name, programVariable + "=" + program, "TMPDIR=" + t.TempDir()}
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				if out, err := command.CombinedOutput(); err != nil {
					t.Errorf("%v\n%s", err, out)
				}
			})
		})
	}
	running.Wait()
}

// phase is one of the three rounds that a scenario checks. From the third round without a pair that a source used to
// list, the sources check warns about it.
type phase string

const (
	before phase = "before"
	during phase = "during" // the round that discovers the delisting
	after  phase = "after"
)

func (c scenario) run(t *testing.T) {
	settings, err := config.Preset(c.preset)
	check(t, err)
	s := newServer(t)
	s.startNode(os.Getenv(programVariable), append(settings, c.settings...), c.coins)

	var first time.Time
	cluster.Eventually(t, 4*interval, "a round in which no source fails", func() bool {
		first = time.Now().Truncate(interval)
		r, ok := signedRound(t, first)
		return ok && r.failures() == nil
	})
	s.delist(c.delisted, first.Add(2*interval))
	for i, p := range []phase{before, during, after} {
		start := first.Add(time.Duration(i+1) * interval)
		var r round
		var ok bool
		var seen []string
		cluster.Eventually(t, 3*interval, "signed prices "+string(p)+" the delisting", func() bool {
			r, ok = signedRound(t, start)
			if p != before { // until then, the checks may still describe the startup
				seen = append(seen, complaints(t)...)
			}
			return ok
		})
		t.Logf("%s the delisting, in the round at %s:", p, start.UTC().Format(time.TimeOnly))
		if slices.Sort(seen); seen != nil {
			t.Errorf("the health checks said %q, want no complaint", slices.Compact(seen))
		}
		c.checkPrices(t, r, p)
		c.checkRequests(t, s.requests(start), p)
		checkPacing(t, s.requests(start), start)
	}
}

func (c scenario) checkPrices(t *testing.T, r round, p phase) {
	for _, coin := range c.coins {
		isRight := func(s signedPrice) bool { return s.Pair == coin+"-USD" && isClose(s.Price, nominal(coin)) }
		if !slices.ContainsFunc(r.Prices, isRight) {
			t.Errorf("got the signed prices %v, want %v for %s", r.Prices, nominal(coin), coin)
		}
	}
	for _, pair := range r.Sources {
		coin := strings.TrimSuffix(pair.Pair, "-USD")
		if coin == "USDT" { // the leg, which the converted prices depend on
			continue
		}
		if pair.Recorded {
			t.Errorf("%s is marked as recorded, want live", pair.Pair)
		}
		for _, a := range pair.Answers {
			want := nominal(coin) * (1 + exchanges[a.Source].premium)
			switch {
			case p == during && c.selecting[a.Source] != nil && !c.retries: // a retry isn't worth the wait
			case p != before && slices.Contains(c.delisted[a.Source], coin):
				if !a.Excused {
					t.Errorf("%s: got %+v, want the source to be excused", pair.Pair, a)
				}
			case a.Source == "gemini" && a.Excused && len(c.coins) > c.toGemini[0]: // it wasn't queried
			case !isClose(a.Price, want):
				t.Errorf("%s: got %+v, want the price %v", pair.Pair, a, want)
			}
		}
	}
}

// isClose allows for the rounding of inverted and converted prices.
func isClose(got, want float64) bool { return math.Abs(got/want-1) < 1e-7 }

func (c scenario) checkRequests(t *testing.T, requests []request, p phase) {
	got := map[string][]string{}
	for _, r := range requests {
		got[r.exchange] = append(got[r.exchange], r.uri)
	}
	if n := len(got["gemini"]); n < c.toGemini[0] || n > c.toGemini[1] {
		t.Errorf("gemini got the requests %s, want %d to %d", got["gemini"], c.toGemini[0], c.toGemini[1])
	}
	delete(got, "gemini")
	for name := range exchanges {
		want := c.steady[name]
		switch selecting := c.selecting[name]; {
		case selecting == nil || p == after:
		case p == during && (c.retries || len(got[name]) > 1): // it also retries while other responses are late
			want = slices.Concat(selecting, want)
		default:
			want = selecting
		}
		if canonical(got[name]) != canonical(want) {
			t.Errorf("%s got the requests %s, want %s", name, got[name], want)
		}
	}
}

var selectedSymbol = regexp.MustCompile(`[A-Z]+USDT?`)

// canonical describes requests regardless of their order, and of the order of the symbols that each one selects.
func canonical(uris []string) string {
	var all []string
	for _, uri := range uris {
		symbols := selectedSymbol.FindAllString(uri, -1)
		slices.Sort(symbols)
		all = append(all, fmt.Sprint(selectedSymbol.ReplaceAllString(uri, "*"), symbols))
	}
	slices.Sort(all)
	return fmt.Sprint(all)
}

// checkPacing checks that a node uses at most a quarter of the tightest rate limits. It measures from the start of the
// round, because a busy machine can delay one request until it is close to the next.
func checkPacing(t *testing.T, requests []request, start time.Time) {
	gaps := map[string]time.Duration{"gemini": 2 * time.Second, "kraken": 4 * time.Second, "bitfinex": 8 * time.Second}
	earliest := map[string]time.Duration{}
	for _, r := range requests {
		if got := r.at.Sub(start); got < earliest[r.exchange] {
			t.Errorf("%s got %s after %s of the round, want at least %s", r.exchange, r.uri, got, earliest[r.exchange])
		}
		earliest[r.exchange] += gaps[r.exchange]
	}
}
