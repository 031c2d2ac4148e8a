package evmrpc

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/transport"
)

const (
	// connectionLifetime bounds how long the relay stays with a retired server that still responds.
	connectionLifetime = time.Minute
	// maxIdleConnections is large enough to keep a connection open for each of a poll's concurrent calls.
	maxIdleConnections = 128
	// maxResponse limits the size of an RPC response, in bytes. The largest expected response is a block
	// with its transaction hashes.
	maxResponse = 8 << 20
)

// Dial returns a connection to an HTTP or HTTPS URL. It limits the size of each response, and the duration of each call
// unless timeout is 0. The connection doesn't need to be closed.
func Dial(url string, timeout time.Duration) (Connection, error) {
	if _, err := input.HTTPURL(url); err != nil {
		return nil, err
	}
	return Over(newHTTPClient(timeout, MayHaveKey(url)), url), nil
}

// MayHaveKey reports whether a URL has a path or a query, which is where providers put an API key of any form.
func MayHaveKey(url string) bool {
	return strings.Count(strings.TrimRight(url, "/"), "/") > len("//") || strings.Contains(url, "?")
}

// Over returns a connection that sends its requests to url through client. It honors Retry-After.
func Over(client *http.Client, url string) Connection {
	return &endpoint{client: client, url: url, holds: holds{until: map[string]time.Time{}}}
}

type endpoint struct {
	client *http.Client
	url    string
	holds  holds
}

// CallContext implements Connection.
func (e *endpoint) CallContext(ctx context.Context, result any, method string, params ...any) error {
	if err := e.holds.check(method); err != nil {
		return err
	}
	return Post(func(ctx context.Context, body []byte) (int, []byte, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url, bytes.NewReader(body))
		if err != nil {
			return 0, nil, err
		}
		request.Header.Set("Accept", "application/json")
		request.Header.Set("Content-Type", "application/json")
		response, err := e.client.Do(request)
		if err != nil {
			return 0, nil, err
		}
		defer response.Body.Close()
		e.holds.note(method, response)
		content, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, maxResponse))
		return response.StatusCode, content, err
	}).CallContext(ctx, result, method, params...)
}

func newHTTPClient(timeout time.Duration, hasSecret bool) *http.Client {
	next := http.DefaultTransport
	if standard, ok := next.(*http.Transport); ok {
		own := standard.Clone()
		own.MaxIdleConns = maxIdleConnections
		own.MaxIdleConnsPerHost = maxIdleConnections
		next = transport.Renewing(transport.Guard(own, hasSecret), connectionLifetime)
	}
	return &http.Client{Timeout: timeout, Transport: next}
}
