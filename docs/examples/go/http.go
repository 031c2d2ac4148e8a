package main

import (
	"errors"
	"log"
	"net/http"
	"time"
)

// newHTTPClient shows how to change the way that node/client sends requests. This client follows redirects, and logs
// an outage at once, which a stream reports only when its price becomes stale.
func newHTTPClient(transport http.RoundTripper, log *log.Logger) *http.Client {
	return &http.Client{Transport: outageLogger{transport, log}, Timeout: 30 * time.Second, CheckRedirect: checkRedirect}
}

type outageLogger struct {
	next http.RoundTripper
	log  *log.Logger
}

func (o outageLogger) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := o.next.RoundTrip(request)
	if err != nil {
		o.log.Printf("%s: %v", request.URL, err)
	} else if response.StatusCode >= http.StatusInternalServerError || response.StatusCode == http.StatusTooManyRequests {
		o.log.Printf("%s: %s", request.URL, response.Status)
	}
	return response, err
}

// checkRedirect keeps a password in the node's URL from reaching another server.
func checkRedirect(request *http.Request, via []*http.Request) error {
	if len(via) >= 10 {
		return errors.New("too many redirects")
	}
	if node := via[0].URL; request.URL.Scheme != node.Scheme || request.URL.Host != node.Host {
		request.Header.Del("Authorization")
	}
	return nil
}
