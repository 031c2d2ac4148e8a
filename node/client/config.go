package client

import (
	"net/http"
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
	// can replay an old price with valid signatures. Choose a few times the longest interval between the network's
	// prices. To verify rows of any age, use math.MaxInt64.
	MaxAge time.Duration

	// Quorum is the number of members that must sign, if the roster has no quorum= line. The default is 3.
	Quorum int

	// ClockSkew is how far a price may be ahead of this machine's clock. The default is 5 seconds.
	ClockSkew time.Duration

	// Header is sent with every request, for example to authenticate with a proxy. Its values are kept out of errors.
	Header http.Header

	// HTTPClient sends the requests. Its Timeout, which defaults to 10 seconds, limits each request, but doesn't end
	// a stream. Redirects are followed only if its CheckRedirect is set, because they would reveal Header to
	// another server.
	//
	// The default closes each connection after one request, and uses HTTPS_PROXY if it can't reach an https node
	// directly. To reuse connections, set it to http.DefaultClient.
	HTTPClient *http.Client
}

const (
	defaultQuorum    = 3
	defaultClockSkew = 5 * time.Second
	defaultTimeout   = 10 * time.Second
)
