// Package pgurl parses Postgres URLs into connection settings, and keeps credentials out of its errors. It may
// use the Postgres driver and read credential files, but opens no connection.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package pgurl

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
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

// Parse parses a URL of the form postgres://USER:PASSWORD@HOST:PORT/NAME, with any parameters that libpq, pgx and
// pgxpool support, except for security requirements that pgx can't enforce. It opens no connection. Errors wrap
// global.ErrMalformed and never quote the URL, since any part of a malformed URL could be a password.
//
// The settings are compatible with PgBouncer in transaction mode: connections prepare no statements, receive
// results as text, and send only startup parameters that PgBouncer accepts. Use SET LOCAL instead of adding
// startup parameters.
//
// Unless the URL's sslmode requires or disables TLS, a connection to a public address fails.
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
	if len(hostsOf(&connection.Config)) > 1 {
		connection.DialFunc = (&net.Dialer{Timeout: hostTimeout}).DialContext
		if config.PingTimeout == 0 {
			config.PingTimeout = hostTimeout // the host behind an idle connection may be down
		}
	}
	if err := applyClientOptions(&connection.Config); err != nil {
		return nil, fmt.Errorf("parse database URL: %w: %w", global.ErrMalformed, err)
	}
	if connection.RuntimeParams["application_name"] == "" {
		connection.RuntimeParams["application_name"] = global.Name
	}
	files := &credentials{databaseURL: databaseURL, last: connection.Copy(), keyPair: loadKeyPair(databaseURL)}
	config.BeforeConnect = files.reload
	return config, nil
}

// attemptsOf returns the connections that pgx tries, in order.
func attemptsOf(c *pgconn.Config) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

// hostsOf returns the hosts that c lists. It ignores the non-TLS fallback to the same host that sslmode=prefer adds.
func hostsOf(c *pgconn.Config) []*pgconn.FallbackConfig {
	sameHost := func(a, b *pgconn.FallbackConfig) bool { return a.Host == b.Host && a.Port == b.Port }
	return slices.CompactFunc(attemptsOf(c), sameHost)
}

// credentials reloads the certificates, keys and passfile that a URL refers to.
type credentials struct {
	databaseURL string

	mu      sync.Mutex        // guards the fields below
	last    *pgx.ConnConfig   // from the last successful reload
	keyPair []tls.Certificate // the last valid one; if nil, pgx reads the files during the handshake
}

// reload applies the current contents of the credential files to a new connection. During a rotation, a file
// may be missing or a key may not match its certificate. The connection then uses the previous credentials,
// within the limits of loadKeyPair.
func (c *credentials) reload(_ context.Context, connection *pgx.ConnConfig) error {
	fresh, err := pgx.ParseConfig(c.databaseURL)
	if err == nil {
		err = applyTLSVersions(&fresh.Config)
	}
	keyPair := loadKeyPair(c.databaseURL)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		fresh.Password = cmp.Or(fresh.Password, c.last.Password) // pgx ignores an unreadable passfile
		c.last = fresh
	}
	if keyPair != nil {
		c.keyPair = keyPair
	}
	last := c.last.Copy()
	connection.Password = last.Password
	connection.Host = last.Host // must match TLSConfig, and may come from a service file
	connection.Port = last.Port
	connection.TLSConfig = c.updateTLS(connection.TLSConfig, last.TLSConfig)
	for i, fallback := range last.Fallbacks {
		var old *tls.Config
		if i < len(connection.Fallbacks) { // a service file may have gained hosts
			old = connection.Fallbacks[i].TLSConfig
		}
		fallback.TLSConfig = c.updateTLS(old, fallback.TLSConfig)
	}
	connection.Fallbacks = last.Fallbacks
	return nil
}

// updateTLS returns the fresh settings with the client certificate. It overwrites old instead of replacing it,
// because pgx looks up the certificate's files by that pointer. Nil means no TLS.
func (c *credentials) updateTLS(old, fresh *tls.Config) *tls.Config {
	if fresh == nil {
		return nil
	}
	fresh.Certificates = c.keyPair
	if old == nil {
		return fresh
	}
	*old = *fresh.Clone()
	return old
}

// loadKeyPair returns the client certificate that a URL or the environment names, or nil if it can't be loaded. pgx
// keeps no copy, and so can't connect while only one of the two files has been renewed. An encrypted key, a service
// file and the default paths are left to pgx.
func loadKeyPair(databaseURL string) []tls.Certificate {
	u, err := input.SplitURL(databaseURL)
	if err != nil {
		return nil
	}
	u.RawQuery = strings.NewReplacer("+", "%2B", ";", "%3B").Replace(u.RawQuery) // pgx takes these literally
	query := u.Query()
	usesService := query.Has("service") || os.Getenv("PGSERVICE") != "" // which overrides the environment
	path := func(parameter, variable string) string {
		switch values := query[parameter]; {
		case len(values) == 1:
			return values[0]
		case len(values) == 0 && !usesService:
			return os.Getenv(variable)
		}
		return ""
	}
	keyPair, err := tls.LoadX509KeyPair(path("sslcert", "PGSSLCERT"), path("sslkey", "PGSSLKEY"))
	if err != nil {
		return nil
	}
	return []tls.Certificate{keyPair}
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
