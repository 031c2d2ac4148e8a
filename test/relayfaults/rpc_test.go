//go:build slow

package relayfaults_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
)

const maxBody = 16 << 20

// request is a JSON-RPC request.
type request struct {
	Version string            `json:"jsonrpc"`
	ID      json.RawMessage   `json:"id"`
	Method  string            `json:"method"`
	Params  []json.RawMessage `json:"params,omitempty"`
}

// rpcResponse is a JSON-RPC response.
type rpcResponse struct {
	Version string          `json:"jsonrpc"`
	ID      json.RawMessage `json:"id"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *rpcError       `json:"error,omitempty"`
}

type rpcError struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    any    `json:"data,omitempty"`
}

// call is a request on its way from a relay to the chain.
type call struct {
	request
	ctx   context.Context
	trial *trial
	tx    *types.Transaction // nil unless the request sends one
}

// startRPC starts the proxy between the relay and its chain, and returns its URL.
func (tr *trial) startRPC() string {
	server := httptest.NewServer(http.HandlerFunc(tr.serveRPC))
	tr.t.Cleanup(server.Close)
	return server.URL
}

func (tr *trial) serveRPC(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody))
	if err != nil {
		return // the relay disconnected
	}
	if tr.faultActive.Load() && tr.gateway != nil {
		tr.injections.Add(1)
		tr.gateway(w, r)
		return
	}
	isBatch := bytes.HasPrefix(body, []byte("["))
	if !isBatch {
		body = []byte("[" + string(body) + "]")
	}
	var requests []request
	if err := json.Unmarshal(body, &requests); err != nil {
		tr.t.Errorf("the relay sent invalid JSON-RPC: %v", err)
		return
	}
	responses := make([]rpcResponse, len(requests))
	var handlers sync.WaitGroup
	for i, request := range requests {
		handlers.Go(func() { responses[i] = tr.handleRequest(r.Context(), request) })
	}
	handlers.Wait()
	w.Header().Set("Content-Type", "application/json")
	if isBatch {
		_ = json.NewEncoder(w).Encode(responses)
		return
	}
	_ = json.NewEncoder(w).Encode(responses[0])
}

func (tr *trial) handleRequest(ctx context.Context, r request) rpcResponse {
	c := &call{request: r, ctx: ctx, trial: tr}
	if r.Method == "eth_sendRawTransaction" {
		var raw hexutil.Bytes
		c.readParameter(0, &raw)
		c.tx = new(types.Transaction)
		if err := c.tx.UnmarshalBinary(raw); err != nil {
			tr.t.Errorf("the relay sent an invalid transaction: %v", err)
			return c.pass()
		}
	}
	respond := (*call).pass
	if tr.faultActive.Load() && tr.rpc != nil {
		respond = tr.rpc
	}
	a := respond(c)
	if c.tx != nil {
		tr.offers.add(c.tx, a)
	}
	a.Version = r.Version
	a.ID = r.ID
	return a
}

func (c *call) readParameter(index int, value any) {
	if err := json.Unmarshal(c.Params[index], value); err != nil {
		c.trial.t.Errorf("parameter %d of %s: %v", index, c.Method, err)
	}
}

// pass forwards the call and returns the chain's response. The chain gets the request even if the relay stops
// waiting.
func (c *call) pass() rpcResponse {
	a, err := post(context.WithoutCancel(c.ctx), c.trial.chain.url, c.request)
	if err != nil {
		c.trial.t.Errorf("forward %s to the chain: %v", c.Method, err)
	}
	return a
}

func post(ctx context.Context, url string, r request) (a rpcResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, longestWait)
	defer cancel()
	posting, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(encode(r)))
	if err != nil {
		return rpcResponse{}, err
	}
	posting.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(posting)
	if err != nil {
		return rpcResponse{}, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&a)
	return a, err
}

// reject returns an injected error.
func (c *call) reject(code int, message string) rpcResponse {
	c.trial.injections.Add(1)
	return rpcResponse{Error: &rpcError{Code: code, Message: message}}
}

// fakeResult returns an injected result.
func (c *call) fakeResult(result any) rpcResponse {
	c.trial.injections.Add(1)
	return rpcResponse{Result: encode(result)}
}

func encode(value any) json.RawMessage {
	encoded, _ := json.Marshal(value) // every value in these tests is encodable
	return encoded
}
