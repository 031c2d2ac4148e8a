package api

import (
	"bufio"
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
	"syscall"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
)

const (
	// clientTimeout bounds the wait for an answer.
	clientTimeout = 10 * time.Second
	// maxAnswer bounds an answer, in bytes. Those of a node are shorter.
	maxAnswer = 64 << 20
)

// Client asks a node over HTTP. It is safe for concurrent use.
type Client struct {
	base string
	http http.Client
}

// NewClient returns a client of the node at a URL, such as http://10.0.0.7:9000, or at a listen address, such
// as 0.0.0.0:9000. It ignores the proxies of the environment, which are meant for the internet.
func NewClient(base string) *Client {
	if !strings.Contains(base, "://") {
		base = "http://" + dialAddress(base)
	}
	return &Client{
		base: strings.TrimRight(base, "/"),
		http: http.Client{Timeout: clientTimeout, Transport: &http.Transport{DisableKeepAlives: true}},
	}
}

// dialAddress returns where to reach a listen address: all interfaces include localhost.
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

// List implements store.Lister. It lists the node's own network, and ignores the query's Step and Created.
func (c *Client) List(ctx context.Context, q store.Query) (store.Page, error) {
	limit := min(cmp.Or(q.Limit, maxLimit), maxLimit)
	query := url.Values{
		"pair":   {string(q.Pair)},
		"cursor": {string(q.Below)},
		"limit":  {strconv.Itoa(limit)},
	}
	setRange(query, q.Since, q.Until)
	var answer struct {
		Prices []consensus.Row
		Junk   int
		Next   store.Cursor
	}
	err := c.Get(ctx, "/v1/prices", query, &answer)
	return store.Page{Rows: answer.Prices, Junk: answer.Junk, Next: answer.Next}, err
}

// Candles is store.Series.Candles of the node's own network.
func (c *Client) Candles(ctx context.Context, q store.CandleQuery) (store.CandlePage, error) {
	query := url.Values{
		"pair":  {string(q.Pair)},
		"every": {q.Every.String()},
		"limit": {strconv.Itoa(min(cmp.Or(q.Limit, maxLimit), maxLimit))},
	}
	setRange(query, q.Since, q.Until)
	var answer struct {
		Candles []store.Candle
		Next    time.Time
	}
	err := c.Get(ctx, "/v1/candles", query, &answer)
	return store.CandlePage(answer), err
}

func setRange(query url.Values, since, until time.Time) {
	if !since.IsZero() {
		query.Set("since", since.Format(time.RFC3339Nano))
	}
	if !until.IsZero() {
		query.Set("until", until.Format(time.RFC3339Nano))
	}
}

// Get requests a path such as /v1/checks and decodes the JSON into answer, also for a 503 of /readyz.
// Errors are sentences that say what to do. They wrap ErrNotFound if the node does not have what was asked
// for. If ctx ends, its error is returned.
func (c *Client) Get(ctx context.Context, path string, query url.Values, answer any) error {
	target := path
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	resp, err := c.sendRequest(ctx, &c.http, target)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	decoder := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer))
	media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	switch media {
	case mediaJSON:
		if err := decoder.Decode(answer); err != nil {
			return fmt.Errorf("read the answer of %s: %w", c.URL()+path, err)
		}
		return nil
	case mediaProblem:
		var problem problemError
		if err := decoder.Decode(&problem); err == nil {
			return problem
		}
	}
	return fmt.Errorf("what answers at %s is no gossip-price node (%s): set --url", c.URL(), resp.Status)
}

// sendRequest sends a GET for a path with its query. The caller closes the body.
func (c *Client) sendRequest(ctx context.Context, via *http.Client, target string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+target, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("%q is no URL of a node: want one such as http://127.0.0.1:9000", c.base)
	}
	resp, err := via.Do(req)
	if err != nil {
		return nil, c.explainFailure(ctx, err)
	}
	return resp, nil
}

// explainFailure says in plain words why there is no answer.
func (c *Client) explainFailure(ctx context.Context, err error) error {
	var network net.Error
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case c.lacksPort():
		return fmt.Errorf("no node answers at %s, which has no port: nodes use 9000 by default: %w",
			c.URL(), errors.Unwrap(err))
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("no node answers at %s: start one, or set --url", c.URL())
	case errors.As(err, &network) && network.Timeout():
		return fmt.Errorf("the node at %s has not answered for %s: look at its log", c.URL(), clientTimeout)
	}
	if wrapper := new(url.Error); errors.As(err, &wrapper) {
		err = wrapper.Err // the URL is in the sentence
	}
	return fmt.Errorf("no node answers at %s: %w; start one, or set --url", c.URL(), err)
}

// lacksPort reports whether the client asks port 80, which is right only behind a proxy.
func (c *Client) lacksPort() bool {
	u, err := url.Parse(c.base)
	return err == nil && u.Scheme == "http" && u.Port() == ""
}

const (
	// maxMessage bounds a line of a stream, in bytes: a price with its proof has less than 8 KiB.
	maxMessage = 1 << 20
	// maxSilence bounds the time without a line: a node sends one each 15 s.
	maxSilence = 3 * keepAlive
)

// Follow reads /v1/stream until ctx ends, the stream ends or a callback fails, and returns the reason. It
// calls opened when the stream has begun, and then onPrice for each price that was signed by a quorum or
// stored. Both run on the caller's goroutine.
func (c *Client) Follow(ctx context.Context, opened func() error, onPrice func(consensus.Row) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(maxSilence, func() {
		cancel(fmt.Errorf("the node at %s has sent nothing for %s", c.URL(), maxSilence))
	})
	defer silence.Stop()
	err := c.readStream(ctx, silence, opened, onPrice)
	return cmp.Or(context.Cause(ctx), err)
}

// readStream opens the stream and passes its prices on. Each line restarts the silence timer.
func (c *Client) readStream(
	ctx context.Context, silence *time.Timer, opened func() error, onPrice func(consensus.Row) error,
) error {
	withoutTimeout := &http.Client{Transport: c.http.Transport}
	resp, err := c.sendRequest(ctx, withoutTimeout, "/v1/stream")
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.Header.Get("Content-Type") != mediaStream {
		return fmt.Errorf("what answers at %s has no prices (%s): it is starting, full, or no gossip node",
			c.URL(), resp.Status)
	}
	if err := opened(); err != nil {
		return err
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
		if err := json.Unmarshal([]byte(data), &row); err != nil { // such as the event "missed"
			return fmt.Errorf("the node at %s sent something else than a price: %.80s", c.URL(), data)
		}
		if err := onPrice(row); err != nil {
			return fmt.Errorf("the node at %s: %w", c.URL(), err)
		}
	}
	return errors.Join(fmt.Errorf("the node at %s has ended the stream", c.URL()), lines.Err())
}
