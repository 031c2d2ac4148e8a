package released_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
)

// serveFeeds mocks the sources in the recorded feeds files, except the preset's, and returns its URL. It responds only
// to the exact requests that those files describe. The recorded prices depend on these responses, so only add to them.
func serveFeeds(t *testing.T) string {
	t.Helper()
	return serveFeedsAt(t, time.Now)
}

// serveFeedsAt is like serveFeeds, but has its own clock.
func serveFeedsAt(t *testing.T, clock func() time.Time) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		request := strings.Join(strings.Fields(
			fmt.Sprintln(r.Method, r.URL.RequestURI(), r.Header.Get("Authorization"), string(body))), " ")
		var rpc struct {
			Method string
			Params []any
		}
		if json.Unmarshal(body, &rpc) == nil && r.URL.Path == "/rpc" {
			request = strings.ToLower(fmt.Sprint(rpc.Method, " ", rpc.Params))
		}
		now := clock().Unix()
		nav := fmt.Sprintf(`{"nav": "104.27", "as_of": %d, "halted": false, "status": "open"}`, now-3600)
		// 0x07a2d13a is the selector of convertToAssets.
		call := fmt.Sprintf("eth_call [map[data:0x07a2d13a%064x to:0x%040x] 0x10]", int64(1e18), 0xabc)
		// 0xfeaf968c is the selector of latestRoundData.
		round := fmt.Sprintf("eth_call [map[data:0xfeaf968c to:0x%040x] 0x10]", 0xabc)
		hourAgo := time.Unix(now-3600, 0).UTC()
		book := func(mid int, at int64) string {
			return fmt.Sprintf(`{"bid": "%d", "ask": "%d", "timestamp": "%d"}`, mid-1, mid+1, at)
		}
		responses := map[string]string{
			"GET /nav/acme Bearer secret":       nav,
			"GET /nav":                          nav,
			`POST /book {"market": "GOLD/EUR"}`: `{"bid": 1999, "ask": 2003}`,
			"GET /all":                          `{"low": {"usd": 100}, "mid": {"usd": 100.2}, "high": {"usd": 100.5}}`,
			"GET /coinbase-exchange/products/ETH-USD/ticker":  `{"bid": "2999", "ask": "3001"}`,
			"GET /coinbase-exchange/products/WETH-USD/ticker": `{"bid": "2989", "ask": "2991"}`,
			"GET /coinbase-exchange/products/EUR-USD/ticker":  `{"bid": "1.25", "ask": "1.25"}`,
			"eth_chainid []":                      `{"result": "0x2105"}`,
			"eth_getblockbynumber [latest false]": fmt.Sprintf(`{"result": {"number": "0x10", "timestamp": "%#x"}}`, now),
			call:                                  fmt.Sprintf(`{"result": "0x%064x"}`, 1_150_000),

			round: fmt.Sprintf(`{"result": "0x%064x%064x%064x%064x%064x"}`, 7, 250_000_000, now-7200, now-3600, 7),
			"GET /quote": fmt.Sprintf(`{"value": 12345, "expo": -3, "tokyo": %q, "rfc1123": %q}`,
				hourAgo.Add(9*time.Hour).Format(time.DateTime), hourAgo.Format(http.TimeFormat)),
			"GET /codes?symbol=A&apikey=abc":        `{"price": 10.5, "state": "0", "reason": "", "other": "H"}`,
			"GET /closed":                           `{"status": "closed", "halted": true, "code": 2}`,
			"GET /v2/exchange-rates?currency=ETH":   `{"data": {"currency": "ETH", "rates": {"USD": "3001"}}}`,
			"GET /v2/exchange-rates?currency=WETH":  `{"data": {"currency": "WETH", "rates": {"USD": "2991"}}}`,
			"GET /desk/ethusd":                      book(3002, now),
			"GET /desk/wethusd":                     book(2992, now),
			"GET /bitstamp/api/v2/ticker/ethusd/":   book(3004, now),
			"GET /bitstamp/api/v2/ticker/wethusd/":  book(2994, now),
			"GET /bitstamp/api/v2/ticker/quietusd/": book(500, now-3600),
		}
		maps.Copy(responses, poolResponses())
		maps.Copy(responses, capResponses(now))
		response, found := responses[request]
		if !found {
			t.Logf("the mock has no response for: %s", request)
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, response)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// doctorPrice matches a pair in the detail of doctor's price check. That text may change between versions. If it
// does, extend this pattern: only the prices are recorded.
var doctorPrice = regexp.MustCompile(`(?m)^(\w+-\w+) (?:is (\S+)|has no price)$`)

