package source

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpproxy"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/transport"
)

const (
	// A Replay sets sourceHeader to replaySource to signal that its prices are not live.
	sourceHeader = "Gossip-Price-Source"
	replaySource = "replay"
	// recordingHeader names the pair that a Replay has recorded. Its prices for all other pairs are
	// synthetic.
	recordingHeader = "Gossip-Price-Recording"

	tryTimeout  = 5 * time.Second  // per request, from the DNS lookup to the last byte
	idleTimeout = 90 * time.Second // how long a connection is kept for the next fetch
	maxHeader   = 64 << 10         // bytes
	maxBody     = 4 << 20          // bytes; a bulk response can be about 1 MB
)

// send sends one request and returns a result for each of its pairs.
func (f *fetch) send(ctx context.Context, s *source, r request) ([]price.SourcePrice, *requestError) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+r.path, http.NoBody)
	if err != nil { // don't wrap err, which may contain a password
		return nil, newRequestError(CauseUnreachable, "invalid source URL")
	}
	get.Header.Set("User-Agent", global.Name)
	response, err := s.client.Do(get)
	if err != nil {
		return nil, transportError(ctx, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBody+1))
	if err != nil {
		return nil, transportError(ctx, fmt.Errorf("read response: %w", err))
	}
	if len(body) > maxBody {
		return nil, newRequestError(CauseMalformed, "response is larger than %d bytes", maxBody)
	}
	isReplay := response.Header.Get(sourceHeader) == replaySource
	if isReplay {
		f.recorded.Store(true)
		f.isReplay.Store(true)
	}
	if pair := response.Header.Get(recordingHeader); pair != "" {
		f.recording.Store(new(price.Pair(pair)))
	}
	results, failure := s.parseResponse(r, response.StatusCode, body, f.Now())
	if failure == nil {
		failure = checkCacheAge(response.Header, f.Now(), maxAge)
	}
	if failure != nil {
		failure.retryAfter = retryAfter(response.Header, f.Now())
		failure.rateLimited = !isReplay && isRateLimited(response.StatusCode, body)
	}
	return results, failure
}

// checkCacheAge rejects an old response. A cache may keep serving its last copy while the source is down.
func checkCacheAge(header http.Header, now time.Time, limit time.Duration) *requestError {
	if age := parseSeconds(header.Get("Age")); age > limit {
		return newRequestError(CauseMalformed, "stale response: it has been cached for %s (limit %s)", age, limit)
	}
	if date, err := http.ParseTime(header.Get("Date")); err == nil && now.Sub(date) > limit {
		return newRequestError(CauseMalformed, "stale response: its Date is %s behind this machine's clock (limit %s)",
			now.Sub(date).Round(time.Second), limit)
	}
	return nil
}

// parseSeconds parses a header that is a number of seconds. It returns 0 for invalid text.
func parseSeconds(text string) time.Duration {
	seconds, _ := strconv.ParseUint(text, 10, 32) // the maximum value on overflow
	return time.Duration(seconds) * time.Second
}

// transportError classifies the error of a request that did not get a complete response.
func transportError(ctx context.Context, err error) *requestError {
	if ctx.Err() != nil {
		return newRequestError(CauseTimeout, "%w", errTimeout)
	}
	if wrapper, ok := errors.AsType[*url.Error](err); ok {
		err = wrapper.Err // drop the URL, which may contain a password
	}
	if _, private := errors.AsType[x509.UnknownAuthorityError](err); private {
		err = fmt.Errorf("%w; to trust a private CA, set SSL_CERT_FILE to its certificate file", err)
	}
	return newRequestError(CauseUnreachable, "%w", err)
}

