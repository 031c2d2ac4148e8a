package relay

import (
	"encoding/json"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/relay/internal/providers"
)

// hang responds only after the relay has given up.
func hang(c *call) rpcResponse {
	global.Wait(c.ctx, providers.CallTimeout)
	return respond(http.StatusGatewayTimeout, "")(c)
}

// afterBlock applies a fault to all requests but those for the chain ID and the latest block.
func afterBlock(fault rpcHandler) rpcHandler {
	return func(c *call) rpcResponse {
		if c.Method == "eth_chainId" || c.Method == "eth_getBlockByNumber" {
			return c.pass()
		}
		return fault(c)
	}
}

// inflated adds to a number in each block.
func inflated(field string, by uint64) rpcHandler {
	return on("eth_getBlockByNumber", func(c *call) rpcResponse {
		var block map[string]any
		response := c.pass()
		if json.Unmarshal(response.Result, &block) != nil || block == nil {
			return response
		}
		text, _ := block[field].(string)
		block[field] = hexutil.Uint64(hexutil.MustDecodeUint64(text) + by)
		return result(block)
	})
}

// oldState has the latest blocks, but serves each eth_call from the current one, as a faulty cache does.
func oldState(w *world) rpcHandler {
	block := result(hexutil.Big(*w.head().Number)).Result
	return on("eth_call", func(c *call) rpcResponse {
		c.Params[1] = block
		return c.pass()
	})
}

func withoutReceipts(next rpcHandler) rpcHandler {
	return func(c *call) rpcResponse {
		if c.Method == receiptMethod {
			return result(nil)
		}
		return next(c)
	}
}

// inventReceipts loses each transaction, and reports that it succeeded.
func inventReceipts(c *call) rpcResponse {
	if c.Method == receiptMethod {
		return result(map[string]string{"status": "0x1", "gasUsed": "0xc350", "blockNumber": "0x1"})
	}
	return on(sendMethod, lose)(c)
}

func forwardLate(c *call) rpcResponse {
	go func() {
		if global.Wait(c.world.t.Context(), 7*time.Second) {
			c.pass()
		}
	}()
	return lose(c)
}

// at is a node whose latest block is not the chain's, and that passes no transaction on.
func at(latest func() uint64) rpcHandler {
	return func(c *call) rpcResponse {
		if i := slices.IndexFunc(c.Params, func(p json.RawMessage) bool { return string(p) == `"latest"` }); i >= 0 {
			c.Params[i] = result(hexutil.Uint64(latest())).Result
		}
		return on(sendMethod, lose)(c)
	}
}

func nonceOffBy(offset int64) rpcHandler {
	return on("eth_getTransactionCount", func(c *call) rpcResponse {
		var nonce hexutil.Uint64
		_ = json.Unmarshal(c.pass().Result, &nonce)
		return result(hexutil.Uint64(max(int64(nonce)+offset, 0)))
	})
}

// everyOther applies a fault to every other request.
func everyOther(fault rpcHandler) rpcHandler {
	var requests atomic.Int64
	return func(c *call) rpcResponse {
		if requests.Add(1)%2 == 0 {
			return fault(c)
		}
		return c.pass()
	}
}

// refuse responds as if the contract had reverted with one of its errors.
func refuse(name string) rpcHandler {
	data := hexutil.Encode(crypto.Keccak256([]byte(name + "()"))[:4])
	return func(*call) rpcResponse {
		return rpcResponse{Error: &rpcError{Code: 3, Message: "execution reverted", Data: data}}
	}
}

var otherChain = on("eth_chainId", returning("0x5"))

// providerFaultCase is one way in which a provider can be bad.
type providerFaultCase struct {
	name  string
	start func(*world) rpcHandler
	facts string // what the chain check says; empty if the fault does no harm
}

