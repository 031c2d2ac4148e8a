package source

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
	"github.com/gossip-price/gossip-price/global/transport"
)

// A custom source's URL, headers and body may contain secrets, and a server may echo them in any encoding. So
// instead of being redacted, the errors of a custom source consist only of our own words, JSONPath expressions,
// and values that were parsed as a number or a time.

// steadyAge is the max_age from which a price is expected to stay unchanged for long periods.
const steadyAge = time.Hour

const checkDefinition = "Compare the source's response with its definition in GP_FEEDS. Also check its API key and symbols."

// queryAPI sends one request to a custom JSON API.
func (f *fetch) queryAPI(ctx context.Context, s *source, r request) ([]rules.Result, *requestError) {
	root, response, failure := f.requestJSON(ctx, s, r.path, r.body)
	if failure != nil {
		if errors.Is(failure, errStaleCopy) {
			for _, l := range r.listings {
				l.readAtAnyAge(s.custom, root, dateOf(response.header, f.Now()), f.Now())
				if sent := sentAt(response.header, f.Now()); sent.Before(l.priceTime) { // max_age limits both times
					l.priceTime = sent
				}
			}
		}
		return nil, failure
	}
	results := f.readPrices(s.custom, r, root, dateOf(response.header, f.Now()))
	if !slices.ContainsFunc(results, rules.HasPriceOrBook) && isRateLimited(response.status, response.body) {
		failure = newRequestError(CauseMalformed, "the response mentions a rate limit (%s)", results[0].Err.Error())
		return nil, response.annotate(failure, f.Now())
	}
	return results, nil
}

// dateOf returns the time of a response's content, for a source that has no time of its own. Last-Modified reveals a
// static file that is no longer updated.
func dateOf(header http.Header, now time.Time) time.Time {
	if modified, err := http.ParseTime(header.Get("Last-Modified")); err == nil {
		return modified
	}
	return sentAt(header, now)
}

// sentAt returns when the origin server sent a response, which may have been in a cache since.
func sentAt(header http.Header, now time.Time) time.Time {
	at := now.Add(-transport.Seconds(header.Get("Age")))
	if date, err := http.ParseTime(header.Get("Date")); err == nil && date.Before(at) {
		return date
	}
	return at
}

// readPrices returns the result for each listing of a request, from a response with the given date. A missing price
// is a failure and never price.ErrNoSuchPair, because an error response looks the same.
func (f *fetch) readPrices(s *feeds.Source, r request, root any, date time.Time) []rules.Result {
	results := make([]rules.Result, len(r.listings))
	for i, l := range r.listings {
		result, at := l.readPrice(s, root, date, f.Now())
		results[i], l.atAnyAge = result, result
		if isOld(result) {
			l.readAtAnyAge(s, root, date, f.Now())
		}
		switch {
		case rules.HasPriceOrBook(results[i]):
			l.pricedAt, l.priceTime = f.Now(), at
			results[i].Steady = s.ChainID != 0 || s.MaxAge >= steadyAge
		case !rules.IsHalted(result):
			results[i].Err = &requestError{error: result.Err, cause: CauseMalformed, remedy: checkDefinition}
		case f.Now().Sub(l.pricedAt) > s.MaxHalt:
			results[i].Err = overlongHalt(s, l, result.Err)
		}
	}
	return results
}

// requestJSON sends a request to a custom source, and decodes a successful and recent response.
func (f *fetch) requestJSON(ctx context.Context, s *source, address, body string) (any, response, *requestError) {
	if s.requestErr != nil {
		return nil, response{}, newRequestError(CauseMalformed, "a secret has changed and is invalid: %w", s.requestErr)
	}
	response, failure := s.do(ctx, address, body)
	if failure != nil {
		return nil, response, failure
	}
	if response.status/100 == 2 {
		response.body = repairJSON(response.body)
	}
	root := decodeJSON(response.body)
	switch {
	case response.status >= 300 && response.status < 400:
		failure = newRequestError(CauseStatus, "%w; redirects aren't followed, so use the final URL",
			statusError(response.status))
	case response.status/100 != 2:
		failure = statusError(response.status)
	case root == nil:
		failure = newServerFault("the response is not JSON")
	default:
		failure = checkCacheAge(response.header, f.Now(), s.custom.MaxAge)
	}
	return root, response, response.annotate(failure, f.Now())
}

// jsonToken matches a string, or a word or number outside of one.
var jsonToken = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[\w.+-]+`)

// repairJSON fixes what jq accepts although it isn't JSON. It drops a byte order mark and trailing zero bytes, and
// quotes numbers such as NaN and .5.
func repairJSON(text []byte) []byte {
	text = bytes.Trim(text, "\ufeff\x00 \t\r\n")
	if bytes.HasPrefix(text, []byte("<")) || json.Valid(text) { // scanning a large HTML page would take seconds
		return text
	}
	return jsonToken.ReplaceAllFunc(text, func(token []byte) []byte {
		if _, err := strconv.ParseFloat(string(token), 64); err != nil || json.Valid(token) {
			return token
		}
		return strconv.AppendQuote(nil, string(token))
	})
}

// setHeaders adds a custom source's headers to a request, except for those that describe the transfer. net/http
// decompresses a response only if it chose the encoding, and fails on some of the others with HTTP/2.
func setHeaders(r *http.Request, header http.Header) {
	for name, values := range header {
		switch name {
		case "Host":
			r.Host = values[0]
		case "Accept-Encoding", "Connection", "Content-Length", "Transfer-Encoding", "Upgrade":
			if values[0] == "identity" || values[0] == "close" { // these turn off a feature that a server may get wrong
				r.Header[name] = values
			}
		default:
			r.Header[name] = values
		}
	}
}

// withoutSecrets reduces a transport error to its kind. Its text may quote the host name or the response.
func withoutSecrets(err error) error {
	if authority, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return authority
	}
	if errors.Is(err, transport.ErrPlainText) {
		return transport.ErrPlainText
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return errors.New("the host name can't be resolved")
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return errors.New("the server's certificate is expired or is for another host")
	}
	if errors.Is(err, errInvalidProxy) || errors.Is(err, http.ErrSchemeMismatch) {
		return err
	}
	return errors.New("the connection failed, or the response is not valid HTTP")
}
