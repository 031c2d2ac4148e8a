package source_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// newAPIMarket prices ACME-USD from a custom source with the given keys. Its URL and its header contain a secret.
func newAPIMarket(t *testing.T, keys string, handler http.HandlerFunc) *testMarket {
	t.Helper()
	return newTestMarket(t, withFeeds(t, source.Config{}, `
sources:
  fund: {url: "http://${HOST}.test/nav/{base}?key=${KEY}", headers: {Authorization: "Bearer ${TOKEN}"}, `+keys+`}
pairs:
  ACME-USD: {sources: [fund]}`), handler)
}

// checkNoSecret checks everything that a fetch passes on to logs, checks and the API.
func (w *testMarket) checkNoSecret(t *testing.T) {
	t.Helper()
	if text := fmt.Sprintf("%v %+v %s", w.errs, w.quotes, w.Address()); strings.Contains(text, token[:6]) {
		t.Errorf("the secret appears in %s", text)
	}
}

func TestAPISourceExtractsAndValidatesThePrice(t *testing.T) {
	t.Parallel()
	const nav, timed = "price: $.nav", "price: $.nav, time: $.at, max_age: 26h"
	// The clock of a synctest bubble starts at 2000-01-01, which is 946684800.
	for _, c := range []struct{ keys, body, want string }{
		{nav, `{"nav": 101.123456789012345678}`, "101.123456789012345678"},
		{nav, `{"nav": " 101.10 "}`, "101.1"},
		{nav, `{"nav": 1.011e2}`, "101.1"},
		{nav, `{"nav": -1}`, "$.nav is not a positive decimal"},
		{nav, `{"nav": 0}`, "$.nav is not a positive decimal"},
		{nav, `{"nav": null}`, "$.nav is null"},
		{nav, `{"nav": "` + token + `"}`, "$.nav is not a positive decimal"},
		{nav, `{"error": "invalid key ` + token + `"}`, "$.nav matches nothing"},
		{nav, `<html>` + token, "not JSON"},
		{nav, `{"nav": 1}` + strings.Repeat(" ", source.MaxBody), "larger than"},
		{nav + ", min: 50", `{"nav": 0.1}`, "below the configured min of 50"},
		{`price: "$[*].p"`, `[{"p": 1}, {"p": 2}]`, "matches 2 values"},
		{`price: "$[?@.id == '{BASE}'].p"`, `[{"id": "X", "p": 1}, {"id": "ACME", "p": 2}]`, "2"},
		{`price: "$.{BASE}"`, `{"X": 1}`, "fund: $.ACME matches nothing"},
		{"bid: $.b, ask: $.a", `{"b": 100, "a": 100.5}`, "100.25"},
		{"bid: $.b, ask: $.a", `{"b": 100, "a": 110}`, "more than 1% apart"},
		{"bid: $.b, ask: $.a", `{"b": 100}`, "$.a matches nothing"},
		{timed, `{"nav": 1, "at": 946600000}`, "1"},
		{timed, `{"nav": 1, "at": 946600000.25}`, "1"},
		{timed, `{"nav": 1, "at": "946600000000"}`, "1"},
		{timed, `{"nav": 1, "at": "1999-12-31T01:00:00.5+02:00"}`, "1"},
		{timed, `{"nav": 1, "at": "1999-12-31"}`, "1"},
		{timed, `{"nav": 1, "at": "1999-12-30T21:59:59Z"}`, "stale: the price's time is 1999-12-30 21:59:59Z"},
		{timed, `{"nav": 1, "at": 946690000}`, "in the future"},
		{timed, `{"nav": 1, "at": "` + token + `"}`, "$.at is not a time"},
		{timed, `{"nav": 1}`, "$.at matches nothing"},
		{nav + ", time: $.at", `{"nav": 1, "at": 946684679}`, "more than max_age (2m0s) ago"},
		{nav + ", halt_if: $.h", `{"nav": 1, "h": false}`, "1"},
		{nav + ", halt_if: $.h", `{"nav": 1, "h": true}`, "halted"},
		{nav + ", halt_if: $.h", `{"nav": null, "h": 1}`, "halted"},
		{nav + ", halt_if: $.h", `{"nav": 1}`, "$.h matches nothing"},
		{nav + ", halt_if: $.h", `{"nav": 1, "h": "` + token + `"}`, "can't be compared with true"},
		{nav + `, halt_if: "$[?@.id == '{BASE}'].h"`, `{"nav": 1, "m": {"id": "ACME", "h": false}}`, "1"},
		{nav + `, halt_if: "$[?@.id == '{BASE}'].h"`, `{"nav": 1, "m": {"id": "ACME", "h": true}}`, "halted"},
		{nav + `, halt_if: "$[?@.id == '{BASE}'].h"`, `{"nav": 1, "m": {"id": "ACME"}}`, "matches nothing"},
		{nav + `, halt_if: "$.m[?@.h == true]"`, `{"nav": 1, "m": {"h": true}}`, "matches nothing"}, // the filter is one level too deep
		{nav + `, halt_if: $.state != open`, `{"nav": 1, "state": "closed"}`, "halted"},
		{nav + `, halt_if: $.state != 'open'`, `{"nav": 1, "state": "OPEN"}`, "1"},
		{nav + `, halt_if: $.state == "closed"`, `{"nav": 1}`, "$.state matches nothing"},
		{nav + `, halt_if: "$[?@.id == 'ACME'].h == true"`, `{"nav": 1, "m": {"id": "ACME", "h": true}}`, "halted"},
		{nav + ", halt_if: $.h == true", `{"nav": 1, "h": 1}`, "halted"},
		{nav + ", halt_if: $.h != false", `{"nav": 1, "h": 0}`, "1"},
		{nav + ", halt_if: $.h", `{"error": "quota"}`, "$.nav matches nothing"},
	} {
		t.Run(fmt.Sprintf("%s %.60s", c.keys, c.body), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newAPIMarket(t, c.keys, func(w http.ResponseWriter, r *http.Request) {
					got := fmt.Sprint(r.Method, " ", r.Host, r.RequestURI, " ", r.Header.Get("Authorization"))
					if want := strings.ReplaceAll("GET $.test/nav/acme?key=$ Bearer $", "$", token); got != want {
						t.Errorf("request %s, want %s", got, want)
					}
					fmt.Fprint(w, c.body)
				})
				w.expect(t, "ACME-USD", c.want)
				w.checkNoSecret(t)
			})
		})
	}
}

