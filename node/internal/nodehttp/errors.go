package nodehttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"github.com/go-json-experiment/json"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/transport"
)

// ErrMalformed is wrapped by the error for a response that has the expected status, but that no node would send.
var ErrMalformed = errors.New("unexpected response")

// HaltAdvice ends the message of an error that a halt explains.
const HaltAdvice = "the node reports a halt, such as a closed market, so wait for it to end"

// StatusError is a response whose status the caller didn't expect.
type StatusError struct {
	Status    int
	IsProblem bool // the response is in the API's error format (RFC 9457), unlike a stranger's 404
	Halted    bool // a halt explains why there is no latest price

	url    string
	detail string
}

func (e *StatusError) Error() string {
	message := fmt.Sprintf("%s returned HTTP %d: %.500s", e.url, e.Status, e.detail)
	switch {
	case isUnauthorized(e.Status):
		return message + "; check the credentials"
	case e.Halted:
		return message + "; " + HaltAdvice
	case e.IsProblem: // the detail names the fix
		return message
	case IsTemporary(e.Status):
		return message + "; retry or use another node"
	}
	return message + "; check the URL"
}

// RateLimited reports whether the status is 429.
func (e *StatusError) RateLimited() bool { return e.Status == http.StatusTooManyRequests }

// IsTemporary reports whether a request that failed with the given status could succeed later.
func IsTemporary(status int) bool {
	return status >= http.StatusInternalServerError ||
		status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
}

func isUnauthorized(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

func (c Client) readStatusError(ctx context.Context, response *http.Response) error {
	body, _ := c.readObject(ctx, response.Body, MaxMessage) // a proxy's error may have any format
	return cmp.Or(ctx.Err(), c.statusError(response, body))
}

func (c Client) statusError(response *http.Response, body Response) error {
	var detail string
	if !isUnauthorized(response.StatusCode) { // the response could quote a decoded password
		_ = json.Unmarshal(body.Fields["detail"], &detail)
	}
	halted := string(body.Fields["halted"]) == "true"
	return &StatusError{
		Status:    response.StatusCode,
		IsProblem: global.MediaType(response.Header.Get("Content-Type")) == "application/problem+json",
		Halted:    halted && response.StatusCode == http.StatusNotFound,
		url:       c.URL,
		detail:    c.sanitize(cmp.Or(detail, http.StatusText(response.StatusCode))),
	}
}

// redirectError describes a redirect that the client hasn't followed.
func (c Client) redirectError(from *url.URL, response *http.Response) error {
	target := "an invalid URL"
	if to, err := from.Parse(response.Header.Get("Location")); err == nil {
		target = to.Scheme + "://" + to.Host
	}
	return fmt.Errorf("%s returned HTTP %d, which redirects to %.200s; if you trust that server, use the final URL",
		c.URL, response.StatusCode, c.sanitize(target))
}

// connectionError describes a failure to send a request or to read its response.
func (c Client) connectionError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = c.explain(err)
	// Drop a cause that has a secret, or that the caller would take for the deadline of ctx.
	if clean := c.sanitize(err.Error()); clean != err.Error() || errors.Is(err, context.DeadlineExceeded) {
		err = errors.New(clean)
	}
	return fmt.Errorf("%.500w", err)
}

// explain converts a transport error to a message that suggests a fix.
func (c Client) explain(err error) error {
	network, isNetwork := errors.AsType[net.Error](err)
	if wrapper, ok := errors.AsType[*url.Error](err); ok {
		err = wrapper.Err // the message already includes the URL
	}
	switch {
	case errors.Is(err, transport.ErrPlainText):
		return fmt.Errorf("cannot use the node at %s: %w", c.URL, transport.ErrPlainText)
	case isMissingPort(c.URL):
		return fmt.Errorf("cannot reach a node at %s: %w; the URL has no port (nodes use 9000 by default)", c.URL, err)
	case errors.Is(err, syscall.ECONNREFUSED):
		err = syscall.ECONNREFUSED
	case isNetwork && network.Timeout() && c.HTTP.Timeout > 0:
		return fmt.Errorf("the node at %s did not respond within %s; check its log", c.URL, c.HTTP.Timeout)
	}
	return fmt.Errorf("cannot reach a node at %s: %w; start the node or check the URL", c.URL, err)
}

// isMissingPort reports whether a URL implicitly uses port 80, which is correct only behind a proxy.
func isMissingPort(node string) bool {
	u, err := url.Parse(node)
	return err == nil && u.Scheme == "http" && u.Port() == ""
}

// sanitize removes control characters from a server's text, and any secrets that it may have echoed.
func (c Client) sanitize(text string) string {
	text = strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
	for _, secret := range c.secrets {
		text = strings.ReplaceAll(text, secret, "***")
	}
	return text
}

// minSecret is the length of the shortest word that errors hide. Hiding a value such as "1" would garble addresses.
const minSecret = 4

// secretsOf returns the words of a header and a password. Words catch a token without its "Bearer". The longest come
// first, because one may contain another.
func secretsOf(header http.Header, password string) []string {
	words := strings.Fields(password)
	for _, values := range header {
		words = append(words, strings.Fields(strings.Join(values, " "))...)
	}
	slices.SortFunc(words, func(a, b string) int { return len(b) - len(a) })
	return slices.DeleteFunc(words, func(word string) bool { return len(word) < minSecret })
}