// doctorCheck is a line of "doctor --json".
type doctorCheck struct{ Name, State, Detail string }

// doctor runs that command in dir, and returns its checks by name. It overrides every address in the settings, so
// that doctor contacts only serveFeeds.
func doctor(t *testing.T, program, dir string, settings []string) map[string]doctorCheck {
	t.Helper()
	return doctorWithMock(t, serveFeeds(t), program, dir, settings)
}

// doctorWithMock is like doctor, but takes the URL of the mock.
func doctorWithMock(t *testing.T, mock, program, dir string, settings []string) map[string]doctorCheck {
	t.Helper()
	settings = append(slices.Clone(settings), "MOCK_URL="+mock, "FEED_MOCK_URL="+mock, "GP_PRICEURL="+mock,
		"GP_DATADIR="+t.TempDir(), "GP_APIADDR=127.0.0.1:0",
		"GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/0", "GP_BOOTSTRAPADDR=", "GP_EXTERNALADDR=")
	out, _ := run(t, program, dir, settings, "doctor", "--json") // some pairs have no price on purpose
	checks := map[string]doctorCheck{}
	for line := range strings.Lines(out) {
		var check doctorCheck
		if err := json.Unmarshal([]byte(line), &check); err != nil {
			t.Fatalf("doctor printed %q, want JSON: %v", line, err)
		}
		checks[check.Name] = check
	}
	return checks
}

// feedPrices runs doctor in dir. It returns each pair's price, which is empty if the pair has none, and doctor's
// explanation.
func feedPrices(t *testing.T, program, dir string, settings []string) (prices map[string]string, detail string) {
	t.Helper()
	return pricesIn(t, doctor(t, program, dir, settings))
}

// pricesIn is like feedPrices, but takes doctor's checks.
func pricesIn(t *testing.T, checks map[string]doctorCheck) (prices map[string]string, detail string) {
	t.Helper()
	if check := checks["settings"]; check.State != "ok" {
		t.Fatalf("doctor's settings check is %q, want ok: %s", check.State, check.Detail)
	}
	prices, detail = map[string]string{}, checks["price"].Detail
	for _, match := range doctorPrice.FindAllStringSubmatch(detail, -1) {
		prices[match[1]] = match[2]
	}
	if len(prices) == 0 {
		t.Fatalf("doctor's checks are:\n%+v\nwant a price check that matches %s", checks, doctorPrice)
	}
	return prices, detail
}

// priceStates runs doctor once for each pair in dir's node.env, and returns the states of the price check. A halted
// pair is a warning, and any other pair without a price is failing.
func priceStates(t *testing.T, program, dir string) map[string]any {
	t.Helper()
	settings, states := environment(t, dir, "node.env"), map[string]any{}
	for pair := range strings.SplitSeq(setting(t, settings, "GP_PAIRS"), ",") {
		states[pair] = doctor(t, program, dir, append(settings, "GP_PAIRS="+pair))["price"].State
	}
	return states
}

