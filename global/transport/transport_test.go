package transport_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global/transport"
)

// pipeListener serves in-memory connections, so that a synctest clock keeps running.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l pipeListener) Close() error {
	close(l.closed)
	return nil
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// The host name starts to point at a new server, while the old one keeps its connection open.
func TestRenewingFindsAServerThatHasMoved(t *testing.T) {
	t.Parallel()
	certified := httptest.NewTLSServer(nil)
	certificates := certified.TLS.Certificates
	certified.Close()
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	for name, c := range map[string]struct {
		old      http.HandlerFunc
		requests int // to the old server after the move, at one per 10 s
	}{
		"fails":           {status(http.StatusBadGateway), 1},
		"rejects":         {status(http.StatusForbidden), 1},
		"hangs":           {func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, 1},
		"has stale data":  {status(http.StatusOK), 5},
		"is rate limited": {status(http.StatusTooManyRequests), 5},
	} {
		for _, scheme := range []string{"http", "https"} { // HTTP/1.1 and HTTP/2
			t.Run(name+" "+scheme, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					serve := func(handler http.HandlerFunc) *pipeListener {
						l := &pipeListener{make(chan net.Conn), make(chan struct{})}
						server := &http.Server{
							Handler:   handler,
							TLSConfig: &tls.Config{Certificates: certificates, SessionTicketsDisabled: true, MinVersion: tls.VersionTLS13},
						}
						if scheme == "https" {
							go func() { _ = server.ServeTLS(l, "", "") }()
						} else {
							go func() { _ = server.Serve(l) }()
						}
						t.Cleanup(func() { _ = server.Close() })
						return l
					}
					var moved atomic.Bool
					var address atomic.Pointer[pipeListener]
					address.Store(serve(func(w http.ResponseWriter, r *http.Request) {
						if moved.Load() {
							c.old(w, r)
						}
					}))
					client := &http.Client{Transport: transport.Renewing(&http.Transport{
						ForceAttemptHTTP2: true,
						TLSClientConfig:   &tls.Config{InsecureSkipVerify: true},
						DialContext: func(context.Context, string, string) (net.Conn, error) {
							near, far := net.Pipe()
							address.Load().conns <- far
							return near, nil
						},
					}, time.Minute)}
					defer client.CloseIdleConnections()
					get := func() string {
						defer func() { <-time.After(10 * time.Second) }()
						ctx, cancel := context.WithCancel(t.Context())
						defer time.AfterFunc(3*time.Second, cancel).Stop()
						defer cancel()
						request, _ := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://example.com", http.NoBody)
						response, err := client.Do(request)
						if err != nil {
							return err.Error()
						}
						defer response.Body.Close()
						body, _ := io.ReadAll(response.Body)
						return string(body)
					}
					get()
					moved.Store(true)
					address.Store(serve(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "new") }))
					requests := 0
					for requests < 100 && get() != "new" {
						requests++
					}
					if requests != c.requests {
						t.Errorf("%d requests went to the old server, want %d", requests, c.requests)
					}
				})
			})
		}
	}
}

// The connection takes longer to open than the caller waits. It must still be available for the next request.
func TestCanceledRequestKeepsItsConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := pipeListener{make(chan net.Conn), make(chan struct{})}
		server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		go func() { _ = server.Serve(l) }()
		defer server.Close()
		client := &http.Client{Transport: transport.Renewing(&http.Transport{
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				<-time.After(time.Second)
				near, far := net.Pipe()
				l.conns <- far
				return near, nil
			},
		}, time.Minute)}
		defer client.CloseIdleConnections()
		for i := range 3 {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second/2, cancel)
			request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://example.com", http.NoBody)
			response, err := client.Do(request)
			if err == nil {
				_ = response.Body.Close()
			}
			if (err == nil) != (i > 0) {
				t.Errorf("request %d: got error %v, want success: %t", i, err, i > 0)
			}
			<-time.After(10 * time.Second)
		}
	})
}