func providerFaults() []providerFaultCase {
	always := func(fault rpcHandler) func(*world) rpcHandler { return func(*world) rpcHandler { return fault } }
	unknownBlock := func(*call) rpcResponse { return rpcResponse{Error: &rpcError{Code: 3, Message: "Unknown block"}} }
	stalled := func(w *world) rpcHandler {
		block := w.head().Number.Uint64()
		return at(func() uint64 { return block })
	}
	behind := func(blocks uint64) func(*world) rpcHandler {
		return func(w *world) rpcHandler { return at(func() uint64 { return w.head().Number.Uint64() - blocks }) }
	}
	frozenNonce := func(w *world) rpcHandler {
		return on("eth_getTransactionCount", returning(hexutil.Uint64(w.paid())))
	}
	return []providerFaultCase{
		{"down", always(respond(http.StatusBadGateway, "<html>")), "502"},
		{"key revoked", always(respond(http.StatusUnauthorized, "unknown key "+apiKey)), "401"},
		{"garbage", always(afterBlock(returning([]int{1}))), "cannot unmarshal"},
		{"other chain", always(otherChain), "chain 5"},
		{"flaky", always(everyOther(respond(http.StatusBadGateway, ""))), "502"},
		{"rate limit", always(on("eth_call", respond(http.StatusTooManyRequests, ""))), "429"},

		{"hangs", always(hang), " "},
		{"hangs on reads", always(on("eth_getBalance", hang)), " "},
		{"hangs on fees", always(on("eth_feeHistory", hang)), " "},
		{"hangs on pushes", always(on(sendMethod, hang)), " "},
		{"slow", always(slow(4 * time.Second)), "slowly"},
		{"slow after the block", always(afterBlock(slow(4 * time.Second))), "slowly"},
		{"only just in time", always(slow(450 * time.Millisecond)), ""},

		{"cannot read", always(on("eth_call", reject("internal error"))), "internal error"},
		{"cannot push", always(on(sendMethod, reject("read-only plan"))), "read-only plan"},
		{"loses pushes", always(on(sendMethod, lose)), "mined in time"},
		{"says every bid is too low", always(on(sendMethod, reject("transaction underpriced"))), "underpriced"},
		{"says every nonce is used", always(on(sendMethod, reject("nonce too low"))), "nonce too low"},
		{"code 3", always(on("eth_estimateGas", unknownBlock)), "Unknown block"},
		{"says every push reverts", always(on("eth_estimateGas", reject("execution reverted"))), "reverted"},
		{"says no price is new", always(on("eth_estimateGas", refuse("NothingNew"))), "mined in time"},

		{"stalled", stalled, "at block"},
		{"a block behind", behind(1), "mined in time"},
		{"three blocks behind", behind(3), "mined in time"},
		{"no balance", always(on("eth_getBalance", returning("0x0"))), "balance is 0"},
		{"no nonce", always(on("eth_getTransactionCount", returning("0x0"))), "nonce is 0"},
		{"frozen nonce", frozenNonce, "nonce"},
		{"nonce too low", always(nonceOffBy(-1)), "nonce"},
		{"nonce too high", always(nonceOffBy(1)), "nonce"},
		{"base fee too high", always(on("eth_getBlockByNumber", withField("baseFeePerGas", "0xffffffffff"))), "gas costs"},

		{"time ahead", always(inflated("timestamp", 120)), "mined in time"},
		{"later block", always(inflated("number", 1000)), "not found"},
		{"old state", oldState, "older prices"},
		{"base fee near the limit", always(on("eth_getBlockByNumber", withField("baseFeePerGas", "0xa3e9ab800"))), "fees over"},
		{"base fee too low", always(on("eth_getBlockByNumber", withField("baseFeePerGas", "0x1"))), ""},
		{"tip too high", always(on("eth_maxPriorityFeePerGas", returning(hexutil.Uint64(30*gwei)))), "fees over"},
		{"low gas estimate", always(on("eth_estimateGas", returning("0x9c40"))), ""},
		{"huge gas estimate", always(on("eth_estimateGas", returning("0xe4e1c0"))), "gas limit too high"},
		{"nonce of Flashbots Protect", always(on("eth_getTransactionCount", returning(hexutil.Uint64(1e9+1)))), "nonce"},
		{"invents receipts", always(inventReceipts), "mined in time"},
		{"no receipts", always(withoutReceipts(passThrough)), ""},
		{"nonce too high, no receipts", always(withoutReceipts(nonceOffBy(1))), "nonce"},
		{"old state, no receipts", func(w *world) rpcHandler { return withoutReceipts(oldState(w)) }, "older prices"},
		{"false data fee", always(withReceiptFields(map[string]any{"l1Fee": "0xde0b6b3a7640000"})), ""},
		{"forwards late", always(on(sendMethod, forwardLate)), "mined in time"},
	}
}
