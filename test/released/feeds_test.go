package released_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"
)

// serveFeeds mocks every source in the recorded feeds files, and returns its URL. It responds only to the exact
// requests that those files describe. The recorded prices depend on these responses, so only add to them.
func serveFeeds(t *testing.T) string {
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
		now := time.Now().Unix()
		nav := fmt.Sprintf(`{"nav": "104.27", "as_of": %d, "halted": false, "status": "open"}`, now-3600)
		// 0x07a2d13a is the selector of convertToAssets.
		call := fmt.Sprintf("eth_call [map[data:0x07a2d13a%064x to:0x%040x] 0x10]", int64(1e18), 0xabc)
		response, found := map[string]string{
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
		}[request]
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

// feedPrices runs doctor with the feeds.yaml and node.env in dir. It returns each pair's price, which is empty
// if the pair has none, and doctor's explanation.
func feedPrices(t *testing.T, program, dir string) (prices map[string]string, detail string) {
	t.Helper()
	mock := serveFeeds(t)
	settings := append(environment(t, dir, "node.env"), "MOCK_URL="+mock, "GP_PRICEURL="+mock,
		"GP_DATADIR="+t.TempDir(), "GP_APIADDR=127.0.0.1:0", "GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/0")
	out, _ := run(t, program, dir, settings, "doctor", "--json") // some pairs have no price on purpose
	prices = map[string]string{}
	for line := range strings.Lines(out) {
		var check struct{ Name, State, Detail string }
		if err := json.Unmarshal([]byte(line), &check); err != nil {
			t.Fatalf("doctor printed %q, want JSON: %v", line, err)
		}
		if check.Name == "settings" && check.State != "ok" {
			t.Fatalf("doctor's settings check is %s, want ok: %s", check.State, check.Detail)
		}
		if check.Name == "price" {
			detail = check.Detail
		}
	}
	for _, match := range doctorPrice.FindAllStringSubmatch(detail, -1) {
		prices[match[1]] = match[2]
	}
	if len(prices) == 0 {
		t.Fatalf("doctor printed:\n%s\nwant a price check that matches %s", out, doctorPrice)
	}
	return prices, detail
}

// TestFeedsFileYieldsSamePrices also covers the pairs to which the release gave no price, because they violate a
// limit in the file.
func TestFeedsFileYieldsSamePrices(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		var released map[string]string
		if err := json.Unmarshal(r.read(t, "feeds/prices.json"), &released); err != nil {
			t.Fatal(err)
		}
		prices, detail := feedPrices(t, currentProgram(t), r.path("feeds"))
		for pair, want := range released {
			if got, listed := prices[pair]; got != want || !listed {
				t.Errorf("%s has price %q (listed by doctor: %t), want %q", pair, got, listed, want)
			}
		}
		if t.Failed() {
			t.Logf("doctor's price check:\n%s", detail)
		}
	})
}
