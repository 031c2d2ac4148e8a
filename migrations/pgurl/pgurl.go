// Package pgurl parses Postgres URLs into connection settings, and keeps credentials out of its errors.
package pgurl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	// connectTimeout limits each connection attempt, unless the URL sets connect_timeout.
	connectTimeout = 5 * time.Second
	// hostTimeout limits the wait for one host when the URL lists several. It is long enough to retransmit a
	// lost packet, and short enough to fail over to the next host within the 5 s that an API request waits.
	hostTimeout = 1500 * time.Millisecond
)

// Parse parses a URL of the form postgres://USER:PASSWORD@HOST:PORT/NAME, with any parameters that pgx and
// pgxpool support. It opens no connection. Errors wrap global.ErrMalformed and never quote the URL, since any
// part of a malformed URL could be a password.
//
// The settings are compatible with PgBouncer in transaction mode: connections prepare no statements, receive
// results as text, and send only startup parameters that PgBouncer accepts. Use SET LOCAL instead of adding
// startup parameters.
//
// A pool rereads certificates, keys and the passfile for each new connection.
func Parse(databaseURL string) (*pgxpool.Config, error) {
	if err := input.CheckPostgres(databaseURL); err != nil {
		return nil, fmt.Errorf("parse database URL: %w", err)
	}
	config, err := pgxpool.ParseConfig(databaseURL)
	if err != nil {
		return nil, fmt.Errorf("parse database URL: %w: %s", global.ErrMalformed, describeError(err))
	}
	connection := config.ConnConfig
	connection.DefaultQueryExecMode = pgx.QueryExecModeExec
	if connection.ConnectTimeout == 0 {
		connection.ConnectTimeout = connectTimeout
	}
	connection.RuntimeParams["datestyle"] = "ISO" // the only date format that pgx parses
	if connection.RuntimeParams["application_name"] == "" {
		connection.RuntimeParams["application_name"] = global.Name
	}
	if hasSeveralHosts(&connection.Config) {
		connection.DialFunc = (&net.Dialer{Timeout: hostTimeout}).DialContext
		if config.PingTimeout == 0 {
			config.PingTimeout = hostTimeout // the host behind an idle connection may be down
		}
	}
	config.BeforeConnect = (&credentials{databaseURL: databaseURL, last: connection.Copy()}).reload
	return config, nil
}

// hasSeveralHosts reports whether c lists more than one host. It ignores the non-TLS fallback to the same
// host that sslmode=prefer adds.
func hasSeveralHosts(c *pgconn.Config) bool {
	return slices.ContainsFunc(c.Fallbacks, func(other *pgconn.FallbackConfig) bool {
		return other.Host != c.Host || other.Port != c.Port
	})
}

// credentials reloads the certificates, keys and passfile that a URL refers to.
type credentials struct {
	databaseURL string

	mu   sync.Mutex      // guards last
	last *pgx.ConnConfig // from the last successful reload
}

// reload applies the current contents of the credential files to a new connection. During a rotation, a file
// may be missing or a key may not match its certificate. The connection then uses the previous credentials.
func (c *credentials) reload(_ context.Context, connection *pgx.ConnConfig) error {
	fresh, err := pgx.ParseConfig(c.databaseURL)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		fresh.Password = cmp.Or(fresh.Password, c.last.Password) // pgx ignores an unreadable passfile
		c.last = fresh
	}
	last := c.last.Copy()
	connection.Password = last.Password
	connection.Host = last.Host // must match TLSConfig, and may come from a service file
	connection.Port = last.Port
	connection.TLSConfig = last.TLSConfig
	connection.Fallbacks = last.Fallbacks
	return nil
}

// expectedFormat is the hint for a malformed URL.
const expectedFormat = "expected postgres://USER:PASSWORD@HOST:PORT/DATABASE"

// describeError describes a parse error without revealing a password. The pgx error includes the whole URL,
// and a url.Error quotes the malformed part.
func describeError(err error) string {
	parse, ok := errors.AsType[*pgconn.ParseConfigError](err)
	_, broken := errors.AsType[*url.Error](err)
	if !ok || broken || errors.Unwrap(parse) == nil {
		return expectedFormat
	}
	if _, file := errors.AsType[*fs.PathError](err); file { // for example, a missing or unreadable sslrootcert
		return errors.Unwrap(parse).Error()
	}
	return errors.Unwrap(parse).Error() + "; " + expectedFormat
}
