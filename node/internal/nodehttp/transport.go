package nodehttp

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/transport"
)

const (
	// headStart is how long one route may take to connect before the other is tried too.
	headStart = 2 * time.Second
	// handshakeTimeout is needed because a handshake outlives a canceled request.
	handshakeTimeout = 45 * time.Second
)

// newTransport returns the transport for a node, which keeps no idle connections. Only an https node is reached
// through a proxy, because the proxy could read a plain request.
func newTransport(node *url.URL, hasSecret bool, findProxy func(*http.Request) (*url.URL, error)) http.RoundTripper {
	through := func(proxy *url.URL) http.RoundTripper {
		return transport.Guard(&http.Transport{
			Proxy: http.ProxyURL(proxy), DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
			TLSHandshakeTimeout: handshakeTimeout,
		}, hasSecret)
	}
	direct := through(nil)
	if node.Scheme != "https" {
		return direct
	}
	proxy, err := findProxy(&http.Request{URL: node})
	if err != nil || proxy == nil {
		return direct
	}
	return &eitherRoute{routes: [2]http.RoundTripper{direct, through(proxy)}}
}

// eitherRoute sends a GET request directly or through HTTPS_PROXY, whichever connects first. That variable is often
// set for the exchanges alone, and the proxy may have no route to a private node.
type eitherRoute struct {
	routes    [2]http.RoundTripper // direct, proxied
	preferred atomic.Int32         // the route that last reached the node
}

// RoundTrip implements http.RoundTripper.
func (t *eitherRoute) RoundTrip(r *http.Request) (*http.Response, error) {
	var tries [2]struct {
		request  *http.Request
		cancel   context.CancelFunc
		response *http.Response
		err      error
	}
	for i := range tries {
		ctx, cancel := context.WithCancel(r.Context())
		tries[i].request, tries[i].cancel = r.WithContext(ctx), cancel
	}
	var winner atomic.Int32
	winner.Store(-1)
	try := func(i int32) {
		ctx := httptrace.WithClientTrace(tries[i].request.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
			winner.CompareAndSwap(-1, i)
			tries[1-winner.Load()].cancel()
		}})
		tries[i].response, tries[i].err = t.routes[i].RoundTrip(r.WithContext(ctx)) //nolint:bodyclose // returned or canceled
	}
	first := t.preferred.Load()
	waiting, stopWaiting := context.WithCancel(r.Context())
	var second sync.WaitGroup
	second.Go(func() {
		global.Wait(waiting, headStart)
		try(1 - first) // fails at once if the first route has connected
	})
	try(first)
	stopWaiting()
	second.Wait()
	if won := winner.Load(); won >= 0 {
		t.preferred.Store(0)
		if tries[won].err == nil && isFromNode(tries[won].response) {
			t.preferred.Store(won)
		}
		return tries[won].response, tries[won].err
	}
	return nil, fmt.Errorf("%s; through HTTPS_PROXY: %s", tries[0].err.Error(), tries[1].err.Error())
}

// CloseIdleConnections implements the optional method that http.Client looks for.
func (t *eitherRoute) CloseIdleConnections() {
	for _, route := range t.routes {
		(&http.Client{Transport: route}).CloseIdleConnections()
	}
}

// isFromNode rules out the error page of a proxy that inspects TLS, and so connects even without a route to the node.
func isFromNode(r *http.Response) bool {
	media := global.MediaType(r.Header.Get("Content-Type"))
	isPage := media == "text/html" || media == "application/xhtml+xml"
	return r.StatusCode == http.StatusOK && !isPage || media == "application/problem+json"
}
