package client

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/gossip-price/gossip-price/node/internal/nodehttp"
)

// Limits on the size of a response, in bytes. A real row is under 8 KiB.
const (
	maxMessage = 64 << 10 // one row, response or event
	maxPage    = 1 << 20  // a list of rows or pairs
)

// endpoint sends requests to a node. It verifies nothing.
type endpoint struct {
	url    string // without credentials or a trailing slash
	header http.Header
	http   http.Client

	secrets       []string // the words to keep out of errors, longest first, because one may contain another
	ownsTransport bool     // the transport isn't the caller's
	isStream      bool
}

func newEndpoint(baseURL string, config Config) (endpoint, error) {
	base, err := url.Parse(baseURL)
	if err != nil || !isBaseURL(base) { // don't quote the URL, which may contain a password
		return endpoint{}, errorf(ErrUsage, `invalid URL: pass the base URL of one node, such as "http://127.0.0.1:9000"`)
	}
	header, err := copyHeader(config.Header)
	if err != nil {
		return endpoint{}, err
	}
	password, _ := base.User.Password()
	if base.User != nil && header.Get("Authorization") == "" {
		header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(base.User.Username()+":"+password)))
	}
	base.User = nil

	e := endpoint{url: strings.TrimRight(base.String(), "/"), header: header, secrets: secretsOf(header, password)}
	if header.Get("User-Agent") == "" {
		header.Set("User-Agent", "gossip-price-go")
	}
	if config.HTTPClient != nil {
		e.http = *config.HTTPClient
	} else {
		proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: base}) // without a valid proxy, connect directly
		e.http.Transport, e.ownsTransport = nodehttp.NewTransport(base, proxy), true
	}
	if e.http.Timeout <= 0 {
		e.http.Timeout = defaultTimeout
	}
	if e.http.CheckRedirect == nil {
		e.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return e, nil
}

// get requests a route below /v1/, and returns the response if it is a success. The caller must close its body.
func (e endpoint) get(ctx context.Context, route string) (*http.Response, error) {
	target := e.url + "/v1/" + route
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
	if err != nil {
		return nil, errorf(ErrUsage, "create a request: %w", err)
	}
	request.Header = e.header.Clone()
	request.Close = e.isStream // otherwise HTTP/2 would reuse a connection that has died silently
	response, err := e.http.Do(request)
	if e.ownsTransport {
		e.http.CloseIdleConnections() // a TLS handshake outlives its canceled request
	}
	if err != nil {
		return nil, e.connectionError(ctx, err)
	}
	if response.StatusCode/100 == 2 {
		return response, nil
	}
	defer func() { _ = response.Body.Close() }()
	if response.Header.Get("Location") != "" && response.StatusCode/100 == 3 {
		return nil, errorf(ErrConnection, "%s redirects, and the client doesn't follow redirects: use the final URL", target)
	}
	problem, _ := e.readObject(ctx, response, maxMessage) // a proxy's error may have any format
	return nil, cmp.Or(ctx.Err(), e.statusError(target, response.StatusCode, problem))
}

// getObject requests a JSON object of at most limit bytes.
func (e endpoint) getObject(ctx context.Context, route string, limit int) (object, error) {
	response, err := e.get(ctx, route)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	return e.readObject(ctx, response, limit)
}

func (e endpoint) readObject(ctx context.Context, response *http.Response, limit int) (object, error) {
	data, err := nodehttp.ReadBody(response.Body, limit)
	if errors.Is(err, nodehttp.ErrTooLarge) {
		return nil, errorf(ErrMalformed, "the response from %s is longer than %d KiB: check the URL", e.url, limit>>10)
	} else if err != nil {
		return nil, e.connectionError(ctx, err)
	}
	var o object
	if json.Unmarshal(data, &o) != nil { // its error would quote the response, which may echo a header
		return nil, errorf(ErrMalformed, "the response from %s is not a valid JSON object: check the URL", e.url)
	}
	return o, nil
}

// connectionError describes a failure to send a request or to read its response.
func (e endpoint) connectionError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = nodehttp.Explain(err, e.url, e.http.Timeout)
	// Drop a cause that has a secret, or that the caller would take for the deadline of ctx.
	if redacted := e.redact(err.Error()); redacted != err.Error() || errors.Is(err, context.DeadlineExceeded) {
		err = errors.New(redacted)
	}
	return errorf(ErrConnection, "%.500w", err)
}

func (e endpoint) statusError(target string, status int, problem object) error {
	detail := cmp.Or(problem.text("detail"), http.StatusText(status))
	halted := problem.is("halted", "true")
	if problem["halted"] == nil { // older nodes report a halt only in the text
		halted = strings.Contains(detail, " is halted")
	}
	err := &clientError{kind: ErrHTTP, status: status, halted: halted && status == http.StatusNotFound}
	advice := "check the URL and the pair"
	switch {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		detail = http.StatusText(status) // the response could quote a decoded password
		advice = "check the credentials"
	case err.halted:
		advice = haltAdvice
	case isTemporary(status):
		advice = "retry or use another node"
	}
	err.detail = fmt.Errorf("%s returned %d %.200q: %s", target, status, e.redact(detail), advice)
	return err
}

// redact removes header values and the password from text that a server may have echoed.
func (e endpoint) redact(text string) string {
	for _, secret := range e.secrets {
		text = strings.ReplaceAll(text, secret, "***")
	}
	return text
}
