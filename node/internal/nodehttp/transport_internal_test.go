package nodehttp

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/gossip-price/gossip-price/test/skip"
)

// startProxy returns the URL of a proxy whose tunnels all end at target.
func startProxy(t *testing.T, target string, tunnels *atomic.Int32) string {
	t.Helper()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tunnels.Add(1)
		node, err := new(net.Dialer).DialContext(r.Context(), "tcp", target)
		if err != nil {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		client, _, _ := http.NewResponseController(w).Hijack()
		fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
		forward := func(to, from net.Conn) {
			_, _ = io.Copy(to, from)
			_ = to.Close()
		}
		go forward(node, client)
		forward(client, node)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func TestOnlyAnHTTPSNodeMayUseAProxy(t *testing.T) {
	t.Parallel()
	proxy := &url.URL{Scheme: "http", Host: "proxy.invalid"}
	for _, test := range []struct {
		scheme     string
		proxy      *url.URL
		wantDirect bool
	}{{"https", proxy, false}, {"https", nil, true}, {"http", proxy, true}} {
		transport := newTransport(&url.URL{Scheme: test.scheme, Host: "node.invalid"}, false, http.ProxyURL(test.proxy))
		if _, isDirect := transport.(*http.Transport); isDirect != test.wantDirect {
			t.Errorf("%s with the proxy %v: only the direct route: %t, want %t", test.scheme, test.proxy, isDirect, test.wantDirect)
		}
	}
}

func TestTransportUsesProxyOnlyWithoutDirectRoute(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, "{}")
	}))
	defer node.Close()
	blockPage := httptest.NewTLSServer(http.NotFoundHandler())
	defer blockPage.Close()
	address := node.Listener.Addr().String()
	trusting, _ := node.Client().Transport.(*http.Transport)
	for _, test := range []struct {
		direct, target string
		dials, tunnels int32
		want           string
	}{
		{"open", address, 2, 0, "200"},
		{"refused", address, 1, 2, "200"},
		{"dropped", address, 1, 2, "200"},
		{"refused", blockPage.Listener.Addr().String(), 2, 2, "404"},
		{"refused", "", 2, 2, "connection refused; through HTTPS_PROXY: Forbidden"},
	} {
		var dials, tunnels atomic.Int32
		proxy, _ := url.Parse(startProxy(t, test.target, &tunnels))
		name := &url.URL{Scheme: "https", Host: "example.com"} // as in the test server's certificate
		either, _ := newTransport(name, false, http.ProxyURL(proxy)).(*eitherRoute)
		direct, _ := either.routes[0].(*http.Transport)
		proxied, _ := either.routes[1].(*http.Transport)
		direct.TLSClientConfig, proxied.TLSClientConfig = trusting.TLSClientConfig.Clone(), trusting.TLSClientConfig.Clone()
		direct.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			dials.Add(1)
			switch test.direct {
			case "open":
				return new(net.Dialer).DialContext(ctx, "tcp", address)
			case "dropped":
				<-t.Context().Done()
			}
			return nil, syscall.ECONNREFUSED
		}
		for range 2 {
			if got := statusOrError(t, either, name); !strings.Contains(got, test.want) {
				t.Errorf("%+v: got %s", test, got)
			}
		}
		if dials.Load() != test.dials || tunnels.Load() != test.tunnels {
			t.Errorf("%+v: got %d direct dials and %d tunnels", test, dials.Load(), tunnels.Load())
		}
	}
}

func statusOrError(t *testing.T, transport http.RoundTripper, node *url.URL) string {
	t.Helper()
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, node.String(), http.NoBody)
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	return response.Status
}
