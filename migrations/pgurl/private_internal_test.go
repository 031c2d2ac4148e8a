package pgurl

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// The test replaces the dialer, so it opens no connection.
func TestPublicAddressNeedsAChosenSSLMode(t *testing.T) {
	t.Setenv("PGSSLMODE", "")
	errDialed := errors.New("dialed")
	for url, want := range map[string]error{
		"postgres://u:p@192.0.2.7/d":                          errOptionalTLS,
		"postgres://u:p@[2001:db8::7]/d":                      errOptionalTLS,
		"postgres://u:p@db.invalid/d?hostaddr=192.0.2.7":      errOptionalTLS,
		"postgres://u:p@/d?host=/socket,192.0.2.7":            errOptionalTLS,
		"postgres://u:p@192.0.2.7/d?sslmode=prefer":           errOptionalTLS,
		"postgres://u:p@192.0.2.7/d?sslmode=allow":            errOptionalTLS,
		"postgres://u:p@192.0.2.7/d?sslmode=verify-full":      errDialed,
		"postgres://u:p@192.0.2.7/d?sslmode=require":          errDialed,
		"postgres://u:p@192.0.2.7/d?sslmode=disable":          errDialed,
		"postgres://u:p@/d?host=/s,192.0.2.7&sslmode=require": errDialed,
		"postgres://u:p@/d?host=/socket":                      errDialed,
		"postgres://u:p@127.0.0.1/d":                          errDialed,
		"postgres://u:p@[::1]/d":                              errDialed,
		"postgres://u:p@10.1.2.3/d":                           errDialed,
		"postgres://u:p@100.64.0.7/d":                         errDialed,
		"postgres://u:p@[fd00::7]/d":                          errDialed,
	} {
		config, err := pgconn.ParseConfig(url)
		if err != nil {
			t.Fatal(err)
		}
		config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return nil, errDialed }
		if err := applyClientOptions(config); err != nil {
			t.Fatal(err)
		}
		_, err = pgconn.ConnectConfig(t.Context(), config)
		if !errors.Is(err, want) || errors.Is(err, errOptionalTLS) != errors.Is(want, errOptionalTLS) {
			t.Errorf("%s: got %v, want %v", url, err, want)
		}
	}
}