// checkPrices compares the prices that today's program gets in dir with recorded ones. That includes the pairs to
// which the release gave no price.
func checkPrices(t *testing.T, recorded []byte, dir string, settings []string) {
	t.Helper()
	var released map[string]string
	if err := json.Unmarshal(recorded, &released); err != nil {
		t.Fatal(err)
	}
	prices, detail := feedPrices(t, currentProgram(t), dir, settings)
	for pair, want := range released {
		if got, listed := prices[pair]; got != want || !listed {
			t.Errorf("%s has price %q (listed by doctor: %t), want %q", pair, got, listed, want)
		}
	}
	if t.Failed() {
		t.Logf("doctor's price check:\n%s", detail)
	}
}

func TestFeedsFileYieldsSamePrices(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		names := []string{"feeds"}
		if r.since(fourthRelease) {
			names = append(names, "units", "halts")
		}
		for _, name := range names {
			t.Run(name, func(t *testing.T) {
				checkPrices(t, r.read(t, name+"/prices.json"), r.path(name), environment(t, r.path(name), "node.env"))
			})
		}
	})
}

func TestFeedsFileHaltsSamePairs(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, fourthRelease, func(t *testing.T, r release) {
		states := priceStates(t, currentProgram(t), r.path("halts"))
		if lost := missing("", parse(t, r.read(t, "halts/states.json")), states); len(lost) > 0 {
			t.Errorf("the price check differs from the release (pair: want, got):\n%s", strings.Join(lost, "\n"))
		}
	})
}

// A run of doctor is too short to reach max_halt, so this test backdates the last price. EUR-USD has the default.
func TestHaltBecomesFailureAfterMaxHalt(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, fourthRelease, func(t *testing.T, r release) {
		cfg, path := config.Default(), filepath.Join(t.TempDir(), "feeds.yaml")
		cfg.PriceURL = serveFeeds(t)
		text := strings.ReplaceAll(string(r.read(t, "halts/feeds.yaml")), "${MOCK_URL}", cfg.PriceURL)
		if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), cfg.ReadFeeds(path)); err != nil {
			t.Fatal(err)
		}
		for pair, limit := range map[price.Pair]time.Duration{"FLAG-USD": 3 * 24 * time.Hour, "EUR-USD": 5 * 24 * time.Hour} {
			for _, age := range []time.Duration{limit - time.Hour, limit + time.Hour} {
				market := fetch.Market(cfg, time.Now, nil)
				market.LastSigned = func(price.Pair) time.Time { return time.Now().Add(-age) }
				err := market.Fetch(t.Context(), []price.Pair{pair}, func(price.Quote) {})
				market.Close()
				if want := age < limit; err == nil || errors.Is(err, price.ErrHalted) != want {
					t.Errorf("%s, %s after its last price: got %v, want no price (halted: %t)", pair, age, err, want)
				}
			}
		}
	})
}

// Release 294d75b compared text fields as text, and let a variable add a query parameter.
func TestHaltCodesAndQueryVariablesKeepWorking(t *testing.T) {
	t.Parallel()
	for condition, want := range map[string]string{
		"$.state == H": "10.5", "$.state == T": "10.5", "$.reason == 1": "10.5", "$.other == H": "", "$.other != 0": "",
		"$.state == F": "", // the source fails, because 68b6298 read "0" and F as the same flag, and reported a halt
	} {
		dir := t.TempDir()
		text := `{sources: {a: {pair: A-USD, url: "${MOCK_URL}/codes?symbol=A${AUTH}", price: $.price, halt_if: ` +
			condition + `}}, pairs: {A-USD: {sources: [a]}}}`
		if err := os.WriteFile(filepath.Join(dir, "feeds.yaml"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		prices, detail := feedPrices(t, currentProgram(t), dir, []string{"GP_FEEDS=feeds.yaml", "GP_PAIRS=A-USD", "AUTH=&apikey=abc"})
		if prices["A-USD"] != want {
			t.Errorf("halt_if: %s: got price %q, want %q:\n%s", condition, prices["A-USD"], want, detail)
		}
	}
}
