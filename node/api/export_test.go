package api

import (
	"context"
	"net"
	"net/http"
)

// Over replaces the server's listener, so that tests can run it in virtual time.
func (s *Server) Over(l net.Listener) {
	_ = s.listener.Close()
	s.listener = l
}

// Handler returns the server's HTTP handler.
func (s *Server) Handler() http.Handler { return s.newHandler() }

// Paths returns the paths of all routes.
func (s *Server) Paths() (paths []string) {
	for _, r := range s.routes() {
		paths = append(paths, r.path)
	}
	return paths
}

// The server's limits.
const (
	ReadTimeout  = readTimeout
	IdleTimeout  = idleTimeout
	ShutdownTime = shutdownTimeout
	MaxHeader    = maxHeader
	MaxQuery     = maxQuery
	MaxStreams   = maxStreams
	MaxReserved  = maxReserved
	MaxOpen      = maxReserved + spareConnections
	MaxEvents    = maxEvents
	Idle         = keepAlive
	MaxPending   = maxPending
	MaxExports   = maxExports
)

type transport func(*http.Request) (*http.Response, error)

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) { return t(r) }

// SetDial keeps the client's transport, and replaces only how it connects.
func (c *Client) SetDial(dial func(ctx context.Context, network, addr string) (net.Conn, error)) {
	own, _ := c.node.HTTP.Transport.(*http.Transport)
	own.DialContext = dial
}

// SetTransport replaces the client's transport, so that tests need no network.
func (c *Client) SetTransport(t func(*http.Request) (*http.Response, error)) {
	c.node.HTTP.Transport = transport(t)
}