func TestAPISourceReportsHTTPFailuresWithoutSecrets(t *testing.T) {
	t.Parallel()
	withHeader := func(name, value string, status int) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(name, value)
			respondWith(status, `{"nav": 1}`)(w, r)
		}
	}
	notHTTP := func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		fmt.Fprint(conn, token+"\r\n\r\n")
		_ = conn.Close()
	}
	for want, c := range map[string]struct {
		handler  http.HandlerFunc
		requests int
	}{
		"status 401":                 {respondWith(401, token), 1},
		"fund: status 404":           {respondWith(404, token), 1},
		"redirects aren't followed":  {withHeader("Location", "/elsewhere?"+token, 307), 1},
		"status 429":                 {withHeader("Retry-After", "60", 429), 1},
		"cached for 1h0m0s":          {withHeader("Age", "3600", 200), 1},
		"Last-Modified time is 1999": {withHeader("Last-Modified", "Fri, 31 Dec 1999 00:00:00 GMT", 200), 1},
		"timed out after 5s":         {hang, 2},
		"not valid HTTP":             {notHTTP, 4},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newAPIMarket(t, "price: $.nav", c.handler)
				w.expect(t, "ACME-USD", want)
				w.checkNoSecret(t)
				if n := len(w.requests); n != c.requests || strings.Contains(fmt.Sprint(w.requests), "elsewhere") {
					t.Errorf("got the requests %q, want %d", w.requests, c.requests)
				}
			})
		})
	}
	t.Run("DNS", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			w := newAPIMarket(t, "price: $.nav", nil)
			w.DialWith(func(_ context.Context, _, address string) (net.Conn, error) {
				return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: address}}
			})
			w.expect(t, "ACME-USD", "can't be resolved")
			w.checkNoSecret(t)
		})
	})
}

// Pairs with the same URL and body share a request. A custom source stays live even if the exchanges are replayed.
func TestAPISourceSharesRequestsAndStaysLive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSources(t, "ETH-USD")
		c := withFeeds(t, source.Config{Sources: []string{"coinbase"}}, `
sources:
  rates: {url: "http://rates.test/rates", body: '{"in": "{QUOTE}"}', price: "$.{base}", max_age: 1d}
pairs:
  A-USD: &rates {sources: [rates]}
  B-USD: *rates
  A-EUR: *rates`)
		w := newTestMarket(t, c, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			if r.Host != "rates.test" {
				s.ServeHTTP(w, r)
			} else if r.Method == http.MethodPost && r.Header.Get("Content-Type") == "application/json" {
				fmt.Fprint(w, map[string]string{`{"in": "USD"}`: `{"a": 1, "b": 2}`, `{"in": "EUR"}`: `{"a": 3}`}[string(body)])
			}
		})
		_, err := w.fetch(t, "ETH-USD", "A-USD", "B-USD", "A-EUR")
		a := w.quotes["A-USD"]
		if got := fmt.Sprint(a.Price, w.quotes["B-USD"].Price, w.quotes["A-EUR"].Price); got != "1 2 3" || err != nil || len(w.requests) != 3 {
			t.Errorf("got the prices %s from the requests %q (error: %v), want 1 2 3 from 3 requests", got, w.requests, err)
		}
		if a.Recorded || a.MadeUp || !a.Sources[0].Steady || !w.quotes["ETH-USD"].Recorded {
			t.Errorf("got %+v, want A-USD to be live and steady, and ETH-USD recorded", w.quotes)
		}
	})
}

