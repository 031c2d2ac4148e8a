package api

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	fastjson "github.com/go-json-experiment/json/v1"
	"golang.org/x/net/http/httpproxy"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/internal/nodehttp"
)

const (
	// clientTimeout is the time limit for a request, other than a stream.
	clientTimeout = 10 * time.Second
	maxRedirects  = 10
)

// Limits on the size of a response, in bytes after decompression. A node's responses are always smaller.
const (
	maxMessage  = 32 << 10 // one price, or one line of the stream; the table limits a row to 16 KiB
	maxResponse = 10 << 20 // 500 rows
	maxRounds   = 64 << 20 // all the observations that fit in history.MaxBytes
	// bytesPerValue limits the number of values too, because 3 bytes of JSON can decode to a large struct.
	bytesPerValue = 32
)

// Client is an HTTP client for a node's API. It verifies nothing, so read prices with
// [github.com/gossip-price/gossip-price/node/client] instead. It is safe for concurrent use.
type Client struct {
	base string
	http http.Client
}

// NewClient returns a client for the node at base, which is either a URL such as http://10.0.0.7:9000 or a
// listen address such as 0.0.0.0:9000. If the client can't connect to an https URL directly, it uses HTTPS_PROXY.
func NewClient(base string) *Client {
	if !strings.Contains(base, "://") {
		base = "http://" + dialAddress(base)
	}
	return &Client{
		base: strings.TrimRight(base, "/"),
		http: http.Client{
			Timeout: clientTimeout, CheckRedirect: checkRedirect,
			Transport: newTransport(base),
		},
	}
}

func newTransport(base string) http.RoundTripper {
	node, err := url.Parse(base)
	if err != nil {
		node = new(url.URL) // each request reports the invalid URL
	}
	proxy, _ := httpproxy.FromEnvironment().ProxyFunc()(node)
	return nodehttp.NewTransport(node, proxy)
}

var errRedirect = errors.New("redirects")

// checkRedirect allows what a reverse proxy does: a redirect within one origin, or to HTTPS on the same host. Any
// other target could be a private service that only this client can reach.
func checkRedirect(req *http.Request, via []*http.Request) error {
	from, to := via[len(via)-1].URL, req.URL
	port := func(u *url.URL) string {
		return cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	}
	allowed := from.Scheme == to.Scheme && port(from) == port(to) || from.Scheme == "http" && to.Scheme == "https"
	if !allowed || !strings.EqualFold(from.Hostname(), to.Hostname()) {
		return fmt.Errorf("%w to %.200s; if you trust that server, use its URL instead", errRedirect, to.Scheme+"://"+to.Host)
	} else if len(via) == maxRedirects {
		return fmt.Errorf("%w %d times in a row; check its reverse proxy", errRedirect, maxRedirects)
	}
	return nil
}

// dialAddress converts a listen address to one that can be dialed, replacing a wildcard host with localhost.
func dialAddress(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		return net.JoinHostPort("localhost", port)
	}
	return listen
}

// URL returns the node's URL for display: without a trailing slash, and with any password hidden.
func (c *Client) URL() string {
	if u, err := url.Parse(c.base); err == nil {
		return u.Redacted()
	}
	return c.base
}

// List implements store.Lister. It always lists the node's own network, and ignores q.Step and q.Created. Pass it
// to [store.Pages] to read more than one page.
func (c *Client) List(ctx context.Context, q store.Query) (store.Page, error) {
	limit := min(cmp.Or(q.Limit, maxLimit), maxLimit)
	query := url.Values{
		"pair":   {string(q.Pair)},
		"cursor": {string(q.Below)},
		"limit":  {strconv.Itoa(limit)},
	}
	setRange(query, q.Since, q.Until)
	var result struct {
		Prices []consensus.Row
		Junk   int
		Next   store.Cursor
	}
	err := c.get(ctx, "/v1/prices", query, &result, fastjson.Unmarshal)
	return store.Page{Rows: result.Prices, Junk: result.Junk, Next: result.Next}, err
}

// Candles is the remote equivalent of store.Series.Candles, for the node's own network.
func (c *Client) Candles(ctx context.Context, q store.CandleQuery) (store.CandlePage, error) {
	query := url.Values{
		"pair":  {string(q.Pair)},
		"every": {q.Every.String()},
		"limit": {strconv.Itoa(min(cmp.Or(q.Limit, maxLimit), maxLimit))},
	}
	setRange(query, q.Since, q.Until)
	var result struct {
		Candles []store.Candle
		Next    time.Time
	}
	patient := *c
	patient.http.Timeout += candleWait
	err := patient.Get(ctx, "/v1/candles", query, &result)
	return store.CandlePage(result), err
}

func setRange(query url.Values, since, until time.Time) {
	if !since.IsZero() {
		query.Set("since", since.Format(time.RFC3339Nano))
	}
	if !until.IsZero() {
		query.Set("until", until.Format(time.RFC3339Nano))
	}
}

// Get requests a path such as /v1/checks and decodes the JSON response into result, including a 503 response
// from /readyz. Errors are suitable for showing to users, and match ErrNotFound on a 404. If ctx is canceled
// before the response arrives, Get returns ctx.Err().
func (c *Client) Get(ctx context.Context, path string, query url.Values, result any) error {
	return c.get(ctx, path, query, result, json.Unmarshal)
}

