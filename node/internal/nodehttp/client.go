// Package nodehttp is the one HTTP client for a node's API, including its stream of events. It may use the network,
// but nothing that knows about prices, and no module that package client doesn't already link.
//
// api.Client and client.Client send every request through it. A response is an error unless it has the status and the
// form that the caller expects.
package nodehttp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/gossip-price/gossip-price/global/transport"
)

const (
	defaultTimeout = 10 * time.Second

	// MaxMessage limits one row, error or event, in bytes. The table limits a row to 16 KiB.
	MaxMessage = 64 << 10
	// bytesPerValue limits the number of values too, because 3 bytes of JSON can decode to a large struct.
	bytesPerValue = 32
)

// Client sends GET requests to one node, and verifies no price. To change a setting for one request, copy the Client.
//
// If a request's context ends, the error is the context's. Otherwise it is a [StatusError], or it wraps
// [ErrMalformed], or it means that the node can't be reached. No error contains a password or a header's value.
type Client struct {
	URL    string      // without credentials or a trailing slash; empty if the URL is invalid
	Header http.Header // copies of the Client share it, so clone it before a change
	HTTP   http.Client // for a stream, its Timeout limits only the wait for the headers

	secrets       []string // the words to keep out of errors
	ownsTransport bool     // the transport isn't the caller's
}

// New returns a client for the node at baseURL, which may contain credentials. The unset fields of via get defaults:
// a timeout of 10 seconds, no redirects, and if via is nil, a transport that keeps no idle connections.
func New(baseURL string, header http.Header, via *http.Client) Client {
	base, err := url.Parse(baseURL)
	if err != nil {
		return Client{}
	}
	c := Client{Header: http.Header{}}
	maps.Copy(c.Header, header)
	password, _ := base.User.Password()
	if base.User != nil && c.Header.Get("Authorization") == "" {
		c.Header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(base.User.Username()+":"+password)))
	}
	base.User = nil
	c.URL, c.secrets = strings.TrimRight(base.String(), "/"), secretsOf(c.Header, password)
	c.Header.Set("User-Agent", cmp.Or(c.Header.Get("User-Agent"), "gossip-price-go"))
	hasSecret := len(c.Header) > 1 // any but User-Agent

	if via != nil {
		c.HTTP = *via
		// A dialer of the caller's own may use a tunnel, so its address says nothing.
		t, isStandard := cmp.Or(via.Transport, http.DefaultTransport).(*http.Transport)
		if isStandard && (t == http.DefaultTransport || t.DialContext == nil) && hasSecret && base.Scheme == "http" {
			c.HTTP.Transport = transport.Guard(t.Clone(), true)
		}
	} else {
		c.HTTP.Transport, c.ownsTransport = newTransport(base, hasSecret, http.ProxyFromEnvironment), true
	}
	if c.HTTP.Timeout <= 0 {
		c.HTTP.Timeout = defaultTimeout
	}
	if c.HTTP.CheckRedirect == nil {
		c.HTTP.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return c
}

// Expectation describes a route's response: a JSON object with the status 200.
type Expectation struct {
	MaxBytes int    // after decompression
	Field    string // if set, the object must have this field, which tells it from a gateway's JSON
	OrStatus int    // if set, an object that has Field may come with this status too
}

// Response is a JSON object.
type Response struct {
	JSON   []byte
	Fields map[string]jsontext.Value
}

// Get requests target, a path with an optional query.
func (c Client) Get(ctx context.Context, target string, want Expectation) (Response, error) {
	response, err := c.send(ctx, target, false)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK && response.StatusCode != want.OrStatus {
		return Response{}, c.readStatusError(ctx, response)
	}
	object, err := c.readObject(ctx, response.Body, want.MaxBytes)
	if err == nil && want.Field != "" && object.Fields[want.Field] == nil {
		err = fmt.Errorf("%w from %s: it has no %q field; check the URL", ErrMalformed, c.URL, want.Field)
	}
	switch {
	case err == nil:
		return object, nil
	case response.StatusCode != http.StatusOK:
		return Response{}, cmp.Or(ctx.Err(), c.statusError(response, object))
	}
	return Response{}, err
}

func (c Client) send(ctx context.Context, target string, isStream bool) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL+target, http.NoBody)
	if err != nil || c.URL == "" { // don't quote the URL, which may contain a password
		return nil, errors.New("invalid node URL: expected a URL such as http://127.0.0.1:9000")
	}
	request.Header = c.Header.Clone()
	request.Close = isStream // otherwise HTTP/2 would reuse a connection that has died silently
	response, err := c.HTTP.Do(request)
	if c.ownsTransport {
		c.HTTP.CloseIdleConnections() // a TLS handshake outlives its canceled request
	}
	if err != nil {
		return nil, c.connectionError(ctx, err)
	}
	if response.StatusCode/100 == 3 && response.Header.Get("Location") != "" {
		_ = response.Body.Close()
		return nil, c.redirectError(request.URL, response)
	}
	return response, nil
}

// readObject reads a JSON object of at most limit bytes. The number of commas bounds the length of its arrays.
func (c Client) readObject(ctx context.Context, body io.Reader, limit int) (Response, error) {
	data, err := io.ReadAll(io.LimitReader(body, int64(limit)+1))
	if err != nil {
		return Response{}, c.connectionError(ctx, err)
	}
	if values := limit / bytesPerValue; len(data) > limit || bytes.Count(data, []byte(",")) > values {
		const format = "%w from %s: it is too large, because a node sends at most %d KiB and %d values; check the URL"
		return Response{}, fmt.Errorf(format, ErrMalformed, c.URL, limit>>10, values)
	}
	object := Response{JSON: data}
	// The decoder's error would quote the response, which may echo a header.
	if json.Unmarshal(data, &object.Fields) != nil || object.Fields == nil {
		return Response{}, fmt.Errorf("%w from %s: it is not a valid JSON object; check the URL", ErrMalformed, c.URL)
	}
	return object, nil
}