// This test covers faulty RPC servers. test/onchain calls contracts on a real EVM.
func TestContractSourceRejectsBadRPCResponses(t *testing.T) {
	t.Parallel()
	word := func(n int64) string { return fmt.Sprintf(`"result": "0x%064x"`, n) }
	for want, responses := range map[string]map[string]string{
		"3600":                                   nil,
		"serves chain 5, but chain_id is 1":      {"eth_chainId": `"result": "0x5"`},
		"latest block's time is 1999-12-31":      {"eth_getBlockByNumber": `"result": {"number": "0x10", "timestamp": "0x386d4307"}`},
		"eth_getBlockByNumber is not a valid":    {"eth_getBlockByNumber": `"result": null`},
		"eth_chainId failed with JSON-RPC error": {"eth_chainId": `"error": {"code": -32000, "message": "bad key ` + token + `"}`},
		"eth_call is not a valid":                {"eth_call": `"result": "` + token + `"`},
		"reverted":                               {"eth_call": `"error": {"code": 3, "message": "execution reverted"}`},
		"the call reverted":                      {"eth_call": `"error": {"code": -32015, "message": "VM execution error", "data": "revert"}`},
		"returned nothing":                       {"eth_call": `"result": "0x"`},
		"returned 33 bytes":                      {"eth_call": `"result": "0x` + strings.Repeat("1", 66) + `"`},
		"returned several values":                {"eth_call": `"result": "0x` + strings.Repeat("0", 127) + `1"`},
		"$[0] is not a positive":                 {"eth_call": word(0)},
		"not a positive decimal":                 {"eth_call": `"result": "0x` + strings.Repeat("f", 64) + `"`},
		"rate: 1.7 is above the configured max":  {"eth_call": word(1_700_000)},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := newBooks("coinbase kraken: ETH-USD=3000")
				w := newTestMarket(t, withFeeds(t, source.Config{}, `
sources:
  rate: {rpc: "http://rpc.test/${KEY}", chain_id: 1, contract: 0x00000000000000000000000000000000000000aa,
         call: convertToAssets(uint256), args: [1e6], decimals: 6, pair: VETH-ETH, max: 1.3}
pairs:
  VETH-ETH: {sources: [rate]}
  VETH-USD: {sources: [rate:ETH]}`), func(w http.ResponseWriter, r *http.Request) {
					if r.Host != "rpc.test" {
						b.ServeHTTP(w, r)
						return
					}
					var request struct {
						Method string
						Params json.RawMessage
					}
					_ = json.NewDecoder(r.Body).Decode(&request)
					call := fmt.Sprintf(`eth_call[{"data":"0x07a2d13a%064x","to":"0x%040x"},"0x10"]`, 1_000_000, 0xaa)
					response := map[string]string{
						"eth_chainId[]":                        `"result": "0x1"`,
						`eth_getBlockByNumber["latest",false]`: `"result": {"number": "0x10", "timestamp": "0x386d4380"}`,
						call:                                   word(1_200_000),
					}[request.Method+string(request.Params)]
					if faulty, ok := responses[request.Method]; ok {
						response = faulty
					}
					fmt.Fprintf(w, `{"jsonrpc": "2.0", "id": 1, %s}`, response)
				})
				w.expect(t, "VETH-USD", want)
				if _, err := w.fetch(t, "VETH-ETH", "VETH-USD"); (err == nil) != (responses == nil) { // they share the call
					t.Errorf("with two pairs: got error %v, want success: %t", err, responses == nil)
				}
				w.checkNoSecret(t)
			})
		})
	}
}

// An API's error response must not pass for a delisting, which would remove its vote.
func TestAPIErrorIsNotADelisting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var body atomic.Value
		b := newBooks("coinbase: A-USD=1; kraken: A-USD=1; bitstamp: down")
		c := withFeeds(t, source.Config{}, `
sources: {api: {url: "http://api.test/rates", price: "$.{BASE}", halt_if: $.halted}}
pairs:
  A-USD: {sources: [coinbase, kraken, bitstamp, api], rule: median}
  B-USD: {sources: [api, coinbase, kraken]}`)
		w := newTestMarket(t, c, func(w http.ResponseWriter, r *http.Request) {
			if r.Host == "api.test" {
				fmt.Fprint(w, body.Load())
				return
			}
			b.ServeHTTP(w, r)
		})
		body.Store(`{"error": "rate limit exceeded", "halted": false}`)
		w.expect(t, "A-USD", "2 sources…3 …required")
		body.Store(`{"A": 1, "halted": false}`)
		w.expect(t, "A-USD", "1")

		// doctor must not advise a way around a halt.
		body.Store(`{"B": 1, "halted": true}`)
		b.set("coinbase", "B-USD=1")
		b.set("kraken", "B-USD=1")
		if advice := w.Suggest(t.Context(), []price.Quote{w.expect(t, "B-USD", "halted")}); advice["B-USD"] != "" {
			t.Errorf("got the advice %q, want none for a halted pair", advice)
		}
	})
}