type unmarshaler func(data []byte, result any) error

func (c *Client) get(ctx context.Context, path string, query url.Values, result any, unmarshal unmarshaler) error {
	target := path
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	resp, err := c.sendRequest(ctx, &c.http, target)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	limit := maxResponse
	if path == "/v1/prices/latest" { // a relay keeps one response per pair
		limit = maxMessage
	} else if strings.HasPrefix(path, "/v1/rounds") {
		limit = maxRounds
	}
	var problem problemError
	switch media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")); {
	case resp.StatusCode == http.StatusTooManyRequests: // from a proxy, in any format
		return problemf(resp.StatusCode, "too many requests to %s (HTTP 429); retry later", c.URL())
	case media == mediaJSON:
		if err := decode(resp.Body, limit, result, unmarshal); err != nil {
			return fmt.Errorf("read response from %s: %.300w", c.URL()+path, err)
		}
		return nil
	case media == mediaProblem && decode(resp.Body, maxMessage, &problem, json.Unmarshal) == nil:
		return problemf(problem.Status, "%.500s", problem.Detail)
	}
	return fmt.Errorf("%s is not a gossip-price node (HTTP %.80s); check the URL", c.URL(), resp.Status)
}

// decode decodes a JSON body of at most limit bytes. The number of commas bounds the length of its arrays.
func decode(body io.Reader, limit int, result any, unmarshal unmarshaler) error {
	data, err := nodehttp.ReadBody(body, limit)
	if values := limit / bytesPerValue; errors.Is(err, nodehttp.ErrTooLarge) || bytes.Count(data, []byte(",")) > values {
		return fmt.Errorf("too large: a node sends at most %d KiB and %d values; check the URL", limit>>10, values)
	} else if err != nil {
		return err
	} else if !utf8.Valid(data) { // each invalid byte would decode to three
		return errors.New("invalid UTF-8; check the URL")
	}
	return unmarshal(data, result)
}

// sendRequest sends a GET request for target, a path with an optional query. The caller must close the body.
func (c *Client) sendRequest(ctx context.Context, via *http.Client, target string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+target, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("invalid node URL %q: expected a URL such as http://127.0.0.1:9000", c.base)
	}
	resp, err := via.Do(req)
	if err != nil {
		return nil, c.explainFailure(ctx, err)
	}
	return resp, nil
}

// explainFailure converts a transport error to a message that suggests a fix.
func (c *Client) explainFailure(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, errRedirect):
		return fmt.Errorf("the node at %s %w", c.URL(), errors.Unwrap(err))
	}
	return nodehttp.Explain(err, c.URL(), c.http.Timeout)
}

// maxSilence is the idle timeout for a stream. A node sends a line at least every 15 s.
const maxSilence = 3 * keepAlive

// Follow reads /v1/stream until ctx is canceled, the stream ends or a callback fails, and returns the cause.
// It calls opened, unless that is nil, once the stream is established. It then calls onPrice whenever a price is
// signed by a quorum or stored. Both callbacks run on the caller's goroutine.
func (c *Client) Follow(ctx context.Context, opened func() error, onPrice func(consensus.Row) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(maxSilence, func() {
		cancel(fmt.Errorf("no data from the node at %s for %s", c.URL(), maxSilence))
	})
	defer silence.Stop()
	err := c.readStream(ctx, silence, opened, onPrice)
	return cmp.Or(context.Cause(ctx), err)
}

// readStream opens the stream and calls onPrice for each price. Every line received resets the silence timer.
func (c *Client) readStream(
	ctx context.Context, silence *time.Timer, opened func() error, onPrice func(consensus.Row) error,
) error {
	withoutTimeout := &http.Client{Transport: c.http.Transport, CheckRedirect: checkRedirect}
	resp, err := c.sendRequest(ctx, withoutTimeout, "/v1/stream")
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.Header.Get("Content-Type") != mediaStream {
		return c.streamError(resp)
	}
	if opened != nil {
		if err := opened(); err != nil {
			return err
		}
	}
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxMessage)
	for lines.Scan() {
		silence.Reset(maxSilence)
		data, found := strings.CutPrefix(lines.Text(), "data: ")
		if !found {
			continue
		}
		var row consensus.Row
		if err := json.Unmarshal([]byte(data), &row); err != nil { // for example, a "missed" event
			return fmt.Errorf("unexpected event from the node at %s: %.80s", c.URL(), data)
		}
		if err := onPrice(row); err != nil {
			return fmt.Errorf("price from the node at %s: %w", c.URL(), err)
		}
	}
	return errors.Join(fmt.Errorf("the node at %s closed the stream", c.URL()), lines.Err())
}

// streamError describes a /v1/stream response that is not a stream, using the node's explanation if it sent
// one.
func (c *Client) streamError(resp *http.Response) error {
	var problem problemError
	if decode(resp.Body, maxMessage, &problem, json.Unmarshal) != nil || problem.Detail == "" {
		return fmt.Errorf("open price stream at %s: unexpected response (HTTP %s)", c.URL(), resp.Status)
	}
	return fmt.Errorf("open price stream at %s: %.200s (HTTP %s)", c.URL(), problem.Detail, resp.Status)
}
