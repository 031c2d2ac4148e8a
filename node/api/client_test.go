package api_test

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
)

func TestClientGetDecodesResponsesAndErrors(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	node.failing = []health.Check{{Name: "store", State: health.Failing}}
	s, _ := serve(t, node)
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	client := api.NewClient(server.URL + "/")
	var latest api.Latest
	if err := client.Get(t.Context(), "/v1/prices/latest", url.Values{"pair": {"ETH-USD"}}, &latest); err != nil ||
		latest.Pair != "ETH-USD" || latest.Proof.ID != node.rows[1].ID {
		t.Errorf("latest = %+v, %v; want the newest ETH-USD price", latest, err)
	}
	var ready api.Readiness
	if err := client.Get(t.Context(), "/readyz", nil, &ready); err != nil || ready.Ready || len(ready.Problems) != 1 {
		t.Errorf("readiness = %+v, %v; want not ready, with one problem", ready, err)
	}
	err := client.Get(t.Context(), "/v1/prices/latest", url.Values{"pair": {"XRP-USD"}}, &latest)
	if !errors.Is(err, api.ErrNotFound) || !strings.Contains(err.Error(), "no price of XRP-USD") {
		t.Errorf("unknown pair: error = %v, want ErrNotFound that names XRP-USD", err)
	}
}

// A client lists a node's prices the same way that a database does.
func TestClientListPassesQueryAndReturnsPage(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	s, _ := serve(t, node)
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	from, to := time.Unix(firstRound, 0).UTC(), time.Unix(firstRound+600, 5e8).UTC()
	for _, q := range []store.Query{
		{Limit: 3}, {Limit: 500, Pair: "ETH-USD", Since: from, Until: to, Below: "next"}, {Below: "wrong"}, {Limit: store.MaxRows},
	} {
		page, err := api.NewClient(server.URL).List(t.Context(), q)
		if wrong := q.Below == "wrong"; (err != nil) != wrong || len(page.Rows) != min(q.Limit, 4) {
			t.Errorf("List(%+v) = %d rows, %v; want %d rows, and an error only for the wrong cursor",
				q, len(page.Rows), err, min(q.Limit, 4))
			continue
		} else if !wrong && (page.Next != "next" || page.Junk != 1 || page.Rows[0].ID != node.rows[2].ID) {
			t.Errorf("List(%+v) = %+v, want the stored rows, the next cursor and Junk = 1", q, page)
		}
		q.Limit = min(cmp.Or(q.Limit, 500), 500)
		if node.received.prices != q {
			t.Errorf("the node received the query %+v, want %+v", node.received.prices, q)
		}
	}
}

// closedAddress returns an address that refuses connections. It is the client's end of a connection, so no
// other program gets the port while the test runs.
func closedAddress(t *testing.T) string {
	t.Helper()
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn.LocalAddr().String()
}

func TestClientErrorsSayWhatToDo(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	closed := "http://" + closedAddress(t)
	for base, want := range map[string][]string{
		closed:                   {closed, "connection refused", "start the node"},
		other.URL:                {other.URL, "HTTP 404", "check the URL"},
		"http://u:hunter2@a b":   {"invalid", "http://127.0.0.1:9000"},
		"ftp://u:hunter2@x.test": {"ftp://x.test", `scheme "ftp"`, "check the URL"},
		"ftp://x.test":           {"ftp://x.test", `scheme "ftp"`, "check the URL"},
	} {
		err := api.NewClient(base).Get(t.Context(), "/v1/checks", nil, nil)
		for _, fact := range want {
			if err == nil || !strings.Contains(err.Error(), fact) {
				t.Fatalf("%s: got %v, want an error with %q", base, err, fact)
			}
		}
		if text := err.Error(); strings.Contains(text, "hunter2") || strings.Contains(text, "/v1/checks") {
			t.Errorf("%s: got %q, want neither the password nor the raw request error", base, text)
		}
	}
}

// Any GP_APIADDR value works as a node address. HTTP_PROXY is ignored, because it is meant for external hosts.
func TestClientAcceptsListenAddressesAndIgnoresProxy(t *testing.T) {
	for addr, want := range map[string]string{
		":9000": "http://localhost:9000", "0.0.0.0:9000": "http://localhost:9000", "[::]:9000": "http://localhost:9000",
		"127.0.0.1:9000": "http://127.0.0.1:9000", "[::1]:9000": "http://[::1]:9000",
		"http://u:hunter2@a b":           "an invalid URL",
		"https://node.example/gp/":       "https://node.example/gp",
		"https://u:hunter2@node.example": "https://u:xxxxx@node.example",
	} {
		if got := api.NewClient(addr).URL(); got != want {
			t.Errorf("%s: %s, want %s", addr, got, want)
		}
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("the proxy received a request, want a direct connection")
	}))
	defer proxy.Close()
	t.Setenv("HTTP_PROXY", proxy.URL)
	client := api.NewClient("http://node.invalid")
	var dialed string
	client.SetDial(func(_ context.Context, _, addr string) (net.Conn, error) {
		dialed = addr
		return nil, net.ErrClosed
	})
	if err := client.Get(t.Context(), "/", nil, nil); err == nil || dialed != "node.invalid:80" {
		t.Errorf("dialed %q with error %v, want node.invalid:80 and an error", dialed, err)
	}
}
