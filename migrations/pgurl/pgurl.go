// Package pgurl reads Postgres URLs for all that connect to the database, and keeps their secrets out of
// errors.
package pgurl

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// connectTimeout bounds one attempt to connect, unless the URL sets connect_timeout.
const connectTimeout = 5 * time.Second

// Parse reads a URL postgres://USER:PASSWORD@HOST:PORT/NAME with the parameters that pgx and pgxpool know. It
// connects to nothing. Errors wrap global.ErrMalformed and show no part of the URL, which may be a password.
//
// The connection works through PgBouncer in transaction mode: it prepares no statements, and sends only the
// startup parameters that PgBouncer takes. Add no others; use SET LOCAL. Results are text.
func Parse(databaseURL string) (*pgxpool.Config, error) {
	if err := input.CheckPostgres(databaseURL); err != nil {
		return nil, fmt.Errorf("parse database URL: %w", err)
	}
	config, err := pgxpool.ParseConfig(databaseURL)
	if err != nil {
		return nil, fmt.Errorf("parse database URL: %w: %s", global.ErrMalformed, reason(err))
	}
	connection := config.ConnConfig
	connection.DefaultQueryExecMode = pgx.QueryExecModeExec
	if connection.ConnectTimeout == 0 {
		connection.ConnectTimeout = connectTimeout
	}
	connection.RuntimeParams["datestyle"] = "ISO" // pgx reads no other form of times
	if connection.RuntimeParams["application_name"] == "" {
		connection.RuntimeParams["application_name"] = global.Name
	}
	return config, nil
}

// want is what a broken URL should have been.
const want = "want postgres://USER:PASSWORD@HOST:PORT/DATABASE"

// reason says what is wrong in words that can't have a password in them. The text of pgx's own error has the
// URL, and the cause of a broken URL quotes the broken part.
func reason(err error) string {
	parse, ok := errors.AsType[*pgconn.ParseConfigError](err)
	_, broken := errors.AsType[*url.Error](err)
	if !ok || broken || errors.Unwrap(parse) == nil {
		return want
	}
	if _, file := errors.AsType[*fs.PathError](err); file { // of sslrootcert, missing or not for this user
		return errors.Unwrap(parse).Error()
	}
	return errors.Unwrap(parse).Error() + "; " + want
}
