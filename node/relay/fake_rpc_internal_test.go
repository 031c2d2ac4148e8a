package relay

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/gossip-price/gossip-price/global"
)

const (
	apiKey  = "0123456789abcdef"
	testURL = "http://rpc.test/v3/" + apiKey

	sendMethod = "eth_sendRawTransaction"
)

// call is a JSON-RPC request.
type call struct {
	ID     json.RawMessage
	Method string
	Params []json.RawMessage

	ctx     context.Context
	backend *backend
}

// answer is a JSON-RPC response or, with a status, any response of HTTP.
type answer struct {
	Result json.RawMessage `json:"result,omitempty"`
	Error  *rpcError       `json:"error,omitempty"`

	status int
	body   string
}

type rpcError struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    any    `json:"data,omitempty"`
}

// pass returns the chain's answer.
func (c *call) pass() answer {
	params := make([]any, len(c.Params))
	for i, param := range c.Params {
		params[i] = param
	}
	var a answer
	var err error
	c.backend.outside(func() { err = c.backend.raw.Call(&a.Result, c.Method, params...) })
	if refused, ok := errors.AsType[rpc.Error](err); ok {
		a.Error = &rpcError{Code: refused.ErrorCode(), Message: refused.Error()}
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

func result(value any) answer {
	encoded, _ := json.Marshal(value)
	return answer{Result: encoded}
}

// weather is how an RPC treats calls.
type weather func(*call) answer

func fine(c *call) answer { return c.pass() }

// on has a weather for one method, and passes all others.
func on(method string, bad weather) weather {
	return func(c *call) answer {
		if c.Method == method {
			return bad(c)
		}
		return c.pass()
	}
}

func refuse(message string) weather {
	return func(*call) answer { return answer{Error: &rpcError{Code: -32000, Message: message}} }
}

func respond(status int, body string) weather {
	return func(*call) answer { return answer{status: status, body: body} }
}

// lose takes a transaction, and does not pass it on.
func lose(c *call) answer { return result(c.tx().Hash()) }

func slow(d time.Duration) weather {
	return func(c *call) answer {
		global.Wait(c.ctx, d)
		return c.pass()
	}
}

// fakeRPC stands between a client and the chain. It takes no batches of calls, as many providers don't.
type fakeRPC struct {
	world *world

	mu      sync.Mutex
	weather weather
	calls   []*call
}

func (w *world) newRPC() *fakeRPC { return &fakeRPC{world: w, weather: fine} }

func (f *fakeRPC) dial() *ethclient.Client {
	throughFake := rpc.WithHTTPClient(&http.Client{Transport: f})
	connection, err := rpc.DialOptions(f.world.t.Context(), testURL, throughFake)
	f.world.check(err)
	return ethclient.NewClient(connection)
}

func (f *fakeRPC) set(w weather) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.weather = w
}

// received returns the calls of a method so far.
func (f *fakeRPC) received(method string) []*call {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.calls), func(c *call) bool { return c.Method != method })
}

// sent returns all transactions so far, also those that were refused.
func (f *fakeRPC) sent() (all []*types.Transaction) {
	for _, c := range f.received(sendMethod) {
		all = append(all, c.tx())
	}
	return all
}

func (f *fakeRPC) RoundTrip(request *http.Request) (*http.Response, error) {
	c := &call{ctx: request.Context(), backend: f.world.backend}
	if err := json.NewDecoder(request.Body).Decode(c); err != nil {
		return nil, err
	}
	f.mu.Lock()
	f.calls = append(f.calls, c)
	treat := f.weather
	f.mu.Unlock()
	a := treat(c)
	if err := c.ctx.Err(); err != nil {
		return nil, err
	}
	response := httptest.NewRecorder()
	if a.status != 0 {
		response.WriteHeader(a.status)
		_, _ = response.WriteString(a.body)
		return response.Result(), nil
	}
	err := json.NewEncoder(response).Encode(struct {
		answer
		ID json.RawMessage `json:"id"`
	}{a, c.ID})
	return response.Result(), err
}
