package client

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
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
	if header.Get("User-Agent") == "" {
		header.Set("User-Agent", "gossip-price-go")
	}
	if base.User != nil && header.Get("Authorization") == "" {
		password, _ := base.User.Password()
		header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(base.User.Username()+":"+password)))
	}
	base.User = nil

	e := endpoint{url: strings.TrimRight(base.String(), "/"), header: header}
	if config.HTTPClient != nil {
		e.http = *config.HTTPClient
	} else {
		proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: base}) // without a valid proxy, connect directly
		e.http.Transport = nodehttp.NewTransport(base, proxy)
	}
	if e.http.Timeout <= 0 {
		e.http.Timeout = defaultTimeout
	}
	if e.http.CheckRedirect == nil {
		e.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return e, nil
}

func isBaseURL(u *url.URL) bool {
	isList := strings.Contains(u.Host, ",") || strings.Contains(u.Path, "://")
	hasSuffix := strings.ContainsAny(u.String(), "?#")
	return (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && !isList && !hasSuffix
}

var (
	headerName     = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")
	headerValue    = regexp.MustCompile(`^[\t[:print:]]*$`)
	reservedHeader = regexp.MustCompile(
		`(?i)^(accept-encoding|connection|content-length|expect|host|keep-alive|last-event-id|transfer-encoding|upgrade)$`)
)

// copyHeader validates and copies Config.Header. Otherwise a stream would take an invalid header for an outage.
func copyHeader(header http.Header) (http.Header, error) {
	copied := http.Header{}
	for name, values := range header {
		if !headerName.MatchString(name) { // don't quote the name, which may be a whole header line
			return nil, errorf(ErrUsage, "Config.Header has an invalid name: use letters, digits and hyphens")
		}
		if reservedHeader.MatchString(name) {
			return nil, errorf(ErrUsage, "the header %q is reserved for the client: remove it", name)
		}
		for _, value := range values {
			if !headerValue.MatchString(value) {
				return nil, errorf(ErrUsage, "the header %q has an invalid value: use ASCII text without line breaks", name)
			}
			copied.Add(name, value)
		}
	}
	return copied, nil
}

// get requests a route below /v1/, and returns the response if it is a success. The caller must close its body.
func (e endpoint) get(ctx context.Context, route string) (*http.Response, error) {
	target := e.url + "/v1/" + route
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
	if err != nil {
		return nil, errorf(ErrUsage, "create a request: %w", err)
	}
	request.Header = e.header.Clone()
	response, err := e.http.Do(request)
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
	if redacted := e.redact(err.Error()); redacted != err.Error() {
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
		advice = "check the credentials in Config.Header"
	case err.halted:
		advice = haltAdvice
	case isTemporary(status):
		advice = "retry or use another node"
	}
	err.detail = fmt.Errorf("%s returned %d %.200q: %s", target, status, e.redact(detail), advice)
	return err
}

// minSecret is the length of the shortest word that redact hides. Hiding a value such as "1" would garble addresses.
const minSecret = 4

// redact removes header values from text that a server may have echoed. It goes by word, to catch a token without its
// "Bearer".
func (e endpoint) redact(text string) string {
	var words []string
	for _, values := range e.header {
		words = append(words, strings.Fields(strings.Join(values, " "))...)
	}
	slices.SortFunc(words, func(a, b string) int { return len(b) - len(a) }) // one word may contain another
	for _, word := range words {
		if len(word) >= minSecret {
			text = strings.ReplaceAll(text, word, "***")
		}
	}
	return text
}
