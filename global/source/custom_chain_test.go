package source_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/pooltest"
)

// newPoolMarket prices ACME-USD from a pool with further keys, and from the other sources in its entry.
func newPoolMarket(t *testing.T, chain http.Handler, keys, entry string) *testMarket {
	t.Helper()
	b := newBooks("coinbase kraken: USDC-USD=0.5; kraken: ACME-USD=0.999; bitstamp: ACME-USD=1.001")
	return newTestMarket(t, withFeeds(t, source.Config{}, `
sources:
  dex: {rpc: "http://rpc.test/rpc/${KEY}", `+pooltest.Keys()+`, `+keys+`}
pairs:
  ACME-USD: `+entry), func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "rpc.test" {
			chain.ServeHTTP(w, r)
		} else {
			b.ServeHTTP(w, r)
		}
	})
}

func TestPoolWorksLikeAnySource(t *testing.T) {
	t.Parallel()
	const alone, median = "{sources: [dex:USDC]}", "{sources: [kraken, bitstamp, dex:USDC], rule: median}"
	for _, c := range []struct{ keys, entry, want string }{
		{"min_depth: 2500", alone, "1.00001816"},
		{"min_depth: 2500", median, "1.00001816"},
		{"min_depth: 9000", median, "0.999"},
		{"min_depth: 9000", alone, "dex: the pool is too thin"},
		{"min_depth: 2500, max: 1.5", alone, "2.00003632 is above the configured max"},
		{"min_depth: 2500", "{sources: [dex:USDC], max: 1}", "above the configured max"},
	} {
		t.Run(c.keys+" "+c.entry, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newPoolMarket(t, pooltest.New(), c.keys, c.entry)
				w.expect(t, "ACME-USD", c.want)
				w.checkNoSecret(t)
			})
		})
	}
}

func TestPoolNeedsFourCallsOnceItsTokensAreKnown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		chain := pooltest.New()
		chain.Tokens[0].Symbol = "" // a call that reverts isn't repeated either
		w := newPoolMarket(t, chain, "min_depth: 2500", "{sources: [dex:USDC]}")
		expect := func(result string, calls int) {
			t.Helper()
			w.requests = nil
			w.expect(t, "ACME-USD", result)
			if got := w.requestsTo("rpc"); got != calls {
				t.Errorf("for %q: got %d calls, want %d", result, got, calls)
			}
		}
		expect("1.00001816", 11)
		expect("1.00001816", 4)
		chain.Liquidity = 0
		expect("abandoned", 4)
		chain.Age = 0
		expect("too new", 4)
	})
}

// rpcFault is a JSON-RPC error and its HTTP status.
type rpcFault struct {
	status, code        int
	message, retryAfter string
}

func (f rpcFault) write(w http.ResponseWriter) {
	w.Header().Set("Retry-After", f.retryAfter)
	w.WriteHeader(f.status)
	fmt.Fprintf(w, `{"jsonrpc": "2.0", "id": 1, "error": {"code": %d, "message": "%s for %s"}}`, f.code, f.message, token)
}

// intercept passes each request's body to handle, and then to a pool unless handle has responded.
func intercept(handle func(w http.ResponseWriter, body string) (responded bool)) http.Handler {
	chain := pooltest.New()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if !handle(w, string(body)) {
			chain.ServeHTTP(w, r)
		}
	})
}

// failing returns an RPC that fails the requests that contain some text, and counts them.
func failing(text string, fault rpcFault, count *atomic.Int32) http.Handler {
	return intercept(func(w http.ResponseWriter, body string) bool {
		if !strings.Contains(body, text) {
			return false
		}
		count.Add(1)
		fault.write(w)
		return true
	})
}

// lagging returns the RPC of a chain that makes a block every 450 ms. The server that runs the calls is two blocks
// behind. A block's gas limit is malformed, which is of no concern to a source.
func lagging(fault rpcFault) http.Handler {
	return intercept(func(w http.ResponseWriter, body string) bool {
		var request struct {
			Method string
			Params []any
		}
		_ = json.Unmarshal([]byte(body), &request)
		head := uint64(time.Now().UnixMilli() / 450)
		switch {
		case request.Method == "eth_getBlockByNumber":
			fmt.Fprintf(w, `{"result": {"number": "%#x", "timestamp": "%#x", "gasLimit": 7}}`, head, time.Now().Unix())
		case request.Method == "eth_call" && hexutil.MustDecodeUint64(fmt.Sprint(request.Params[1])) > head-2:
			fault.write(w)
		default:
			return false
		}
		return true
	})
}

func TestCallsWaitForALaggingServerAtOneBlock(t *testing.T) {
	t.Parallel()
	for _, fault := range []rpcFault{
		{status: 200, code: -32000, message: "header not found"},
		{status: 400, code: 26, message: "Unknown block"},
		{status: 400, code: 3, message: "Unknown block"},
		{status: 404, code: -1, message: "E1042"},
		{status: 503, code: -32603, message: "no upstream"},
	} {
		for _, keys := range []string{"min_depth: 2500", "min_depth: 2500, refresh: 1m, max_age: 5m"} {
			synctest.Test(t, func(t *testing.T) {
				newPoolMarket(t, lagging(fault), keys, "{sources: [dex:USDC]}").expect(t, "ACME-USD", "1.00001816")
			})
		}
	}
}

