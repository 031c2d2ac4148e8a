package pgurl

import (
	"context"
	"errors"
	"net"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/global/transport"
)

var errOptionalTLS = errors.New("the address is public, and anyone on the way to it could read the password; " +
	"add sslmode=verify-full to the database URL, and sslrootcert=FILE unless a public CA signed the server's certificate")

// keepOptionalTLSPrivate limits a connection to private addresses if TLS is optional, as it is with the default
// sslmode. Whoever intercepts such a connection can decline TLS, and then ask for the password in plain text.
func keepOptionalTLSPrivate(c *pgconn.Config) {
	if !isTLSOptional(c) {
		return
	}
	dial := c.DialFunc
	c.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if network != "unix" && !transport.IsPrivate(address) {
			return nil, errOptionalTLS
		}
		return dial(ctx, network, address)
	}
}

// isTLSOptional reports whether pgx would try a host both with and without TLS.
func isTLSOptional(c *pgconn.Config) bool {
	attempts := attemptsOf(c)
	return slices.ContainsFunc(attempts, func(plain *pgconn.FallbackConfig) bool {
		usesTLS := func(other *pgconn.FallbackConfig) bool { return other.Host == plain.Host && other.TLSConfig != nil }
		return plain.TLSConfig == nil && slices.ContainsFunc(attempts, usesTLS)
	})
}
