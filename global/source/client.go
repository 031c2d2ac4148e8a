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
)

const (
	// A Replay sets the header sourceHeader to replaySource: its prices are not live.
	sourceHeader = "Gossip-Price-Source"
	replaySource = "replay"
	// recordingHeader names the pair that a Replay has recorded. It makes up the prices of all others.
	recordingHeader = "Gossip-Price-Recording"

	tryTimeout  = 5 * time.Second  // of one request, from the name look-up to the last byte
	idleTimeout = 90 * time.Second // of connections that are kept for the next fetch
	maxHeader   = 64 << 10         // bytes
	maxBody     = 4 << 20          // bytes; all pairs of an exchange take up to 1 MB
)

// send sends one request, and returns an answer for each of its pairs.
func (f *fetch) send(ctx context.Context, s *source, r request) ([]price.SourcePrice, *requestError) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+r.path, http.NoBody)
	if err != nil { // its text may show a password
		return nil, newRequestError(CauseUnreachable, "the source's address is not a URL")
	}
	get.Header.Set("User-Agent", global.Name)
	response, err := f.client.Do(get)
	if err != nil {
		return nil, transportError(ctx, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBody+1))
	if err != nil {
		return nil, transportError(ctx, fmt.Errorf("read answer: %w", err))
	}
	if len(body) > maxBody {
		return nil, newRequestError(CauseMalformed, "answer of more than %d bytes", maxBody)
	}
	isReplay := response.Header.Get(sourceHeader) == replaySource
	if isReplay {
		f.recorded.Store(true)
		f.isReplay.Store(true)
	}
	if pair := response.Header.Get(recordingHeader); pair != "" {
		f.recording.Store(new(price.Pair(pair)))
	}
	answers, failure := s.readAnswer(r, response.StatusCode, body, f.Now())
	if failure != nil {
		failure.retryAfter = retryAfter(response.Header, f.Now())
		failure.rateLimited = !isReplay && isRateLimited(response.StatusCode, body)
	}
	return answers, failure
}

// transportError returns the error of a request without a whole answer.
func transportError(ctx context.Context, err error) *requestError {
	if ctx.Err() != nil {
		return newRequestError(CauseTimeout, "%w", errLate)
	}
	if wrapper, ok := errors.AsType[*url.Error](err); ok {
		err = wrapper.Err // the address may have a password
	}
	if _, private := errors.AsType[x509.UnknownAuthorityError](err); private {
		err = fmt.Errorf("%w; SSL_CERT_FILE names the file of a private authority's certificate", err)
	}
	return newRequestError(CauseUnreachable, "%w", err)
}

// newClient returns a client for all sources.
func newClient() *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			Proxy:                  proxyFromEnvironment(),
			ForceAttemptHTTP2:      true,
			MaxResponseHeaderBytes: maxHeader,
			MaxIdleConnsPerHost:    maxRequests,
			IdleConnTimeout:        idleTimeout,
			// Dialing goes on after its request was cancelled, so it needs limits of its own.
			DialContext:         (&net.Dialer{Timeout: tryTimeout}).DialContext,
			TLSHandshakeTimeout: tryTimeout,
			// Without pings a dead connection would be used for the next request.
			HTTP2: &http.HTTP2Config{SendPingTimeout: tryTimeout, PingTimeout: tryTimeout},
		},
		// A redirect leads to a source that nobody chose, or to another pair. It counts as a bad status.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// proxyFromEnvironment works like http.ProxyFromEnvironment, but refuses a malformed URL instead of ignoring
// it. The error does not show the URL, which may have a password.
func proxyFromEnvironment() func(*http.Request) (*url.URL, error) {
	settings := httpproxy.FromEnvironment()
	choose := settings.ProxyFunc()
	return func(r *http.Request) (*url.URL, error) {
		for _, address := range []string{settings.HTTPProxy, settings.HTTPSProxy} {
			if !strings.Contains(address, "://") {
				address = "//" + address // HOST:PORT is allowed too
			}
			if _, err := url.Parse(address); err != nil {
				return nil, errors.New("HTTP_PROXY or HTTPS_PROXY is not a URL")
			}
		}
		return choose(r.URL)
	}
}

const (
	maxSpread     = 10_000          // ppm between bid and ask; a wider book has no price
	maxAge        = 2 * time.Minute // of an answer that says its time
	maxList       = 10_000          // elements of a list that are searched for a pair
	inverseDigits = 10              // of a price that is the inverse of a rate: more are not exact

	// Longer numbers and exponents would take too long to expand. Both limits are in characters.
	maxNumber   = 100
	maxExponent = 3
)

// readAnswer returns a price or an error for each pair of a request. It fails if the body says nothing about
// any of them.
func (e *Exchange) readAnswer(
	r request, status int, body []byte, now time.Time,
) ([]price.SourcePrice, *requestError) {
	root := decodeJSON(body)
	answers := slices.Repeat([]price.SourcePrice{{Err: price.ErrNoSuchPair}}, len(r.pairs))
	search := newMatcher(e, r.call, root)
	hasPair := false
	for i, pair := range r.pairs {
		found, ok := search.find(pair)
		if !ok {
			continue
		}
		middle, err := found.middle(now)
		if err != nil && status != http.StatusOK {
			continue // an error in the form of a list can match a pattern
		}
		answers[i] = price.SourcePrice{Price: middle, Err: err}
		hasPair = true
	}
	switch {
	case hasPair && status == http.StatusOK:
		return answers, nil
	case !hasPair && root != nil && e.saysUnknown(r.pairs[0], status, body):
		return answers, nil
	case status != http.StatusOK:
		return nil, newRequestError(CauseStatus, "status %d %s", status, http.StatusText(status))
	}
	return nil, newRequestError(CauseMalformed, "no prices in the answer %.100q", body)
}

