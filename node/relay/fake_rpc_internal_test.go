package relay

import (
	"context"
	"encoding/json"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rpc"
	"golang.org/x/time/rate"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/evmrpc"
)

const (
	apiKey  = "0123456789abcdef"
	testURL = "http://rpc.test/v3/" + apiKey

	sendMethod    = "eth_sendRawTransaction"
	receiptMethod = "eth_getTransactionReceipt"
)

// call is a JSON-RPC request.
type call struct {
	ID     json.RawMessage
	Method string
	Params []json.RawMessage

	ctx   context.Context
	world *world
}

// rpcResponse is a JSON-RPC response or, if status is set, a raw HTTP response.
type rpcResponse struct {
	Result json.RawMessage `json:"result,omitempty"`
	Error  *rpcError       `json:"error,omitempty"`

	status     int
	body       string
	retryAfter string
}

type rpcError struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    any    `json:"data,omitempty"`
}

// pass forwards the call and returns the chain's response.
func (c *call) pass() rpcResponse {
	params := make([]any, len(c.Params))
	for i, param := range c.Params {
		params[i] = param
	}
	var a rpcResponse
	var err error
	c.world.backend.outside(func() { err = c.world.backend.raw.Call(&a.Result, c.Method, params...) })
	if rejected, ok := errors.AsType[rpc.Error](err); ok {
		a.Error = &rpcError{Code: rejected.ErrorCode(), Message: rejected.Error()}
	}
	if detailed, ok := errors.AsType[rpc.DataError](err); ok {
		a.Error.Data = detailed.ErrorData()
	}
	return a
}

// tx returns the transaction that the call sends, or nil.
func (c *call) tx() *types.Transaction {
	var raw hexutil.Bytes
	tx := new(types.Transaction)
	if c.Method != sendMethod || json.Unmarshal(c.Params[0], &raw) != nil || tx.UnmarshalBinary(raw) != nil {
		return nil
	}
	return tx
}

func result(value any) rpcResponse {
	encoded, _ := json.Marshal(value)
	return rpcResponse{Result: encoded}
}

// rpcHandler decides how the fake RPC responds to a call.
type rpcHandler func(*call) rpcResponse

func passThrough(c *call) rpcResponse { return c.pass() }

// on applies a fault to one method, and forwards all other calls.
func on(method string, fault rpcHandler) rpcHandler {
	return func(c *call) rpcResponse {
		if c.Method == method {
			return fault(c)
		}
		return c.pass()
	}
}

func reject(message string) rpcHandler {
	return func(*call) rpcResponse { return rpcResponse{Error: &rpcError{Code: -32000, Message: message}} }
}

func respond(status int, body string) rpcHandler {
	return func(*call) rpcResponse { return rpcResponse{status: status, body: body} }
}

// lose acknowledges a transaction without forwarding it.
func lose(c *call) rpcResponse { return result(c.tx().Hash()) }

func slow(d time.Duration) rpcHandler {
	return func(c *call) rpcResponse {
		global.Wait(c.ctx, d)
		return c.pass()
	}
}

// rateLimited rejects the requests that exceed a number per second.
func rateLimited(perSecond int, next rpcHandler) rpcHandler {
	limiter := rate.NewLimiter(rate.Limit(perSecond), perSecond)
	return func(c *call) rpcResponse {
		if !limiter.Allow() {
			return respond(http.StatusTooManyRequests, "")(c)
		}
		return next(c)
	}
}

// providerPool is the mempool of a provider's node. While holding is set, the node accepts transactions that it will
// never forward. As in Geth, only one with 10% higher fees replaces them.
type providerPool struct {
	holding atomic.Bool
	held    atomic.Pointer[types.Transaction]
}

func (p *providerPool) send(c *call) rpcResponse {
	tx := c.tx()
	if old := p.held.Load(); old != nil && old.Nonce() == tx.Nonce() {
		isRaised := func(fee, old *big.Int) bool { return fee.Cmp(old) > 0 && 10*fee.Int64() >= 11*old.Int64() }
		if old.Hash() == tx.Hash() {
			return reject("already known")(c)
		}
		if !isRaised(tx.GasTipCap(), old.GasTipCap()) || !isRaised(tx.GasFeeCap(), old.GasFeeCap()) {
			return reject("replacement transaction underpriced")(c)
		}
	}
	if p.holding.Load() {
		p.held.Store(tx)
		return lose(c)
	}
	return c.pass()
}

// fakeRPC is a proxy between a client and the chain. Like many providers, it doesn't support batch requests.
type fakeRPC struct {
	world *world

	mu      sync.Mutex
	handler rpcHandler
	calls   []*call
}

func (w *world) newRPC() *fakeRPC { return &fakeRPC{world: w, handler: passThrough} }

func (f *fakeRPC) dial() *ethclient.Client {
	throughFake := rpc.WithHTTPClient(&http.Client{Transport: f})
	connection, err := rpc.DialOptions(f.world.t.Context(), testURL, throughFake)
	f.world.check(err)
	return ethclient.NewClient(connection)
}

// connection returns a connection like the one that a relay dials.
func (f *fakeRPC) connection() evmrpc.Connection {
	return evmrpc.Over(&http.Client{Transport: f}, testURL)
}

func (f *fakeRPC) set(h rpcHandler) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.handler = h
}

// received returns the calls to a method so far.
func (f *fakeRPC) received(method string) []*call {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.calls), func(c *call) bool { return c.Method != method })
}

// requests returns the number of calls so far.
func (f *fakeRPC) requests() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.calls)
}

// sent returns all transactions so far, including rejected ones.
func (f *fakeRPC) sent() (all []*types.Transaction) {
	for _, c := range f.received(sendMethod) {
		all = append(all, c.tx())
	}
	return all
}

func (f *fakeRPC) RoundTrip(request *http.Request) (*http.Response, error) {
	c := &call{ctx: request.Context(), world: f.world}
	if err := json.NewDecoder(request.Body).Decode(c); err != nil {
		return nil, err
	}
	f.mu.Lock()
	f.calls = append(f.calls, c)
	handle := f.handler
	f.mu.Unlock()
	a := handle(c)
	if err := c.ctx.Err(); err != nil {
		return nil, err
	}
	response := httptest.NewRecorder()
	if a.status != 0 {
		response.Header().Set("Retry-After", a.retryAfter)
		response.WriteHeader(a.status)
		_, _ = response.WriteString(a.body)
		return response.Result(), nil
	}
	err := json.NewEncoder(response).Encode(struct {
		rpcResponse
		ID json.RawMessage `json:"id"`
	}{a, c.ID})
	return response.Result(), err
}
