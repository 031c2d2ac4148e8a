package evmrpc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"github.com/ethereum/go-ethereum/rpc"
)

const (
	// maxErrorText is the maximum length of a PlainError message, in characters.
	maxErrorText = 500
	// minSecret is the length at which a URL component is treated as a possible API key.
	minSecret = 8
)

// PlainError turns an RPC error into one short line that is safe to display. It omits HTML error pages and redacts the
// longer components of rpcURL, which may include an API key. The result wraps err, and is nil if err is nil.
func PlainError(err error, rpcURL string) error {
	if err == nil {
		return nil
	}
	if _, isDone := errors.AsType[*rewordedError](err); !isDone {
		if better, found := reword(err); found {
			err = better.applyTo(err)
		}
	}
	oneLine := strings.Join(strings.Fields(hideSecrets(err.Error(), rpcURL)), " ")
	return &rewordedError{fmt.Sprintf("%.*s", maxErrorText, oneLine), []error{err}}
}

// Explain returns an error that wraps both arguments. Its message is that of err, with the JSON-RPC error replaced by
// explanation. err must contain a JSON-RPC error.
func Explain(err, explanation error) error {
	_, cause := findError(err)
	return rewording{cause, explanation}.applyTo(err)
}

type rewordedError struct {
	text   string
	causes []error
}

func (e *rewordedError) Error() string   { return e.text }
func (e *rewordedError) Unwrap() []error { return e.causes }

// rewording pairs a cryptic error with its readable replacement.
type rewording struct{ cause, replacement error }

func (r rewording) applyTo(err error) error {
	text := strings.Replace(err.Error(), r.cause.Error(), r.replacement.Error(), 1)
	return &rewordedError{text, []error{err, r.replacement}}
}

func reword(err error) (rewording, bool) {
	if found, cause := findError(err); cause != nil {
		return rewording{cause, found}, true
	}
	if status, ok := errors.AsType[rpc.HTTPError](err); ok {
		if isHTML(status.Body) {
			return rewording{status, fmt.Errorf("the RPC returned %s with HTML instead of JSON", status.Status)}, true
		}
		return rewording{status, fmt.Errorf("the RPC returned %w", status)}, true
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		if strings.Contains(syntax.Error(), "'<'") {
			return rewording{syntax, errors.New("the RPC returned HTML instead of JSON; check the RPC URL")}, true
		}
		return rewording{syntax, errors.New("the RPC returned invalid JSON; check the RPC URL")}, true
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		if request.Timeout() {
			return rewording{request, errors.New("the RPC request timed out")}, true
		}
		return rewording{request, fmt.Errorf("the RPC request failed: %w", request.Err)}, true
	}
	return rewording{io.EOF, errors.New("the RPC returned an empty response")}, errors.Is(err, io.EOF)
}

func isHTML(body []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(body), []byte("<")) }

// basicAuth matches the header that carries a URL's user and password.
var basicAuth = regexp.MustCompile(`Basic [A-Za-z0-9+/]{8,}=*`)

// hideSecrets redacts each long component of rpcURL from text, because servers echo parts of the URL in their
// errors.
func hideSecrets(text, rpcURL string) string {
	text = basicAuth.ReplaceAllString(text, "Basic (hidden)")
	if decoded, err := url.PathUnescape(rpcURL); err == nil {
		rpcURL += "/" + decoded
	}
	// A comma may be part of a secret, or end one URL of a list.
	for _, separators := range []string{"/?&=:@", "/?&=:@, \t\r\n"} {
		isSeparator := func(c rune) bool { return strings.ContainsRune(separators, c) }
		for word := range strings.FieldsFuncSeq(rpcURL, isSeparator) {
			if len(word) >= minSecret {
				text = strings.ReplaceAll(text, word, "(hidden)")
			}
		}
	}
	return text
}

// DomainOf returns the part of a URL that names its provider. Subdomains are left out, because some contain an API key.
func DomainOf(rpcURL string) string {
	u, err := url.Parse(rpcURL)
	if err != nil {
		return "invalid URL"
	}
	if _, err := netip.ParseAddr(u.Hostname()); err == nil {
		return u.Host
	}
	labels := strings.Split(u.Host, ".")
	return strings.Join(labels[max(len(labels)-2, 0):], ".")
}
