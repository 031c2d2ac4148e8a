package source

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/gossip-price/gossip-price/global/price"
)

// MaxBody is the bound of an answer, in bytes.
const MaxBody = maxBody

// DialWith makes m connect by dial, for tests in virtual time: the clock of a bubble does not run while a socket is waited
// for.
func (m *Market) DialWith(dial func(ctx context.Context, network, addr string) (net.Conn, error)) {
	m.transport.DialContext = dial
	m.transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // there is no authority
}

// Decide is Rule.decide.
func (r Rule) Decide(prices []price.Price, voters, minimum int, ppm uint64) price.Price {
	return r.decide(prices, voters, minimum, ppm)
}
