package evmrpc_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/evmrpc"
)

// responding returns a client whose server has the same response for every call.
func responding(status int, body string) *evmrpc.Client {
	return evmrpc.New(evmrpc.Post(func(context.Context, []byte) (int, []byte, error) {
		return status, []byte(body), nil
	}))
}

func TestJSONRPCErrorMeansTheSameUnderAnyStatus(t *testing.T) {
	t.Parallel()
	reason, hash := `"0x08c379a0`+strings.Repeat("0", 3*64)+`"`, `"0x`+strings.Repeat("1", 64)+`"`
	for _, c := range []struct {
		want          evmrpc.Kind
		code          int
		message, data string
	}{
		{evmrpc.Reverted, 3, "execution reverted", `"0x"`},                            // Geth, Erigon, Reth, anvil
		{evmrpc.Reverted, -32000, "execution reverted", `null`},                       // older Geth and Erigon
		{evmrpc.Reverted, -32000, "Execution reverted", reason},                       // Besu
		{evmrpc.Reverted, -32015, "VM execution error", `"revert"`},                   // Nethermind
		{evmrpc.Reverted, -32015, "VM execution error", `"Reverted 0x12345678"`},      // Nethermind
		{evmrpc.Reverted, 3, "execution reverted: rate limit, unknown block", reason}, // the contract's own words
		{evmrpc.Reverted, 3, "OLD", reason},

		{evmrpc.Halted, -32000, "invalid jump destination", `null`},
		{evmrpc.Halted, -32000, "invalid opcode: INVALID", `null`},
		{evmrpc.Halted, -32000, "stack underflow (0 <=> 1)", `null`},
		{evmrpc.Halted, -32603, "EVM error InvalidJump", `null`},
		{evmrpc.Halted, -32003, "EVM error: InvalidFEOpcode", `null`},
		{evmrpc.Halted, -32003, "EVM error: OpcodeNotFound", `null`},
		{evmrpc.Halted, -32015, "VM execution error", `"BadInstruction"`},
		{evmrpc.Halted, -32015, "VM execution error.", `"Bad jump destination 2"`},

		{evmrpc.TooLarge, -32000, "out of gas", `null`},
		{evmrpc.TooLarge, -32603, "EVM error OutOfGas", `null`},
		{evmrpc.TooLarge, 3, "execution reverted: out of gas", `null`},
		{evmrpc.TooLarge, -32005, "Transaction gas limit exceeds block gas limit", `null`},
		{evmrpc.TooLarge, -32003, "response too large", `null`},
		{evmrpc.TooLarge, -32008, "Response is too big", `null`},
		{evmrpc.TooLarge, -32010, "The batch request was too large", `null`},
		{evmrpc.TooLarge, -32602, "Response size exceeded", `null`},
		{evmrpc.TooLarge, -32005, "Number of requests exceeds max batch size", `null`},

		{evmrpc.MissingBlock, 3, "Unknown block", `null`},
		{evmrpc.MissingBlock, 3, "Unknown block", `"0x1a2b3c4d"`},
		{evmrpc.MissingBlock, 26, "Unknown block", `null`},
		{evmrpc.MissingBlock, -32000, "header not found", `null`},
		{evmrpc.MissingBlock, -32000, "4294967295 could not be found", `null`},
		{evmrpc.MissingBlock, -32019, "block is out of range", `null`},
		{evmrpc.MissingBlock, -32602, "BlockOutOfRangeError: block height is 5 but requested was 6", `null`},
		{evmrpc.MissingBlock, -32000, "cannot query unfinalized data", `null`},

		{evmrpc.RateLimited, -32005, "no", `null`},
		{evmrpc.RateLimited, 429, "no", `null`},
		{evmrpc.RateLimited, 3, "over rate limit", `null`},
		{evmrpc.RateLimited, -32005, "rate limit exceeded for this bucket size", `null`},

		{evmrpc.TimedOut, -32000, "execution aborted (timeout = 5s)", `null`},
		{evmrpc.TimedOut, 3, "execution reverted: request timed out", `null`},

		{evmrpc.Unknown, 3, "internal error", `null`},
		{evmrpc.Unknown, -32000, "queue size exceeded", `null`},
		{evmrpc.Unknown, -32000, "backlog too large", `null`},
		{evmrpc.Unknown, 3, "no state", hash},
		{evmrpc.Unknown, -32015, "VM execution error", `null`},
		{evmrpc.Unknown, -32601, "method not found", `null`},
	} {
		body := fmt.Sprintf(`{"id":1,"error":{"code":%d,"message":%q,"data":%s}}`, c.code, c.message, c.data)
		for _, status := range []int{http.StatusOK, http.StatusBadRequest, http.StatusServiceUnavailable} {
			_, err := responding(status, body).ChainID(t.Context())
			if got, found := evmrpc.KindOf(err), evmrpc.ErrorOf(err); got != c.want || found == nil || found.Code != c.code {
				t.Errorf("%s with status %d: got kind %d and the error %#v, want kind %d", body, status, got, found, c.want)
			}
		}
	}
}

func TestOtherResponsesNeverBlameTheContract(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		want   evmrpc.Kind
		status int
		body   string
	}{
		{evmrpc.Unknown, http.StatusBadGateway, "<style>all: revert; font-size: 1em"},
		{evmrpc.Unknown, http.StatusServiceUnavailable, "We are reverting a deployment"},
		{evmrpc.Unknown, http.StatusBadRequest, `{"error": "invalid opcode"}`},
		{evmrpc.Unknown, http.StatusOK, "reverted"},
		{evmrpc.RateLimited, http.StatusTooManyRequests, ""},
		{evmrpc.RateLimited, http.StatusForbidden, "rate limit exceeded"},
		{evmrpc.TooLarge, http.StatusRequestEntityTooLarge, "<html>"},
		{evmrpc.TimedOut, http.StatusGatewayTimeout, "<html>"},
	} {
		_, err := responding(c.status, c.body).ChainID(t.Context())
		if got := evmrpc.KindOf(err); err == nil || got != c.want || evmrpc.ErrorOf(err) != nil {
			t.Errorf("%q with status %d: got kind %d for %#v, want kind %d and no JSON-RPC error",
				c.body, c.status, got, err, c.want)
		}
	}
}

func TestResultMayComeWithANullError(t *testing.T) {
	t.Parallel()
	if id, err := responding(http.StatusOK, `{"result":"0x5","error":null}`).ChainID(t.Context()); fmt.Sprint(id) != "5" {
		t.Errorf("got chain %v and the error %v, want chain 5", id, err)
	}
}
