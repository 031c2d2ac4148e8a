package evmrpc

import (
	"context"
	"net/http"
	"time"

	"github.com/ethereum/go-ethereum/rpc"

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

// Dial returns a connection whose responses are limited in size. The timeout applies to each call, unless it is 0.
func Dial(ctx context.Context, url string, timeout time.Duration) (*rpc.Client, error) {
	return rpc.DialOptions(ctx, url, rpc.WithHTTPClient(newHTTPClient(timeout)))
}

func newHTTPClient(timeout time.Duration) *http.Client {
	next := http.DefaultTransport
	if standard, ok := next.(*http.Transport); ok {
		own := standard.Clone()
		own.MaxIdleConns = maxIdleConnections
		own.MaxIdleConnsPerHost = maxIdleConnections
		next = transport.Renewing(own, connectionLifetime)
	}
	return &http.Client{Timeout: timeout, Transport: boundedTransport{next}}
}

// boundedTransport limits response bodies to maxResponse.
type boundedTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t boundedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	response.Body = http.MaxBytesReader(nil, response.Body, maxResponse)
	return response, nil
}