func TestFailedCallIsExplainedAndRetriedOnlyIfThatCanHelp(t *testing.T) {
	t.Parallel()
	const balanceOf = "0x70a08231"
	for _, c := range []struct {
		fault rpcFault
		calls int32
		want  string
	}{
		{rpcFault{400, 3, "Unknown block", ""}, 4, "doesn't have its own latest block"},
		{rpcFault{200, -32603, "internal error", ""}, 4, "eth_call failed with JSON-RPC error -32603"},
		{rpcFault{400, 3, "execution reverted", ""}, 1, "no valid balanceOf"},
		{rpcFault{500, 3, "execution reverted", ""}, 1, "no valid balanceOf"},
		{rpcFault{200, -32000, "out of gas", ""}, 4, "exceeds the RPC's gas"},
		{rpcFault{200, -32005, "limit exceeded", ""}, 4, "JSON-RPC error -32005"},
		{rpcFault{200, -32005, "limit exceeded", "60"}, 1, "JSON-RPC error -32005"},
		{rpcFault{429, -32000, "no", ""}, 1, "status 429"},
		{rpcFault{401, -32600, "wrong key", ""}, 1, "status 401"},
		{rpcFault{503, -32603, "maintenance", "60"}, 1, "status 503"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int32
			w := newPoolMarket(t, failing(balanceOf, c.fault, &calls), "min_depth: 2500", "{sources: [dex:USDC]}")
			w.expect(t, "ACME-USD", c.want)
			w.checkNoSecret(t)
			if got := calls.Load(); got != c.calls {
				t.Errorf("%v: got %d calls, want %d", c.fault, got, c.calls)
			}
		})
	}
}

func TestPassingErrorCostsNoPriceWhateverItsWording(t *testing.T) {
	t.Parallel()
	for _, fault := range []rpcFault{
		{status: 200, code: -32005, message: "limit exceeded"},
		{status: 503, code: -32005, message: "limit exceeded"},
		{status: 200, code: 429, message: "compute units per second exceeded"},
		{status: 200, code: -32007, message: "request limit reached"},
		{status: 200, code: -32000, message: "rate limit exceeded"},
		{status: 200, code: -32000, message: "queue size exceeded"},
		{status: 200, code: -32000, message: "request timed out"},
	} {
		for _, method := range []string{"eth_chainId", "eth_getBlockByNumber", "eth_call"} {
			synctest.Test(t, func(t *testing.T) {
				var calls atomic.Int32
				w := newPoolMarket(t, intercept(func(w http.ResponseWriter, body string) bool {
					fails := strings.Contains(body, method) && calls.Add(1) <= 3
					if fails {
						fault.write(w)
					}
					return fails
				}), "min_depth: 2500", "{sources: [dex:USDC]}")
				if _, err := w.fetch(t, "ACME-USD"); w.quotes["ACME-USD"].Price.String() != "1.00001816" {
					t.Errorf("after %v for %s: got %v, want the price", fault, method, err)
				}
			})
		}
	}
}

func TestLastingRPCRateLimitIsNamedAndBackedOffFrom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		limited := failing("eth_", rpcFault{status: 200, code: -32005, message: "limit exceeded"}, &calls)
		w := newPoolMarket(t, limited, "min_depth: 2500", "{sources: [dex:USDC]}")
		w.Interval = 10 * time.Minute
		w.expect(t, "ACME-USD", "JSON-RPC error -32005")
		var failure interface{ Remedy() string }
		if !errors.As(errors.Join(w.errs...), &failure) || !strings.Contains(failure.Remedy(), "rate limiting") {
			t.Errorf("got %v, want a remedy that names the rate limit", w.errs)
		}
		for range 2 { // the pause grows until it is too long for a fetch to wait
			w.expect(t, "ACME-USD", "JSON-RPC error -32005")
		}
		w.expect(t, "ACME-USD", "repeated rejections")
		if got := calls.Load(); got != 12 {
			t.Errorf("got %d calls, want 4 in each of the first three fetches, and none in the fourth", got)
		}
	})
}

// Without the symbols, a node can't notice that the tokens are swapped.
func TestOnlyTheEVMsFailureMeansThatATokenHasNoSymbol(t *testing.T) {
	t.Parallel()
	const symbol, noError = "0x95d89b41", ""
	for fault, want := range map[rpcFault]string{
		{status: 200, code: -32000, message: "invalid jump destination"}:         noError,
		{status: 200, code: -32000, message: "invalid opcode: INVALID"}:          noError,
		{status: 400, code: -32603, message: "EVM error InvalidJump"}:            noError,
		{status: 200, code: -32000, message: "out of gas"}:                       "JSON-RPC error -32000",
		{status: 200, code: 3, message: "execution reverted: out of gas"}:        "JSON-RPC error 3",
		{status: 200, code: -32000, message: "execution aborted (timeout = 5s)"}: "JSON-RPC error -32000",
		{status: 400, code: 3, message: "Unknown block"}:                         "JSON-RPC error 3",
		{status: 200, code: -32015, message: "VM execution error"}:               "JSON-RPC error -32015",
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newPoolMarket(t, failing(symbol, fault, new(atomic.Int32)), "min_depth: 2500", "{sources: [dex:USDC]}")
			w.expect(t, "ACME-USD", cmp.Or(want, "1.00001816"))
		})
	}
}

// The pool keeps its liquidity while ACME falls from 2 to 0.02, so its depth falls from 5,025 USDC to 502.
func TestDepthInTheBaseTokenDoesNotStopAFallingPrice(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		minDepth string
		tick     int64
		want     string
	}{
		{"1250 ACME", 6932, "1.00001816"},
		{"1250 acme", -39122, "0.01000018605"},
		{"3000 ACME", 6932, "too thin: its depth is 2510 ACME"},
		{"2500 USDC", -39122, "too thin: its depth is 503 USDC"},
	} {
		synctest.Test(t, func(t *testing.T) {
			chain := pooltest.New()
			chain.Tick = c.tick
			newPoolMarket(t, chain, "min_depth: "+c.minDepth, "{sources: [dex:USDC]}").expect(t, "ACME-USD", c.want)
		})
	}
}
