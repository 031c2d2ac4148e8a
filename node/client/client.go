package client

import (
	"context"
	"errors"
	"iter"
	"time"
)

// Client reads prices from one node or mirror, and verifies every price that it returns. Only [Client.Stream] retries
// failed requests. A Client is safe for concurrent use, and doesn't need to be closed.
type Client struct {
	node     endpoint
	verifier Verifier
}

// New returns a client for the node or mirror at baseURL, such as "http://127.0.0.1:9000". The URL may have a path
// prefix. New doesn't contact the node.
func New(baseURL string, config Config) (*Client, error) {
	node, err := newEndpoint(baseURL, config)
	if err != nil {
		return nil, err
	}
	verifier, err := NewVerifier(config)
	if err != nil {
		return nil, err
	}
	return &Client{node: node, verifier: *verifier}, nil
}

// Latest returns the latest price of a pair, such as "ETH-USD".
func (c *Client) Latest(ctx context.Context, pair string) (Price, error) {
	if err := c.verifier.checkUsage(pair); err != nil {
		return Price{}, err
	}
	return c.latest(ctx, pair, c.node.HTTP.Timeout)
}

// latest is Latest with a time limit, which can only shorten the usual one.
func (c *Client) latest(ctx context.Context, pair string, timeout time.Duration) (Price, error) {
	node := c.node
	node.HTTP.Timeout = min(node.HTTP.Timeout, timeout)
	response, err := node.getObject(ctx, "prices/latest?pair="+pair, maxMessage)
	if err != nil {
		return Price{}, err
	}
	return c.verifier.verifyFresh(response["proof"], pair, response.is("halted", "true"))
}

// emitFunc passes an item to the caller's loop. It fails if the context is done, or the loop wants no more.
type emitFunc func(Price, error) error

var errLoopEnded = errors.New("the caller's loop has ended")

// sequence turns a function that emits items into an iterator. If the function fails, its error is the last item.
func sequence(ctx context.Context, produce func(emitFunc) error) iter.Seq2[Price, error] {
	return func(yield func(Price, error) bool) {
		err := produce(func(p Price, err error) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if !yield(p, err) {
				return errLoopEnded
			}
			return nil
		})
		if err != nil && !errors.Is(err, errLoopEnded) {
			yield(Price{}, err)
		}
	}
}