// saysUnknown reports whether an answer says that the exchange lacks a pair. The status alone proves nothing:
// some exchanges say so with 200, others with 500.
func (e *Exchange) saysUnknown(pair price.Pair, status int, body []byte) bool {
	if status == http.StatusTooManyRequests || status > http.StatusInternalServerError {
		return false
	}
	return regexp.MustCompile(e.fill(e.Unknown, pair)).Match(body)
}

// decodeJSON returns a JSON value, or nil if it is malformed. Numbers stay text, because floats would round.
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

// middle returns the middle of bid and ask, unless they are crossed, far apart or old.
func (c captures) middle(now time.Time) (price.Price, error) {
	bid, ask, err := c.bidAndAsk()
	if err != nil {
		return price.Price{}, newRequestError(CauseMalformed, "%w", err)
	}
	if bid.Compare(ask) > 0 || !ask.Within(bid, maxSpread) {
		return price.Price{}, newRequestError(CauseMalformed, "bid %s and ask %s make no price", bid, ask)
	}
	if text := c["{TIME}"]; text != "" {
		at := parseUnixTime(text)
		if now.Sub(at) > maxAge {
			return price.Price{}, newRequestError(CauseMalformed, "the prices are of %s", at.UTC())
		}
	}
	return bid.Middle(ask), nil
}

// bidAndAsk returns the same price twice for an exchange that has only one rate.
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

// parsePrice reads a price, which may have an exponent, such as "4.3E8".
func parsePrice(text string) (price.Price, error) {
	_, exponent, hasExponent := strings.Cut(strings.ToLower(text), "e")
	if hasExponent && len(exponent) <= maxExponent && len(text) <= maxNumber {
		if exact, ok := new(big.Rat).SetString(text); ok {
			text = exact.FloatString(price.Decimals)
		}
	}
	return price.Parse(text)
}

// parseUnixTime reads seconds or milliseconds since 1970. Other text gives 1970, which is too old.
func parseUnixTime(text string) time.Time {
	number, _ := strconv.ParseInt(text, 10, 64)
	if number < 100_000_000_000 { // milliseconds passed this number in 1973
		return time.Unix(number, 0)
	}
	return time.UnixMilli(number)
}

// captures maps the placeholders of a pattern, such as {BID}, to what an answer has in their places.
type captures map[string]string

// matcher finds one pair after the other in an answer, by the rules of Call.Answer.
type matcher struct {
	exchange *Exchange
	pattern  any
	answer   any
	// indexes has the elements of each searched list by the pair that they name. The key is the first element.
	indexes map[*any]map[string][]any

	pair  price.Pair // that is being matched
	found captures
}

func newMatcher(e *Exchange, call Call, answer any) *matcher {
	return &matcher{
		exchange: e,
		pattern:  decodeJSON([]byte(call.Answer)),
		answer:   answer,
		indexes:  map[*any]map[string][]any{},
		found:    captures{},
	}
}

// find returns what the answer says about a pair, if it has the pair. The next call overwrites the result.
func (m *matcher) find(pair price.Pair) (found captures, ok bool) {
	m.pair = pair
	clear(m.found)
	return m.found, m.match(m.pattern, m.answer)
}

// match fills m.found from a JSON value. It returns false if the value does not match the pattern.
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

// candidates returns the elements of a list that may match a pattern. Without an index, 1,000 pairs would
// take half a million matches.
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

// pairName returns the member of a pattern that names the pair, and the text that a value has in its place.
// Both are empty if there is no such member.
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
	// ErrSource is wrapped by the errors of Market.Fetch: there is no price.
	ErrSource = errors.New("no price from the sources")

	errLate     = errors.New("no answer in time")
	errDisagree = errors.New("the sources disagree")
)

// Cause is why a request brought no price.
type Cause string

// The causes.
const (
	CauseStatus      Cause = "status"      // the source answered with another status than 200
	CauseMalformed   Cause = "malformed"   // the answer, or a price in it, can't be used
	CauseTimeout     Cause = "timeout"     // no answer in time
	CauseUnreachable Cause = "unreachable" // no connection, or it broke
	CauseOther       Cause = "other"       // not an error of a request
)

// Causes returns all causes: there are no others.
func Causes() []Cause {
	return []Cause{CauseStatus, CauseMalformed, CauseTimeout, CauseUnreachable, CauseOther}
}

// CauseOf returns the cause of an error that this package has returned or given to Config.Asked.
func CauseOf(err error) Cause {
	if e, ok := errors.AsType[*requestError](err); ok {
		return e.cause
	}
	return CauseOther
}

// requestError is the error of a request, or of a price in its answer.
type requestError struct {
	error
	cause       Cause
	retryAfter  time.Duration // the wait that the source demands, or 0
	rateLimited bool          // the source blames its limit
}

func (e *requestError) Unwrap() error { return e.error }

func newRequestError(cause Cause, format string, a ...any) *requestError {
	return &requestError{error: fmt.Errorf(format, a...), cause: cause}
}
