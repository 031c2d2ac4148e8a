package relay

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/skip"
)

// readingOnlyData imitates GoQuorum and Viction, which ignore a call's "input".
func readingOnlyData(c *call) rpcResponse {
	if c.Method == "eth_call" || c.Method == "eth_estimateGas" {
		var message map[string]any
		_ = json.Unmarshal(c.Params[0], &message)
		delete(message, "input")
		c.Params[0] = result(message).Result
	}
	return c.pass()
}

// withOnlyUsedFields returns blocks and receipts that have none of go-ethereum's other fields, or have them in
// another format. It also writes their numbers with a leading zero.
func withOnlyUsedFields(c *call) rpcResponse {
	used := map[string][]string{
		"eth_getBlockByNumber":      {"number", "timestamp", "gasLimit", "gasUsed", "baseFeePerGas"},
		"eth_getTransactionReceipt": {"status", "gasUsed", "blockNumber", "effectiveGasPrice"},
	}[c.Method]
	response := c.pass()
	var whole map[string]any
	if used == nil || json.Unmarshal(response.Result, &whole) != nil || whole == nil {
		return response
	}
	reduced := map[string]any{"nonce": "0x0", "miner": "xdc00", "logsBloom": "0x", "type": "custom"}
	for _, name := range used {
		text, _ := whole[name].(string)
		reduced[name] = strings.Replace(text, "0x", "0x0", 1)
	}
	return result(reduced)
}

// behindLoadBalancer rejects the reads at a block during the second after the first of them.
func behindLoadBalancer(message string) rpcHandler {
	var firstRead sync.Map
	return func(c *call) rpcResponse {
		isRead := c.Method == "eth_call" || c.Method == "eth_getBalance" || c.Method == "eth_getTransactionCount"
		if !isRead || string(c.Params[1]) == `"latest"` {
			return c.pass()
		}
		first, _ := firstRead.LoadOrStore(string(c.Params[1]), time.Now())
		if at, _ := first.(time.Time); time.Since(at) < time.Second {
			return reject(message)(c)
		}
		return c.pass()
	}
}

func TestRelayWorksWithOtherServersThanGoEthereum(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	for name, server := range map[string]rpcHandler{
		"reads only data":  readingOnlyData,
		"has other fields": withOnlyUsedFields,
		"lags":             behindLoadBalancer("cannot query unfinalized data"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithRPC(server)
				w.wait(settle)
				w.deliver("3000", r)
				w.wait(settle)
				w.expect("with this server", "3000.00", 1)
				r.expectReady("with this server")
				r.expectNoWarning()
				if got, want := r.gauge("spent"), w.feesPaid(); got != want {
					w.t.Errorf("counted %g, want the receipt's %g", got, want)
				}
			})
		})
	}
}

func TestLargeReadIsSplitWhateverTheRejectionSays(t *testing.T) {
	t.Parallel()
	limited := on("eth_call", func(c *call) rpcResponse {
		if len(c.Params[0]) > 4000 { // about 20 pairs
			return reject("E1042")(c)
		}
		return c.pass()
	})
	with(t, func(w *world) {
		r := w.startWithRPC(limited, pairs(51))
		w.wait(settle)
		r.give(w.rows(3000, r.Pairs[50:])...)
		w.wait(time.Minute)
		if seen := r.snapshot().seen; len(seen) == 0 || seen[49].Price != nil || seen[50].Price == nil {
			w.t.Errorf("want a price seen for the last pair only; failing checks: %v\n%s", r.Ready(), r.log)
		}
	})
}
