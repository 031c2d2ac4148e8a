// Package nodehttp has what the two HTTP clients of a node's API share, api.Client and client.Client: how they
// connect, how they limit a response, and how they explain a failure.
package nodehttp

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"syscall"
	"time"
)

// ErrTooLarge is returned by ReadBody.
var ErrTooLarge = errors.New("too large")

// ReadBody reads a body of at most limit bytes.
func ReadBody(body io.Reader, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(body, int64(limit)+1))
	if err != nil {
		return nil, err
	} else if len(data) > limit {
		return nil, ErrTooLarge
	}
	return data, nil
}

// Explain converts a transport error to a message that suggests a fix. node is the node's URL without a password,
// and timeout is the request's time limit.
func Explain(err error, node string, timeout time.Duration) error {
	network, isNetwork := errors.AsType[net.Error](err)
	if wrapper, ok := errors.AsType[*url.Error](err); ok {
		err = wrapper.Err // the message already includes the URL
	}
	switch {
	case isMissingPort(node):
		return fmt.Errorf("cannot reach a node at %s: %w; the URL has no port (nodes use 9000 by default)", node, err)
	case errors.Is(err, syscall.ECONNREFUSED):
		err = syscall.ECONNREFUSED
	case isNetwork && network.Timeout():
		return fmt.Errorf("the node at %s did not respond within %s; check its log", node, timeout)
	}
	return fmt.Errorf("cannot reach a node at %s: %w; start the node or check the URL", node, err)
}

// isMissingPort reports whether a URL implicitly uses port 80, which is correct only behind a proxy.
func isMissingPort(node string) bool {
	u, err := url.Parse(node)
	return err == nil && u.Scheme == "http" && u.Port() == ""
}
