package source_test

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// droppableConn is a connection whose peer can disappear without closing it.
type droppableConn struct {
	net.Conn
	dead   *atomic.Bool
	closed chan struct{}
}

func (c droppableConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.dead.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return n, err
}

func (c droppableConn) Write(b []byte) (int, error) {
	if c.dead.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c droppableConn) Close() error {
	select {
	case <-c.closed:
	default:
		close(c.closed)
	}
	return c.Conn.Close()
}

// A kept-alive connection that died silently must not cost a price. Both that connection and one whose handshake never
// completes must eventually be closed.
func TestDeadConnectionsAreReplacedAndClosed(t *testing.T) {
	t.Parallel()
	certified := httptest.NewTLSServer(nil)
	certificates := certified.TLS.Certificates
	certified.Close()
	synctest.Test(t, func(t *testing.T) {
		l := listener{make(chan net.Conn), make(chan struct{})}
		server := &http.Server{
			Handler:   respondWith(200, usd),
			TLSConfig: &tls.Config{Certificates: certificates, SessionTicketsDisabled: true, MinVersion: tls.VersionTLS13},
		}
		go func() { _ = server.ServeTLS(l, "", "") }() // ends with Close
		market := source.New(source.Config{Sources: []string{"coinbase"}, URL: "https://127.0.0.1", Now: time.Now})
		var dead *atomic.Bool // controls the latest connection
		var all []droppableConn
		serves := true
		market.DialWith(func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			if serves {
				l.conns <- far
			}
			dead = new(atomic.Bool)
			all = append(all, droppableConn{near, dead, make(chan struct{})})
			return all[len(all)-1], nil
		})
		fetch := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 22*time.Second)
			defer cancel()
			return market.Fetch(ctx, []price.Pair{"ETH-USD"}, func(price.Quote) {})
		}
		for _, when := range []string{"at first", "after the connection died"} {
			if err := fetch(); err != nil {
				t.Errorf("Fetch %s = %v, want a price", when, err)
			}
			dead.Store(true)
		}
		serves = false
		if err := fetch(); err == nil {
			t.Error("Fetch succeeded without a server, want an error")
		}
		<-time.After(time.Minute)
		for i, c := range all {
			select {
			case <-c.closed:
			default:
				t.Errorf("connection %d of %d is still open", i+1, len(all))
			}
		}
		market.Close()
		_ = server.Close() // synctest fails the test if a goroutine is left
	})
}

// A new connection means a new DNS lookup, which finds an exchange that has moved to another address.
func TestFailingSourceGetsANewConnection(t *testing.T) {
	t.Parallel()
	for _, old := range []http.HandlerFunc{respondWith(503, ""), respondWith(200, "<html>moved")} {
		synctest.Test(t, func(t *testing.T) {
			var served atomic.Int32
			w := newTestMarket(t, source.Config{Sources: []string{"coinbase"}}, func(w http.ResponseWriter, r *http.Request) {
				if served.Add(1) > 1 && r.Context().Value(connectionNumber{}) == 1 {
					old(w, r)
					return
				}
				respondWith(200, usd)(w, r)
			})
			w.expect(t, "ETH-USD", "3280.25")
			w.expect(t, "ETH-USD", "3280.25")
		})
	}
}
