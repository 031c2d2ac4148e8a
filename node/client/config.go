package client

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"
)

// Config says which prices to trust, and how to reach a node. Network, Roster and MaxAge are required.
type Config struct {
	// Network is the network's name (GP_NETWORK), such as "devnet".
	Network string

	// Roster is the content of the network's roster.txt. Before a roster change takes effect, create a new Client
	// with the new roster, which works both before and after the change.
	Roster []byte

	// MaxAge is how old a price may be, counted from the start of its round. It is required because a faulty node
	// can replay an old price with valid signatures. Choose a value well above the longest time between the network's
	// prices. To verify rows of any age, use math.MaxInt64.
	MaxAge time.Duration

	// Quorum is the least number of members that must sign, even if the roster's quorum is lower. Without a quorum=
	// line, it is required if the roster ever has more than four members, and otherwise the default is 3.
	Quorum int

	// ClockSkew is how far a price may be ahead of this machine's clock. The default is 5 seconds.
	ClockSkew time.Duration

	// Header is sent with every request, for example to authenticate with a proxy. Its values are kept out of errors.
	Header http.Header

	// HTTPClient sends the requests. Its Timeout, which defaults to 10 seconds, limits each request, but doesn't end
	// a stream. Redirects are followed only if its CheckRedirect is set, because they would reveal Header to
	// another server.
	//
	// If HTTPClient is nil, each request opens a new connection, and HTTPS_PROXY is the fallback for an https node
	// that can't be reached directly. To reuse connections, set HTTPClient to
	// &http.Client{Transport: &http.Transport{}}, which uses no proxy. A transport with its own dialer or type isn't
	// kept from sending Header over a public network in plain text.
	HTTPClient *http.Client
}

const defaultClockSkew = 5 * time.Second

func isBaseURL(u *url.URL) bool {
	isList := strings.Contains(u.Host, ",") || strings.Contains(u.Path, "://")
	hasSuffix := strings.ContainsAny(u.String(), "?#") || strings.Contains(u.Path, "@") // a password with a slash, for example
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