// newTransport returns the connection settings for all sources.
func newTransport() *http.Transport {
	return &http.Transport{
		Proxy:                  proxyFromEnvironment(),
		ForceAttemptHTTP2:      true,
		MaxResponseHeaderBytes: maxHeader,
		MaxIdleConnsPerHost:    maxRequests,
		IdleConnTimeout:        idleTimeout,
		// A dial continues after its request is canceled, so it needs its own timeouts.
		DialContext:         (&net.Dialer{Timeout: tryTimeout}).DialContext,
		TLSHandshakeTimeout: tryTimeout,
		// Without pings, the next request could reuse a dead connection.
		HTTP2: &http.HTTP2Config{SendPingTimeout: tryTimeout, PingTimeout: tryTimeout},
	}
}

// newClient returns a client for one source, so that its failures don't cost the others their connections.
func newClient(settings *http.Transport) *http.Client {
	return &http.Client{
		Transport: transport.Renewing(settings),
		// Treat a redirect as a bad status. It could lead to a source that nobody chose, or to another pair,
		// and would send secret headers there.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// proxyFromEnvironment is like http.ProxyFromEnvironment, but fails on a malformed URL instead of ignoring
// it. The error omits the URL, which may contain a password.
func proxyFromEnvironment() func(*http.Request) (*url.URL, error) {
	settings := httpproxy.FromEnvironment()
	choose := settings.ProxyFunc()
	return func(r *http.Request) (*url.URL, error) {
		if !isValidProxy(settings.HTTPProxy) {
			return nil, errors.New("HTTP_PROXY is not a valid URL")
		}
		if !isValidProxy(settings.HTTPSProxy) {
			return nil, errors.New("HTTPS_PROXY is not a valid URL")
		}
		return choose(r.URL)
	}
}

// isValidProxy reports whether address is empty, a URL or HOST:PORT.
func isValidProxy(address string) bool {
	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	_, err := url.Parse(address)
	return err == nil
}

const (
	maxSpread     = 10_000          // ppm between bid and ask; a wider spread yields no price
	maxAge        = 2 * time.Minute // of an exchange's response, by its timestamp or its HTTP headers
	maxList       = 10_000          // array elements searched for a pair
	inverseDigits = 10              // significant digits of an inverted rate; further digits are inexact

	// Limits in characters on a number in exponent notation. Longer numbers would take too long to expand.
	maxNumber   = 100
	maxExponent = 3
)

// parseResponse returns a price or an error for each pair of a request. It fails if the body has no
// information about any of the pairs.
func (e *Exchange) parseResponse(
	r request, status int, body []byte, now time.Time,
) ([]price.SourcePrice, *requestError) {
	root := decodeJSON(body)
	results := slices.Repeat([]price.SourcePrice{{Err: price.ErrNoSuchPair}}, len(r.pairs))
	search := newMatcher(e, r.call, root)
	hasPair := false
	for i, pair := range r.pairs {
		found, ok := search.find(pair)
		if !ok {
			continue
		}
		midPrice, err := found.midPrice(now)
		if err != nil && status != http.StatusOK {
			continue // an error response in array form can match a pattern by accident
		}
		results[i] = price.SourcePrice{Price: midPrice, Err: err}
		hasPair = true
	}
	switch {
	case hasPair && status == http.StatusOK:
		return results, nil
	case !hasPair && root != nil && e.isUnknownPair(r.pairs[0], status, body):
		return results, nil
	case status != http.StatusOK:
		return nil, newRequestError(CauseStatus, "status %d %s", status, http.StatusText(status))
	}
	return nil, newRequestError(CauseMalformed, "no prices in response %.100q", body)
}

// isUnknownPair reports whether a response means that the exchange does not list the pair. The status alone
// is not enough, because some exchanges report this with 200 and others with 500.
func (e *Exchange) isUnknownPair(pair price.Pair, status int, body []byte) bool {
	if status == http.StatusTooManyRequests || status > http.StatusInternalServerError {
		return false
	}
	return regexp.MustCompile(e.fill(e.Unknown, pair)).Match(body)
}

// decodeJSON decodes a JSON value, or returns nil if it is malformed. Numbers are kept as text to avoid
// rounding.
func decodeJSON(text []byte) any {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var value any
	err := decoder.Decode(&value)
	if err != nil || decoder.More() {
		return nil
	}
	return value
}

// midPrice returns the midpoint of bid and ask. It fails if they are crossed, too far apart or stale.
func (c captures) midPrice(now time.Time) (price.Price, error) {
	bid, ask, err := c.bidAndAsk()
	if err != nil {
		return price.Price{}, newRequestError(CauseMalformed, "%w", err)
	}
	if bid.Compare(ask) > 0 {
		return price.Price{}, newRequestError(CauseMalformed, "bid %s is above ask %s", bid, ask)
	}
	if !ask.Within(bid, maxSpread) {
		return price.Price{}, newRequestError(CauseMalformed, "bid %s and ask %s are more than 1%% apart", bid, ask)
	}
	if text := c["{TIME}"]; text != "" {
		at := parseUnixTime(text)
		if now.Sub(at) > maxAge {
			return price.Price{}, newRequestError(CauseMalformed, "stale price from %s", at.UTC())
		}
	}
	return bid.Middle(ask), nil
}

// bidAndAsk returns the captured bid and ask. If the exchange has only a single rate, both are that rate.
func (c captures) bidAndAsk() (bid, ask price.Price, err error) {
	if text := c["{INVERSE}"]; text != "" {
		rate, err := parsePrice(text)
		inverse := rate.Inverse(inverseDigits)
		return inverse, inverse, err
	}
	bid, err = parsePrice(c["{BID}"])
	askText, hasAsk := c["{ASK}"]
	if err != nil || !hasAsk {
		return bid, bid, err
	}
	ask, err = parsePrice(askText)
	return bid, ask, err
}

// parsePrice parses a price that may have an exponent, such as "4.3E8".
func parsePrice(text string) (price.Price, error) {
	_, exponent, hasExponent := strings.Cut(strings.ToLower(text), "e")
	if hasExponent && len(exponent) <= maxExponent && len(text) <= maxNumber {
		if exact, ok := new(big.Rat).SetString(text); ok {
			text = exact.FloatString(price.Decimals)
		}
	}
	return price.Parse(text)
}

// parseUnixTime parses a Unix timestamp in seconds or milliseconds. Invalid text yields 1970, which is
// rejected as stale.
func parseUnixTime(text string) time.Time {
	number, _ := strconv.ParseInt(text, 10, 64)
	if number < 100_000_000_000 { // millisecond timestamps have been larger than this since 1973
		return time.Unix(number, 0)
	}
	return time.UnixMilli(number)
}

// captures maps a pattern's placeholders, such as {BID}, to their values in a response.
type captures map[string]string

// matcher looks up pairs in a response, following the rules of Call.Answer.
type matcher struct {
	exchange *Exchange
	pattern  any
	response any
	// indexes caches the elements of each searched array by pair name. Arrays are keyed by the address of
	// their first element.
	indexes map[*any]map[string][]any

	pair  price.Pair // the pair being matched
	found captures
}

func newMatcher(e *Exchange, call Call, response any) *matcher {
	return &matcher{
		exchange: e,
		pattern:  decodeJSON([]byte(call.Answer)),
		response: response,
		indexes:  map[*any]map[string][]any{},
		found:    captures{},
	}
}

// find returns the values for a pair, if the response contains it. The next call overwrites the result.
func (m *matcher) find(pair price.Pair) (found captures, ok bool) {
	m.pair = pair
	clear(m.found)
	return m.found, m.match(m.pattern, m.response)
}

// match reports whether a JSON value matches the pattern, and stores the captured values in m.found.
func (m *matcher) match(pattern, value any) bool {
	switch pattern := pattern.(type) {
	case string:
		return m.matchText(pattern, value)
	case map[string]any:
		object, _ := value.(map[string]any)
		return m.matchObject(pattern, object)
	case []any:
		list, _ := value.([]any)
		return m.matchList(pattern, list)
	}
	return true
}

func (m *matcher) matchText(pattern string, value any) bool {
	if !isCapture(pattern) {
		text, isString := value.(string)
		return isString && text == m.exchange.fill(pattern, m.pair)
	}
	switch value := value.(type) {
	case string:
		m.found[pattern] = value
	case json.Number:
		m.found[pattern] = value.String()
	default:
		return false
	}
	return true
}

func isCapture(pattern string) bool {
	return pattern == "{BID}" || pattern == "{ASK}" || pattern == "{INVERSE}" || pattern == "{TIME}"
}

func (m *matcher) matchObject(pattern, object map[string]any) bool {
	for name, member := range pattern {
		if name == "*" && len(object) == 1 {
			name = slices.Collect(maps.Keys(object))[0]
		} else {
			name = m.exchange.fill(name, m.pair)
		}
		if !m.match(member, object[name]) {
			return false
		}
	}
	return true
}

func (m *matcher) matchList(pattern, list []any) bool {
	if len(list) < len(pattern) {
		return false
	}
	if len(pattern) == 1 {
		searched := m.candidates(pattern[0], list[:min(len(list), maxList)])
		return slices.ContainsFunc(searched, func(element any) bool { return m.match(pattern[0], element) })
	}
	for i := range pattern {
		if !m.match(pattern[i], list[i]) {
			return false
		}
	}
	return true
}

// candidates returns the elements of list that may match the pattern. Without an index, 1,000 pairs would
// need half a million match attempts.
func (m *matcher) candidates(pattern any, list []any) []any {
	wanted, _ := pairName(pattern, nil)
	if wanted == "" || len(list) == 1 {
		return list
	}
	index := m.indexes[&list[0]]
	if index == nil {
		index = make(map[string][]any, len(list))
		for _, element := range list {
			_, name := pairName(pattern, element)
			index[name] = append(index[name], element)
		}
		m.indexes[&list[0]] = index
	}
	return index[m.exchange.fill(wanted, m.pair)]
}

// pairName returns the template in pattern that identifies the pair, and the corresponding string in value.
// Both are empty if the pattern has no such template.
func pairName(pattern, value any) (wanted, name string) {
	switch pattern := pattern.(type) {
	case map[string]any:
		object, _ := value.(map[string]any)
		for key, member := range pattern {
			if text, _ := member.(string); namesPair(text) {
				name, _ = object[key].(string)
				return text, name
			}
		}
	case []any: // the name comes first
		if text, _ := pattern[0].(string); namesPair(text) {
			if list, _ := value.([]any); len(list) > 0 {
				name, _ = list[0].(string)
			}
			return text, name
		}
	}
	return "", ""
}

func namesPair(pattern string) bool { return strings.Contains(pattern, "{") && !isCapture(pattern) }

var (
	// ErrSource is wrapped by the error of Market.Fetch when a pair has no price.
	ErrSource = errors.New("no price from the sources")

	errTimeout = errors.New("timed out")
)

// Cause classifies why a request returned no price.
type Cause string

// The possible causes.
const (
	CauseStatus      Cause = "status"      // the HTTP status was not 200
	CauseMalformed   Cause = "malformed"   // the response, or a price in it, is unusable
	CauseTimeout     Cause = "timeout"     // the request timed out
	CauseUnreachable Cause = "unreachable" // the connection failed or was interrupted
	CauseOther       Cause = "other"       // the error did not come from a request
)

// Causes returns every possible Cause.
func Causes() []Cause {
	return []Cause{CauseStatus, CauseMalformed, CauseTimeout, CauseUnreachable, CauseOther}
}

// CauseOf returns the cause of an error that this package returned or passed to Config.Asked.
func CauseOf(err error) Cause {
	if e, ok := errors.AsType[*requestError](err); ok {
		return e.cause
	}
	return CauseOther
}

// requestError describes a failed request or an unusable price in a response.
type requestError struct {
	error
	cause       Cause
	retryAfter  time.Duration // from the Retry-After header, or 0
	rateLimited bool          // the source reported that its rate limit was exceeded
}

func (e *requestError) Unwrap() error { return e.error }

func newRequestError(cause Cause, format string, a ...any) *requestError {
	return &requestError{error: fmt.Errorf(format, a...), cause: cause}
}
